/**
 * The BGP routes that each node sends for a Service. This report is made for one Service at a time,
 * because making it for thousands would be slow.
 */
import type { BgpPeer } from "../../../lib/config/bgp/bgp-peer.ts";
import { formatCommunity } from "../../../lib/config/bgp/community.ts";
import { parseBgp } from "../../../lib/config/bgp/parse-bgp.ts";
import { withoutNeedlessHostRoutes } from "../../../lib/placement/aggregates.ts";
import { backupLevelOf, withBackupRoutes } from "../../../lib/placement/backup-routes.ts";
import { type BgpAnnouncement, routesTo } from "../../../lib/placement/bgp-routes.ts";
import {
  DEFAULT_LOCAL_PREF,
  formatPrefix,
  prefixOf,
  type Route,
} from "../../../lib/placement/route.ts";
import { parseIngress } from "../../../lib/placement/service-pool.ts";
import { type BgpNode, BgpPrediction } from "../serving/bgp-prediction.ts";
import { bgpResourcesOf, type ClusterView, type ServiceEntry } from "../view/cluster-view.ts";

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
  const own = bgp.advertisersOf(entry).flatMap(({ announcements }) => announcements);
  const services = servicesInPrefixesOf(own, view);
  const byNode = Map.groupBy(
    services.flatMap((each) => bgp.advertisersOf(each)),
    ({ node }) => node.name,
  );
  const ofAllNodes = parseBgp(bgpResourcesOf(view.snapshot), []).config;
  return entry.sent.flatMap(({ node: name, peers }) => {
    const advertisers = byNode.get(name) ?? [];
    const node = advertisers[0]?.node;
    if (node === undefined) return [];
    const possible = advertisers.flatMap(({ announcements }) => announcements);
    const needed = withoutNeedlessHostRoutes(possible, services, node.context, () => ({
      nodes: view.cluster.parts.nodes.filter((each) => each.name !== name),
      bgp: ofAllNodes,
    }));
    const all = withBackupRoutes(needed, services, node.context, new Set());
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

/** The Services that can affect these routes, because they have an address in one of them. */
function servicesInPrefixesOf(
  announcements: readonly BgpAnnouncement[],
  { services }: ClusterView,
): ServiceEntry[] {
  const prefixes = [
    ...new Map(announcements.map(({ route }) => [formatPrefix(route), route])).values(),
  ];
  return [...services.values()].filter(({ info }) =>
    (parseIngress(info.ingress) ?? []).some((address) =>
      prefixes.some(
        ({ family, value, length }) =>
          family === address.family && prefixOf(address, length).value === value,
      ),
    ),
  );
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
