import { expect, test } from "vitest";
import { KubeError } from "../../../lib/kube/client.ts";
import {
  bgpAdvertisements,
  bgpPeers,
  bgpSessionStates,
  configurationStates,
  serviceBgpStatuses,
  serviceL2Statuses,
  speakerStatuses,
} from "../../../lib/kube/objects.ts";
import { addService, Cluster, namespace } from "./cluster-fake.ts";

const TYPES = [
  serviceL2Statuses,
  serviceBgpStatuses,
  bgpSessionStates,
  configurationStates,
  speakerStatuses,
];
const OWNERS = ["DaemonSet", "Pod", "Pod", "Pod", "Pod"];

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
