import { expect, test, vi } from "vitest";
import { resource, snapshotWith } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { SNAPSHOT_SOURCES } from "../../lib/diagnosis/cluster/snapshot.ts";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { endpointSlices, type KubeObject } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { explainCluster } from "../diagnosis/summary/report-fake.ts";
import { LiveSnapshot } from "./live-snapshot.ts";

test("follows the cluster, and notices when the API server doesn't answer", async () => {
  const client = new FakeKubeClient();
  const clock = new FakeClock();
  const snapshot = snapshotWith({});
  for (const [name, { type }] of Object.entries(SNAPSHOT_SOURCES)) {
    for (const object of snapshot[name as keyof typeof SNAPSHOT_SOURCES]) {
      client.put<KubeObject>(type, object);
    }
  }
  const live = new LiveSnapshot({ client, clock, namespace: snapshot.namespace });
  const started = live.start();
  await clock.advance(100);
  await started;
  expect(explainCluster(live.read()).problems).toEqual([]);
  expect(live.isConnected).toBe(true);

  const before = live.version;
  for (const { metadata } of snapshot.endpointSlices) {
    await client.delete(endpointSlices, {
      name: metadata.name,
      namespace: metadata.namespace ?? "",
    });
  }
  await clock.advance(100);
  expect(live.version).toBeGreaterThan(before);
  expect(live.read().endpointSlices).toEqual([]);

  client.hang(true);
  await clock.advance(5_000);
  expect(live.isConnected).toBe(false);
  const stopped = live.stop();
  await clock.advance(5_000);
  await stopped;
});

const NOT_FOUND = new KubeError({ code: 404, reason: "NotFound", message: "x" });

/** Starts a snapshot, and expects that it has listed everything after a moment. */
async function start(client: FakeKubeClient): Promise<{ live: LiveSnapshot; clock: FakeClock }> {
  const clock = new FakeClock();
  const live = new LiveSnapshot({ client, clock, namespace: "metallb-system" });
  let hasStarted = false;
  void live.start().then(() => (hasStarted = true));
  await clock.advance(100);
  expect(hasStarted).toBe(true);
  return { live, clock };
}

test.each(["bgpSessions", "configurationStates", "l2Statuses"] as const)(
  "without their CRD, %s count as empty until it's installed",
  async (name) => {
    const { type } = SNAPSHOT_SOURCES[name];
    const client = new FakeKubeClient();
    client.put<KubeObject>(type, resource("late", {}));
    client.failNext({ plural: type.plural, times: 4, error: NOT_FOUND });
    const { live, clock } = await start(client);
    const { version } = live;
    await clock.advance(15_000);
    expect([live.read()[name], live.isConnected, live.version]).toEqual([[], true, version]);
    await clock.advance(10_000);
    expect(live.read()[name]).toHaveLength(1);
  },
);

test.each([403, 404, 500])("isn't connected if only a watch fails with %i", async (code) => {
  const client = new FakeKubeClient();
  const { live, clock } = await start(client);
  const error = new KubeError({ code, reason: "x", message: "x" });
  client.failNext({ verb: "watch", plural: "speakerstatuses", times: Infinity, error });
  client.endWatches();
  await clock.advance(5_000);
  expect(live.isConnected).toBe(false);
});

test("keeps its objects, and is offline, while a proxy answers 404 to everything", async () => {
  const client = new FakeKubeClient();
  client.put<KubeObject>(SNAPSHOT_SOURCES.pools.type, resource("pool", {}));
  const { live, clock } = await start(client);
  client.failNext({ times: Infinity, error: NOT_FOUND });
  client.endWatches();
  await clock.advance(10_000);
  expect([live.read().pools.length, live.isConnected]).toEqual([1, false]);
});

test.each([
  ["take 7 s", 7_000, undefined, true],
  ["are forbidden", 0, 403, true],
  ["hang", 1e9, undefined, false],
  ["time out in the API server", 3_000, 504, false],
  ["are throttled, because hanging requests fill the queues", 0, 429, false],
])("if pings work, and reads %s, it stays connected or not", async (_, ms, code, isConnected) => {
  const client = new FakeKubeClient();
  const { live, clock } = await start(client);
  const { version } = live;
  const reads = vi.spyOn(client, "list").mockImplementation(async () => {
    await sleep(clock, ms);
    if (code !== undefined) throw new KubeError({ code, reason: "x", message: "x" });
    return { items: [], resourceVersion: "1" };
  });
  for (const wait of [9_000, 60_000]) {
    await clock.advance(wait);
    expect([live.isConnected, live.version - version]).toEqual([isConnected, Number(!isConnected)]);
  }
  reads.mockRestore();
  await clock.advance(2_000);
  expect(live.isConnected).toBe(true);
});
