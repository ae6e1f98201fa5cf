import { expect, test } from "vitest";
import { KubeError } from "../lib/kube/client.ts";
import { nodes, speakerStatuses } from "../lib/kube/objects.ts";
import { silentLogger } from "../lib/runtime/log-fake.ts";
import { seededRandom } from "../lib/runtime/random-fake.ts";
import { ActivePeriod } from "./active-period.ts";
import { DelayingClient } from "./scenarios/delaying-client-fake.ts";
import { NAMESPACE, World } from "./scenarios/world-fake.ts";

/** Creates an ActivePeriod that uses the metrics of `world`, as all periods of one process do. */
function newPeriod(world: World, close = (): void => {}): ActivePeriod {
  return new ActivePeriod({
    client: Object.assign(new DelayingClient(world.client), { close }),
    clock: world.clock,
    random: seededRandom(1),
    log: silentLogger,
    recorder: { event: () => {} },
    metrics: world.metrics,
    namespace: NAMESPACE,
    lbClass: undefined,
    podName: undefined,
  });
}

test("a replica that lost the Lease does nothing, and later starts afresh", async () => {
  const world = new World();
  const inUse = async (): Promise<string | undefined> =>
    /^metallb_allocator_addresses_in_use_total.* (\d+)$/m.exec(
      await world.metrics.registry.metrics(),
    )?.[1];
  world.pool("p", ["10.0.0.1-10.0.0.9"]);
  world.service("a");
  let isClosed = false;
  const first = newPeriod(world, () => (isClosed = true));
  void first.start();
  await world.settle();
  expect(await inUse()).toBe("1");

  first.abort();
  expect(isClosed).toBe(true);
  const calls = world.client.calls.length;
  world.service("waits");
  world.service("served-by-another", { ingress: ["10.0.0.2"] });
  await world.settle(60_000);
  expect(world.client.calls).toHaveLength(calls);
  expect([world.client.openWatches, world.clock.timers, await inUse()]).toEqual([0, 0, undefined]);

  void newPeriod(world).start();
  await world.settle();
  expect([world.ip("waits"), await inUse()]).toEqual(["10.0.0.3", "3"]);
});

test("an active period that ends before it starts reads nothing", async () => {
  const world = new World();
  const activePeriod = newPeriod(world);
  activePeriod.abort();
  void activePeriod.start();
  await world.settle();
  expect(world.client.calls).toEqual([]);
});

test("only the SpeakerStatus of a removed node is deleted, also if it left earlier", async () => {
  const world = new World();
  const { client } = world;
  const names = (): string[] =>
    client.peekAll(speakerStatuses).map(({ metadata }) => metadata.name);
  for (const name of ["earlier", "later", "returns", "stays"]) {
    if (name !== "earlier") client.put(nodes, { metadata: { name } });
    client.put(speakerStatuses, { metadata: { namespace: NAMESPACE, name } });
  }
  void newPeriod(world).start();
  await world.settle(10_000);
  expect(names()).toEqual(["later", "returns", "stays"]);

  for (const name of ["later", "returns"]) client.remove(nodes, { name });
  await world.settle(1_000);
  client.put(nodes, { metadata: { name: "returns" } });
  await world.settle(10_000);
  expect(names()).toEqual(["returns", "stays"]);
});

test("a removed node's SpeakerStatus is deleted after a 404 of a starting API server", async () => {
  const world = new World();
  const { client } = world;
  client.put(speakerStatuses, { metadata: { namespace: NAMESPACE, name: "gone" } });
  const error = new KubeError({ code: 404, reason: "NotFound", message: "no such resource" });
  client.failNext({ verb: "delete", plural: "speakerstatuses", error });
  void newPeriod(world).start();
  await world.settle(10_000);
  expect(client.peekAll(speakerStatuses)).toEqual([]);
});
