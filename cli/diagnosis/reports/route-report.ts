/**
 * The BGP routes that each node sends for a Service. This report is made for one Service at a time,
 * because making it for thousands would be slow.
 */
import type { BgpPeer } from "../../../lib/config/bgp/bgp-peer.ts";
import { formatCommunity } from "../../../lib/config/bgp/community.ts";
import type { BgpNode } from "../../../lib/diagnosis/cluster/bgp-nodes.ts";
import { formatIpAddress } from "../../../lib/net/ip-address.ts";
import { backupLevelOf } from "../../../lib/placement/backup-routes.ts";
import { routesTo } from "../../../lib/placement/bgp-routes.ts";
import { DEFAULT_LOCAL_PREF, formatPrefix, type Route } from "../../../lib/placement/route.ts";
import { parseIngress } from "../../../lib/placement/service-pool.ts";
import { BgpPrediction } from "../serving/bgp-prediction.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** A route that a node sends to some of its peers. */
export interface RouteReport {
  readonly node: string;
  /** For example "10.0.0.1/32". */
  readonly prefix: string;
  /** Names of the BGPPeers that get the route with these attributes. */
  readonly peers: readonly string[];
  readonly communities: readonly string[];
  /** Absent for eBGP peers, which get no local preference. */
  readonly localPref?: number;
  /** How many extra times the local ASN is in the AS path. Absent for iBGP peers. */
  readonly asPathPrepend?: number;
  /** Routers use the route only if they have no normal one. */
  readonly isBackup: boolean;
}

/** The routes of the nodes that report that they announce the Service ("namespace/name"). */
export function routesOf(key: string, view: ClusterView): RouteReport[] {
  const entry = view.services.get(key);
  if (entry === undefined || entry.sent.length === 0) return [];
  const bgp = new BgpPrediction(view);
  const addresses = (parseIngress(entry.info.ingress) ?? []).map(formatIpAddress);
  const byNode = Map.groupBy(
    addresses.flatMap((address) => bgp.routesTo(address)),
    ({ node }) => node.name,
  );
  return entry.sent.flatMap(({ node: name, peers }) => {
    const advertisers = byNode.get(name) ?? [];
    const node = advertisers[0]?.node;
    if (node === undefined) return [];
    const all = advertisers.flatMap(({ announcements }) => announcements);
    const reports = node.peers
      .filter((peer) => peers.includes(peer.name))
      .flatMap((peer) => {
        const sent = all.filter((each) => each.service === key && bgp.reaches(name, peer, each));
        const prefixes = new Set(sent.map(({ route }) => formatPrefix(route)));
        const routes = [...routesTo(peer.name, all)].filter(([prefix]) => prefixes.has(prefix));
        return routes.map(([, route]) => reportOf(route, node, peer));
      });
    return withPeersJoined(reports);
  });
}

function reportOf(route: Route, node: BgpNode, peer: BgpPeer): RouteReport {
  const isInternal = peer.peerAsn === "internal" || peer.peerAsn === (peer.localAsn ?? peer.myAsn);
  return {
    node: node.name,
    prefix: formatPrefix(route),
    peers: [peer.name],
    communities: route.communities.map(formatCommunity),
    ...(isInternal
      ? { localPref: route.localPref || DEFAULT_LOCAL_PREF }
      : { asPathPrepend: route.asPathPrepend }),
    isBackup: backupLevelOf(route) > 0,
  };
}

/** One report for all peers that get the same route. */
function withPeersJoined(reports: readonly RouteReport[]): RouteReport[] {
  const alike = Map.groupBy(reports, (each) => JSON.stringify({ ...each, peers: [] }));
  return [...alike.values()].flatMap((same) =>
    same.slice(0, 1).map((first) => ({ ...first, peers: same.flatMap(({ peers }) => peers) })),
  );
}
