import { expect, test, vi } from "vitest";
import { KubeError } from "../../../lib/kube/client.ts";
import {
  bgpAdvertisements,
  bgpPeers,
  bgpSessionStates,
  configurationStates,
  nodes,
  pods,
  serviceBgpStatuses,
  serviceL2Statuses,
  speakerStatuses,
} from "../../../lib/kube/objects.ts";
import {
  type SpeakerStatus,
  speakerStatusOf,
  writerOf,
} from "../../../lib/status/speaker-status.ts";
import { addService, Cluster, namespace } from "./cluster-fake.ts";

const TYPES = [
  serviceL2Statuses,
  serviceBgpStatuses,
  bgpSessionStates,
  configurationStates,
  speakerStatuses,
];
const OWNERS = ["DaemonSet", "Pod", "Pod", "Pod", "DaemonSet"];

/** A cluster in which the first requests for a Pod fail with this HTTP status. */
function clusterWith({ code, times }: { code: number; times: number }): Cluster {
  const cluster = new Cluster();
  const { api } = cluster;
  const spec = { myASN: 64512, peerASN: 64513, peerAddress: "172.20.0.100" };
  api.put(bgpPeers, { metadata: { name: "router", namespace }, spec });
  api.put(bgpAdvertisements, { metadata: { name: "all", namespace }, spec: {} });
  addService(api, "web", "172.20.255.200", { externalTrafficPolicy: "Local" });
  const error = new KubeError({ code, reason: "", message: "not now" });
  api.failNext({ verb: "get", plural: "pods", times, error });
  return cluster;
}

/** The kind of each status object's owner. */
function owners({ api }: Cluster): (string | undefined)[] {
  const objects = TYPES.flatMap((type) => api.peekAll(type));
  return objects.map(({ metadata }) => metadata.ownerReferences?.[0]?.kind);
}

test("status objects wait briefly for their owner, but BGP doesn't", async () => {
  const cluster = clusterWith({ code: 500, times: 3 });
  let early: unknown;
  cluster.clock.after(1_400, () => {
    early = { owners: owners(cluster), waitsFor: cluster.speakers.get("node2")?.readiness() };
  });
  await cluster.start("node2");
  expect(early).toEqual({ owners: [], waitsFor: undefined });
  expect(owners(cluster)).toEqual(OWNERS);
});

test.each([0, 403, 429, 500])(
  "status objects get their owner after many errors %i",
  async (code) => {
    const cluster = clusterWith({ code, times: 20 });
    await cluster.start("node2");
    expect(owners(cluster)).toEqual(TYPES.map(() => undefined));
    await cluster.clock.advance(120_000);
    expect(owners(cluster)).toEqual(OWNERS);
  },
);

const NODE2 = { namespace, name: "node2" };
const EARLIER = {
  at: "2025-01-01T00:00:00Z",
  from: "node3",
  reason: "LeaderDead",
  services: ["default/deleted"],
};

function statusOfNode2({ api }: Cluster): SpeakerStatus {
  return speakerStatusOf(api.peek(speakerStatuses, NODE2) ?? expect.unreachable());
}

test.each([0, 8])(
  "a new speaker continues the history, after %i failed requests",
  async (times) => {
    const cluster = clusterWith({ code: 500, times: 1 });
    const { api } = cluster;
    api.put(speakerStatuses, { metadata: NODE2, status: { moves: [EARLIER] } });
    const error = new KubeError({ code: 500, reason: "", message: "not now" });
    if (times > 0) {
      api.failNext({ verb: "patch", plural: "speakerstatuses", times: 2 * times, error });
    }
    await cluster.start("node2");
    const [thread, address] = [cluster.threads.get("node2"), "172.20.255.200"];
    thread?.tell({ kind: "lost", address, reason: "NotFirstInRank" });
    thread?.tell({
      kind: "leads",
      address,
      sinceUnixMs: Date.UTC(2026, 0, 2),
      reason: "LeaderDead",
      previous: "node1",
      interfaces: [],
    });
    await cluster.clock.advance(60_000);
    expect(statusOfNode2(cluster).moves).toMatchObject([EARLIER, { from: "node1" }]);
    expect(api.peekAll(speakerStatuses).map(writerOf)).toEqual([
      api.peek(pods, { namespace, name: "speaker-node2" })?.metadata.uid,
    ]);
  },
);

test("the SpeakerStatus returns when its Node registers again", async () => {
  const cluster = new Cluster();
  await cluster.start("node2");
  cluster.api.remove(nodes, { name: "node2" });
  await cluster.clock.advance(10_000);
  cluster.api.remove(speakerStatuses, NODE2);
  cluster.api.put(nodes, { metadata: { name: "node2" } });
  await cluster.clock.advance(2_000);
  expect(statusOfNode2(cluster).settings).toBeDefined();
});

test("statuses stay current although their owners may not change", async () => {
  const cluster = new Cluster();
  const { api } = cluster;
  const ownerReferences = [{ apiVersion: "v1", kind: "Pod", name: "former", uid: "former" }];
  const state = { namespace, name: "speaker-node2" };
  api.put(speakerStatuses, { metadata: { ...NODE2, ownerReferences } });
  api.put(configurationStates, { metadata: { ...state, ownerReferences } });
  const patch = api.patch.bind(api);
  // This is the rule of the admission plugin OwnerReferencesPermissionEnforcement.
  vi.spyOn(api, "patch").mockImplementation(async (type, name, body, options) => {
    const stored = api.peek(type, name)?.metadata.ownerReferences;
    const wanted: unknown = Reflect.get(body, "metadata")?.ownerReferences;
    const setsOwners = options?.type === "apply" && options.subresource === undefined;
    if (setsOwners && stored !== undefined && JSON.stringify(stored) !== JSON.stringify(wanted)) {
      throw new KubeError({ code: 403, reason: "Forbidden", message: "cannot set an ownerRef" });
    }
    return patch(type, name, body, options);
  });
  await cluster.start("node2");
  expect(statusOfNode2(cluster).settings).toBeDefined();
  expect(api.peek(configurationStates, state)?.status).toMatchObject({ result: "Valid" });

  api.remove(speakerStatuses, NODE2);
  api.remove(configurationStates, state);
  await cluster.clock.advance(30_000);
  expect(owners(cluster)).toEqual(["Pod", "DaemonSet"]);
});
