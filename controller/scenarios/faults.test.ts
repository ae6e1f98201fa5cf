import { describe, expect, test } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import {
  configurationStates,
  events,
  ipAddressPools,
  type CoreEvent,
  type CustomResource,
} from "../../lib/kube/objects.ts";
import { DelayingClient } from "./delaying-client-fake.ts";
import { ANNOTATION, NAMESPACE, oneAddress, World } from "./world-fake.ts";

describe("restart and takeover", () => {
  test("a standby writes nothing, and assigns no address twice if its watch hangs", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    world.service("a");
    const laggard = new DelayingClient(world.client);
    const standby = world.start({ client: laggard });
    await world.settle();
    expect(world.patches()).toBe(0);
    laggard.delay("watch");
    // The last write of the former leader. The standby's watch hasn't received it.
    world.service("b", { ingress: ["10.0.0.1"] });
    void standby.lead();
    await world.settle();
    expect([world.ip("a"), world.ip("b")]).toEqual(["10.0.0.2", "10.0.0.1"]);
    laggard.release();
    world.service("c");
    await world.settle();
    expect([world.ip("b"), world.ip("c")]).toEqual(["10.0.0.1", "10.0.0.3"]);
  });
});

test("the status of a pool is written again after a 404 of a starting API server", async () => {
  const world = oneAddress();
  await world.lead();
  const error = new KubeError({ code: 404, reason: "NotFound", message: "no such resource" });
  world.client.failNext({ verb: "patch", plural: "ipaddresspools", error });
  world.service("a");
  await world.settle();
  expect(world.poolStatus("p").assignedIPv4).toBe(1);
});

test("notices watches that hang, says so in a metric, and opens them again", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.0/24"]);
  await world.lead();
  expect(await world.metrics.registry.metrics()).toContain("herald_api_fresh 1");
  world.client.hang(true);
  await world.settle(5_000);
  expect(await world.metrics.registry.metrics()).toContain("herald_api_fresh 0");
  world.client.hang(false);
  world.service("a");
  await world.settle(5_000);
  expect(world.ip("a")).toBe("10.0.0.0");
  expect(await world.metrics.registry.metrics()).toContain("herald_api_fresh 1");
});

test("warns once, not for each attempt, while the API server can't write", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.0/24"]);
  await world.lead();
  const error = new KubeError({ code: 500, reason: "InternalError", message: "no etcd leader" });
  world.client.failNext({ verb: "patch", error, times: Infinity });
  for (let index = 0; index < 10; index++) world.service(`s${index}`);
  await world.settle(30_000);
  expect(world.warnings).toEqual(["updatesFailing", "updatesFailing"]);
});

test("measures the assignment time, except the wait for a free address", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.1"]);
  await world.lead();
  world.service("a");
  world.service("waits");
  await world.settle();
  world.drop("a");
  await world.settle(5_000);
  expect(world.ip("waits")).toBe("10.0.0.1");
  const metrics = await world.metrics.registry.metrics();
  expect(metrics).toContain("herald_assignment_seconds_count 1");
  expect(metrics).toContain('herald_assignment_seconds_bucket{le="0.5"} 1');
});

describe("configuration", () => {
  test("keeps the last good one when a pool goes bad, and says why", async () => {
    const world = new World();
    world.pool("good", ["10.0.0.1-10.0.0.9"]);
    world.service("a");
    await world.lead();
    world.pool("good", ["10.0.0.1-10.0.0.9", "nonsense"]);
    world.pool("other", ["10.5.0.0/24"]);
    world.service("b");
    await world.settle();
    expect([world.ip("a"), world.ip("b")]).toEqual(["10.0.0.1", "10.0.0.2"]);
    const [bad] = world.poolStatus("good").conditions ?? [];
    expect(bad).toMatchObject({ type: "Valid", status: "False", reason: "ConfigurationError" });
    expect(bad?.message).toContain("spec.addresses[1]");
    expect(world.poolStatus("other").conditions?.[0]).toMatchObject({
      status: "True",
      reason: "Accepted",
    });
    expect(
      world.client.peek<CustomResource>(configurationStates, {
        namespace: NAMESPACE,
        name: "controller",
      })?.status,
    ).toMatchObject({ result: "Invalid" });
    expect(await world.metrics.registry.metrics()).toMatch(
      /config_loaded_bool 1[^]*config_stale_bool 1/,
    );
    world.pool("good", ["10.0.0.1-10.0.0.9"]);
    await world.settle();
    expect(world.poolStatus("good").conditions?.[0]).toMatchObject({ status: "True" });
    expect(await world.metrics.registry.metrics()).toContain("config_stale_bool 0");
  });

  test("takes nothing from a bad pool when it starts with it, and uses the others", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.9-10.0.0.1"]);
    world.service("owner", { ingress: ["10.0.0.5"], annotations: { [ANNOTATION]: "p" } });
    world.service("pending");
    world.service("of-pool", { annotations: { "metallb.io/address-pool": "p" } });
    world.service("fixed", { annotations: { "metallb.io/loadBalancerIPs": "10.0.0.7" } });
    await world.lead();
    await world.settle(100_000);
    expect([world.ip("owner"), world.condition("owner")]).toEqual(["10.0.0.5", "True Assigned"]);
    for (const name of ["pending", "of-pool", "fixed"]) {
      expect(world.events(name).at(-1)).toMatch(/ool "p".* has an error/);
    }
    for (const name of ["of-pool", "fixed"]) world.drop(name);
    world.pool("good", ["10.9.0.1/32"]);
    await world.settle(100_000);
    expect([world.ip("owner"), world.ip("pending")]).toEqual(["10.0.0.5", "10.9.0.1"]);
    world.service("next");
    world.pool("p", ["10.0.0.5-10.0.0.9"]);
    await world.settle();
    expect([world.ip("owner"), world.ip("next"), world.condition("owner")]).toEqual([
      "10.0.0.5",
      "10.0.0.6",
      "True Assigned",
    ]);
  });

  test("moves Services when their address leaves the pools, but not on a rename", async () => {
    const world = new World();
    world.pool("old", ["10.0.0.1-10.0.0.4"]);
    for (const name of ["a", "b", "c"]) world.service(name);
    await world.lead();
    world.dropPool("old");
    world.pool("new", ["10.0.0.1-10.0.0.2", "10.9.0.1/32"]);
    await world.settle(40_000);
    expect(["a", "b", "c"].map((name) => world.ip(name))).toEqual([
      "10.0.0.1",
      "10.0.0.2",
      "10.9.0.1",
    ]);
    expect(world.get("a").metadata.annotations?.[ANNOTATION]).toBe("new");
    expect(world.events("c")).toContain(
      "ClearAssignment: Removed 10.0.0.3 from this Service. " +
        "10.0.0.3 isn't in any IPAddressPool. Add it to a pool, or request a different " +
        "address. The condition metallb.io/AddressAssigned shows what the Service has now.",
    );
    const types = world.client
      .peekAll<CoreEvent>(events)
      .filter(({ involvedObject }) => involvedObject.name === "c")
      .map(({ reason, type }) => `${reason} ${type}`);
    expect(types).toEqual([
      "IPAllocated Normal",
      "AllocationFailed Warning",
      "ClearAssignment Warning",
      "IPAllocated Normal",
    ]);
    world.dropPool("new");
    await world.settle(40_000);
    expect(
      ["a", "b", "c"].map((name) => [
        world.ip(name),
        world.get(name).metadata.annotations?.[ANNOTATION],
        world.condition(name),
      ]),
    ).toEqual(["a", "b", "c"].map(() => [undefined, undefined, "False NoPools"]));
  });

  test("restores all statuses after manual changes", async () => {
    const world = oneAddress("a");
    await world.lead();
    await world.client.patch(
      ipAddressPools,
      { namespace: NAMESPACE, name: "p" },
      { status: { assignedIPv4: 77 } },
      { subresource: "status" },
    );
    world.client.remove(configurationStates, { namespace: NAMESPACE, name: "controller" });
    world.change("a", (service) => {
      service.status = {};
    });
    await world.settle();
    expect(world.poolStatus("p").assignedIPv4).toBe(1);
    expect(
      world.client.peek(configurationStates, { namespace: NAMESPACE, name: "controller" }),
    ).toBeDefined();
    expect(world.ip("a")).toBe("10.0.0.1");
  });
});
