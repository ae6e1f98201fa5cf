/** Two Services swap their addresses, and never have the same one at once. */
import { describe, expect, test } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { DuplicateDetectingClient } from "./delaying-client-fake.ts";
import { World } from "./world-fake.ts";

const IPS = "metallb.io/loadBalancerIPs";

function request(world: World, name: string, annotation: string, value: string): void {
  world.change(name, ({ metadata }) => {
    metadata.annotations = { ...metadata.annotations, [annotation]: value };
  });
}

async function expectExchange(world: World, client: DuplicateDetectingClient): Promise<void> {
  await world.settle();
  expect([
    world.ip("blue"),
    world.condition("blue"),
    world.ip("green"),
    world.condition("green"),
  ]).toEqual(["10.0.0.2", "True Assigned", "10.0.0.1", "True Assigned"]);
  expect(client.duplicates).toEqual([]);
}

describe.each([
  ["blue", "green"],
  ["green", "blue"],
] as const)("when %s changes before %s", (first, second) => {
  test.each([0, 5, 60_000])("with %i ms between, addresses are exchanged", async (gap) => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    const initial = { blue: "10.0.0.1", green: "10.0.0.2" };
    for (const [name, ip] of Object.entries(initial)) {
      world.service(name, { annotations: { [IPS]: ip } });
    }
    const client = new DuplicateDetectingClient(world);
    await world.lead({ client });
    request(world, first, IPS, initial[second]);
    if (gap > 0) await world.settle(gap);
    expect(world.ip(first)).toBe(initial[first]);
    request(world, second, IPS, initial[first]);
    await expectExchange(world, client);
    for (const name of ["blue", "green"]) {
      expect(world.events(name).filter((event) => event.startsWith("ClearAssignment"))).toEqual([]);
    }
  });
});

test("a controller that starts finds the exchange before, in the middle, and after", async () => {
  for (const shown of [
    { blue: ["10.0.0.1"], green: ["10.0.0.2"] },
    { blue: [], green: ["10.0.0.2"] },
    { blue: [], green: [] },
    { blue: ["10.0.0.2"], green: ["10.0.0.1"] },
  ]) {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    world.service("blue", { annotations: { [IPS]: "10.0.0.2" }, ingress: shown.blue });
    world.service("green", { annotations: { [IPS]: "10.0.0.1" }, ingress: shown.green });
    const client = new DuplicateDetectingClient(world);
    await world.lead({ client });
    await expectExchange(world, client);
  }
});

test("a Service shows its new address only after the other one has let go of it", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.9"]);
  world.service("blue", { annotations: { [IPS]: "10.0.0.2" }, ingress: ["10.0.0.1"] });
  world.service("green", { ingress: ["10.0.0.2"] });
  const client = new DuplicateDetectingClient(world);
  await world.lead({ client });
  await world.settle(5_000);
  const error = new KubeError({ code: 500, reason: "InternalError", message: "no leader" });
  world.client.failNext({ verb: "patch", plural: "services", error });
  request(world, "green", IPS, "10.0.0.1");
  await world.settle(5_000);
  await expectExchange(world, client);
});
