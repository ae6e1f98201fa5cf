/** The routers of a cluster: the other ends of its BGP sessions. */
import { type BgpPeer, describePeer } from "../../../lib/config/bgp/bgp-peer.ts";
import { matchesAny } from "../../../lib/config/label-selector.ts";
import type { ClusterParts } from "../../../lib/diagnosis/cluster/cluster-info.ts";
import type { SessionStatus } from "../../../lib/status/parse-statuses.ts";

export interface Router {
  /** Its address or interface, and the VRF if there is one. Unique. */
  readonly name: string;
  /** Names of the BGPPeers that point to this router. */
  readonly peers: readonly string[];
  /** A number, "internal", or "external". Undefined if no BGPPeer is left. */
  readonly asn: string | undefined;
  /** In the order of the nodes. */
  readonly sessions: readonly SessionStatus[];
}

/** The order in which node2 comes before node10. */
export const compareNaturally = new Intl.Collator("en", { numeric: true }).compare;

/** @param down names of the nodes that are down */
export function routersOf(parts: ClusterParts, down: ReadonlySet<string>): Router[] {
  const peers = Map.groupBy(parts.bgp.peers.values(), (peer) =>
    nameOf(describePeer(peer), peer.vrf),
  );
  const all = [
    ...parts.sessions.filter(({ node }) => !down.has(node)),
    ...lostSessions(parts, down),
  ];
  const sessions = Map.groupBy(all, ({ peer, vrf }) => nameOf(peer, vrf));
  const names = new Set([...peers.keys(), ...sessions.keys()]);
  return [...names].sort(compareNaturally).map((name) => ({
    name,
    peers: (peers.get(name) ?? []).map((peer) => peer.name),
    asn: peers.get(name)?.[0]?.peerAsn.toString(),
    sessions: (sessions.get(name) ?? []).toSorted((a, b) => compareNaturally(a.node, b.node)),
  }));
}

function nameOf(address: string, vrf: string | undefined): string {
  return vrf === undefined ? address : `${address} in ${vrf}`;
}

/** The BGPSessionStates of a node that is down get deleted, so its sessions come from BGPPeers. */
function lostSessions({ nodes, bgp }: ClusterParts, down: ReadonlySet<string>): SessionStatus[] {
  return nodes
    .filter(({ name }) => down.has(name))
    .flatMap(({ name, labels }) =>
      [...bgp.peers.values()]
        .filter(({ nodeSelectors }) => matchesAny(nodeSelectors, labels))
        .map((peer) => lostSession(name, peer)),
    );
}

function lostSession(node: string, peer: BgpPeer): SessionStatus {
  return {
    node,
    bgpPeer: peer.name,
    peer: describePeer(peer),
    vrf: peer.vrf,
    state: "Unknown",
    since: undefined,
    families: [],
    nextHops: {},
    prefixesSent: 0,
    bfd: "Unknown",
    reason: undefined,
    lastError: undefined,
  };
}
