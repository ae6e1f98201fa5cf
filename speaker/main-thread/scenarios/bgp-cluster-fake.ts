/** A fake cluster that announces one Service over BGP, for tests. */
import {
  bgpAdvertisements,
  bgpPeers,
  bgpSessionStates,
  l2Advertisements,
} from "../../../lib/kube/objects.ts";
import { STOP_MS } from "../../both-threads/stop-times.ts";
import { addService, Cluster, namespace } from "./cluster-fake.ts";

/** The spec of the BGPPeer "router". */
export const PEER_SPEC = { myASN: 64_512, peerASN: 64_513, peerAddress: "172.20.0.1" };

/** Starts speakers on node1 and node2, and waits until their sessions are established. */
export async function startBgpCluster(cluster = new Cluster()): Promise<Cluster> {
  const { api } = cluster;
  api.remove(l2Advertisements, { namespace, name: "my-l2-advertise" });
  api.put(bgpPeers, { metadata: { name: "router", namespace }, spec: PEER_SPEC });
  api.put(bgpAdvertisements, { metadata: { name: "all", namespace }, spec: {} });
  addService(api, "svc1", "172.20.255.200");
  await cluster.start("node1", "node2");
  return cluster;
}

/** Stops all speakers, and advances the fake clock until they have finished. */
export async function stopCluster(cluster: Cluster): Promise<void> {
  const stops = [...cluster.speakers.values()].map((speaker) => speaker.stop());
  await cluster.clock.advance(STOP_MS);
  await Promise.all(stops);
}

/** The statuses of all BGPSessionStates, in a stable order. */
export function sessionStates(cluster: Cluster): unknown[] {
  return cluster.api
    .peekAll(bgpSessionStates)
    .map(({ status }) => status)
    .sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
}
