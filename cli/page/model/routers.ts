/** The routers of a cluster: the other ends of its BGP sessions. */
import { type BgpPeer, describePeer } from "../../../lib/config/bgp/bgp-peer.ts";
import { matchesAny } from "../../../lib/config/label-selector.ts";
import type { ClusterParts } from "../../../lib/diagnosis/cluster/cluster-info.ts";
import type { SessionStatus } from "../../../lib/status/parse-statuses.ts";

/** A BGP router, with the BGPPeers that configure it and its sessions with the nodes. */
export interface Router {
  /**
   * The router's address or interface, and the VRF if there is one. No two routers have the same
   * name.
   */
  readonly name: string;
  /** Names of the BGPPeers that point to this router. */
  readonly peers: readonly string[];
  /** The router's AS number, "internal", or "external". Undefined if its BGPPeers were deleted. */
  readonly asn: string | undefined;
  /** The router's BGP sessions, sorted by node. */
  readonly sessions: readonly SessionStatus[];
}

/** Compares names so that numbers sort by their value: node2 comes before node10. */
export const compareNaturally = new Intl.Collator("en", { numeric: true }).compare;

/**
 * Returns each router that a BGPPeer or a BGP session names, sorted by name.
 *
 * @param down names of the nodes that are down
 */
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
  // A session can outlast the valid version of its BGPPeer.
  const peerNamesOf = (name: string): string[] =>
    peers.get(name)?.map((peer) => peer.name) ?? [
      ...new Set(sessions.get(name)?.map(({ bgpPeer }) => bgpPeer)),
    ];
  return [...names].sort(compareNaturally).map((name) => ({
    name,
    peers: peerNamesOf(name),
    asn: peers.get(name)?.[0]?.peerAsn.toString(),
    sessions: (sessions.get(name) ?? []).toSorted((a, b) => compareNaturally(a.node, b.node)),
  }));
}

function nameOf(address: string, vrf: string | undefined): string {
  return vrf === undefined ? address : `${address} in ${vrf}`;
}

/**
 * Returns the sessions that the down nodes would have, in the state Unknown. They're derived from
 * the BGPPeers, because the BGPSessionStates of a down node get deleted.
 */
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
