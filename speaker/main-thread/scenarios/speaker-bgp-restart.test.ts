import { expect, test } from "vitest";
import { DEFAULT_RESTART } from "../../../lib/config/bgp/restart-time.ts";
import {
  bfdProfiles,
  bgpPeers,
  type Node,
  nodes,
  type Pod,
  pods,
} from "../../../lib/kube/objects.ts";
import { STOP_MS, STOP_STEPS_MS } from "../../both-threads/stop-times.ts";
import { PROFILES } from "../../election/timing.ts";
import { PEER_SPEC, sessionStates, startBgpCluster, stopCluster } from "./bgp-cluster-fake.ts";
import { addService, Cluster, namespace } from "./cluster-fake.ts";

const POD = { name: "speaker-node1", namespace };

async function editPeer({ api, clock }: Cluster, fields: object): Promise<void> {
  api.put(bfdProfiles, { metadata: { name: "fast", namespace }, spec: {} });
  api.put(bgpPeers, { metadata: { name: "router", namespace }, spec: { ...PEER_SPEC, ...fields } });
  await clock.advance(3_000);
}

function editPod({ api }: Cluster, edit: (pod: Pod) => Pod): void {
  api.put(pods, edit(api.peek(pods, POD) ?? { metadata: POD }));
}

/**
 * Stops the speaker of node1, and returns what the router has seen: the restart time of each
 * reconnect, and whether a NOTIFICATION has ended the routes.
 */
async function stopNode1(cluster: Cluster, { isDeleted }: { isDeleted: boolean }): Promise<object> {
  const { router, clock, speakers } = cluster;
  const deletionTimestamp = "2026-01-01T00:00:00Z";
  if (isDeleted) {
    editPod(cluster, (pod) => ({ ...pod, metadata: { ...pod.metadata, deletionTimestamp } }));
  }
  await clock.advance(10);
  const known = new Set(router.connections);
  const { notifications } = router;
  const stopped = speakers.get("node1")?.stop();
  speakers.delete("node1");
  await clock.advance(STOP_STEPS_MS.announceRestart - 100);
  const reconnects = router.connections.filter((each) => !known.has(each));
  const waits = router.connections.length === known.size;
  await clock.advance(STOP_MS);
  await stopped;
  return {
    reconnects: reconnects.map(({ open, routes }) => [open?.gracefulRestart?.seconds, ...routes]),
    waits,
    endsRoutes: router.notifications > notifications,
  };
}

const PLANNED = {
  reconnects: [[DEFAULT_RESTART.plannedSeconds, "172.20.255.200/32"]],
  waits: true,
  endsRoutes: false,
};
const CLOSED = { reconnects: [], waits: false, endsRoutes: false };
const ENDED = { reconnects: [], waits: false, endsRoutes: true };

test.each([
  [{}, DEFAULT_RESTART.crashSeconds, PLANNED],
  [{ enableGracefulRestart: true }, 120, CLOSED],
  [{ enableGracefulRestart: false }, undefined, CLOSED],
  [{ bfdProfile: "fast" }, undefined, CLOSED],
  [{ bfdProfile: "fast", enableGracefulRestart: true }, 120, CLOSED],
])(
  "a peer with %j has the restart time %s until its speaker is replaced",
  async (fields, seconds, stop) => {
    const cluster = await startBgpCluster();
    await editPeer(cluster, fields);
    expect(cluster.router.connections[0]?.open?.gracefulRestart?.seconds).toBe(seconds);
    const states = sessionStates(cluster);
    expect((states[0] as { restartTimeSeconds?: number }).restartTimeSeconds).toBe(seconds);
    expect(await stopNode1(cluster, { isDeleted: true })).toEqual(stop);
    expect(sessionStates(cluster)).toEqual(states);
  },
);

test("the profile calm allows a crashed speaker as much time as in layer 2 mode", async () => {
  const cluster = await startBgpCluster(Object.assign(new Cluster(), { profile: PROFILES.calm }));
  expect(cluster.router.connections[0]?.open?.gracefulRestart?.seconds).toBe(10);
  await stopCluster(cluster);
});

test("a shutdown ends the routes at once", async () => {
  expect(await stopNode1(await startBgpCluster(), { isDeleted: false })).toEqual(ENDED);
});

test("a router that doesn't help gets no reconnect for an edit or a stop", async () => {
  const cluster = new Cluster();
  cluster.router.helpsWithRestarts = false;
  await startBgpCluster(cluster);
  const [first] = cluster.router.connections;
  await editPeer(cluster, { enableGracefulRestart: false });
  await editPeer(cluster, {});
  expect(cluster.router.connections[0]).toBe(first);
  expect(sessionStates(cluster)[0]).not.toHaveProperty("restartTimeSeconds");
  expect(await stopNode1(cluster, { isDeleted: true })).toEqual(CLOSED);
});

test("routes follow the Services until the speaker has stopped", async () => {
  const cluster = await startBgpCluster();
  cluster.clock.after(500, () => addService(cluster.api, "late", "172.20.255.201"));
  expect(await stopNode1(cluster, { isDeleted: true })).toMatchObject({
    reconnects: [[20, "172.20.255.200/32", "172.20.255.201/32"]],
  });
});

const retired = { key: "retired", value: "yes", effect: "NoExecute" };

test.each<[Pod["spec"], Node["spec"], object]>([
  [{}, { taints: [retired] }, ENDED],
  [{}, { taints: [{ ...retired, effect: "NoSchedule" }] }, ENDED],
  [{}, { taints: [{ ...retired, effect: "PreferNoSchedule" }] }, PLANNED],
  [{ tolerations: [{ operator: "Exists" }] }, { taints: [retired] }, PLANNED],
  [{ tolerations: [{ key: "retired", value: "yes" }] }, { taints: [retired] }, PLANNED],
  [{ tolerations: [{ key: "retired", value: "no" }] }, { taints: [retired] }, ENDED],
  [{ tolerations: [{ key: "other", operator: "Exists" }] }, { taints: [retired] }, ENDED],
  [{ tolerations: [{ effect: "NoSchedule", operator: "Exists" }] }, { taints: [retired] }, ENDED],
  [{ nodeSelector: { rack: "a" } }, {}, PLANNED],
  [{ nodeSelector: { rack: "a", edge: "" } }, {}, ENDED],
])("a deleted pod with %j on a Node with %j has a successor or not", async (pod, spec, stop) => {
  const cluster = new Cluster();
  editPod(cluster, (each) => ({ ...each, spec: { ...each.spec, ...pod } }));
  await startBgpCluster(cluster);
  const metadata = { name: "node1", labels: { rack: "a" } };
  cluster.api.put(nodes, { metadata, spec: { ...spec }, status: {} });
  expect(await stopNode1(cluster, { isDeleted: true })).toEqual(stop);
});
