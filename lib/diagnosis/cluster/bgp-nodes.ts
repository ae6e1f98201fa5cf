/** Which nodes advertise a Service over BGP, by the functions that the speakers use. */
import type { BgpPeer } from "../../config/bgp/bgp-peer.ts";
import { parseBgp, resourcesForNode } from "../../config/bgp/parse-bgp.ts";
import { configText } from "../../config/config.ts";
import { matchesAny } from "../../config/label-selector.ts";
import { memoize } from "../../memoize.ts";
import {
  announcementsOf,
  type BgpAnnouncement,
  type BgpContext,
  type ServiceWithEndpoints,
} from "../../placement/bgp-routes.ts";
import { isUsableForBgp, type NodeInfo } from "../../placement/eligibility.ts";
import type { ClusterInfo } from "./cluster-info.ts";

/** A node, and the BGP configuration as its speaker reads it. */
export interface BgpNode {
  readonly name: string;
  readonly context: BgpContext;
  /** The BGPPeers that select the node. */
  readonly peers: readonly BgpPeer[];
}

/** A node, and what the advertisements let it announce, whether or not a peer gets that. */
export interface Advertiser {
  readonly node: BgpNode;
  readonly announcements: readonly BgpAnnouncement[];
}

/** The nodes that may advertise routes, grouped by their advertisements. */
export const alikeNodesOf = memoize((cluster: ClusterInfo): readonly (readonly BgpNode[])[] => {
  const { parts, coverage } = cluster;
  const usable = parts.nodes.filter((node) => isUsableForBgp(node, coverage.options));
  const nodes = parts.resources.advertisements.length === 0 ? [] : usable;
  const alike = Map.groupBy(
    nodes.map((node) => bgpNodeOf(node, cluster)),
    ({ context: { bgp, node, cannotForward } }) =>
      configText([
        cannotForward,
        bgp.advertisements.filter((ad) => matchesAny(ad.nodeSelectors, node.labels)),
      ]),
  );
  return [...alike.values()];
});

/** The nodes that an advertisement lets announce the Service. */
export function advertisersOf(
  { info, serving }: ServiceWithEndpoints,
  cluster: ClusterInfo,
): Advertiser[] {
  return alikeNodesOf(cluster).flatMap((nodes) => {
    // With the policy Cluster, the result is the same for all these nodes.
    let announcements: readonly BgpAnnouncement[] | undefined;
    const advertisers = nodes.map((node) => {
      if (announcements === undefined || info.localTraffic) {
        announcements = announcementsOf(info, serving, node.context);
      }
      return { node, announcements };
    });
    return advertisers.filter((each) => each.announcements.length > 0);
  });
}

function bgpNodeOf(node: NodeInfo, cluster: ClusterInfo): BgpNode {
  const { name, labels } = node;
  const { errors, resources } = cluster.parts;
  // A conflict between two resources concerns only the nodes that both select.
  const bgp = errors.some(({ kind }) => kind.startsWith("BGP"))
    ? parseBgp(resourcesForNode(resources, labels), [labels], cluster.parts.bgp).config
    : cluster.parts.bgp;
  const { config, options } = cluster.coverage;
  const cannotForward = cluster.reports.byNode.get(name)?.backupRoutes !== undefined;
  return {
    name,
    context: { config, options, bgp, node, cannotForward },
    peers: [...bgp.peers.values()].filter((peer) => matchesAny(peer.nodeSelectors, labels)),
  };
}
