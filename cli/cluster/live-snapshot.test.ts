import { expect, test } from "vitest";
import { snapshotWith } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { SNAPSHOT_SOURCES } from "../../lib/diagnosis/cluster/snapshot.ts";
import { explainCluster } from "../../lib/diagnosis/summary/report-fake.ts";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { endpointSlices, type KubeObject } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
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

test("starts with the CRDs of MetalLB, which lack the BGP sessions", async () => {
  const client = new FakeKubeClient();
  const clock = new FakeClock();
  client.failNext({
    plural: "bgpsessionstates",
    times: Infinity,
    error: new KubeError({ code: 404, reason: "NotFound", message: "x" }),
  });
  const live = new LiveSnapshot({ client, clock, namespace: "metallb-system" });
  let hasStarted = false;
  void live.start().then(() => (hasStarted = true));
  await clock.advance(5_000);
  expect([hasStarted, live.isConnected]).toEqual([true, true]);
  const stopped = live.stop();
  await clock.advance(5_000);
  await stopped;
});
