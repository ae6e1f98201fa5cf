/** Predicts the BGP routes of each node, with the functions that the speakers use. */
import { type BgpPeer, familiesOf } from "../../../lib/config/bgp/bgp-peer.ts";
import { parseBgp, resourcesForNode } from "../../../lib/config/bgp/parse-bgp.ts";
import { configText } from "../../../lib/config/config.ts";
import { matchesAny } from "../../../lib/config/label-selector.ts";
import { familyOf } from "../../../lib/net/ip-address.ts";
import { backupLevelOf, withBackupRoutes } from "../../../lib/placement/backup-routes.ts";
import {
  announcementsOf,
  type BgpAnnouncement,
  type BgpContext,
  type ServiceWithEndpoints,
} from "../../../lib/placement/bgp-routes.ts";
import { isUsableForBgp, type NodeInfo } from "../../../lib/placement/eligibility.ts";
import { bgpResourcesOf, type ClusterView } from "../view/cluster-view.ts";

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

/** The BGP routes in one state of a cluster. */
export class BgpPrediction {
  readonly #view: ClusterView;
  /** The nodes that may advertise routes, grouped by their advertisements. */
  readonly #alike: readonly (readonly BgpNode[])[];

  constructor(view: ClusterView) {
    this.#view = view;
    const { parts, coverage } = view.cluster;
    const usable = parts.nodes.filter((node) => isUsableForBgp(node, coverage.options));
    const nodes = view.snapshot.bgpAdvertisements.length === 0 ? [] : usable;
    const alike = Map.groupBy(
      nodes.map((node) => bgpNodeOf(node, view)),
      ({ context: { bgp, node } }) =>
        configText(bgp.advertisements.filter((ad) => matchesAny(ad.nodeSelectors, node.labels))),
    );
    this.#alike = [...alike.values()];
  }

  /** The nodes that an advertisement lets announce the Service. */
  advertisersOf({ info, serving }: ServiceWithEndpoints): Advertiser[] {
    return this.#alike.flatMap((nodes) => {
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

  /** Whether the node's speaker runs, and has a session over which it sends the address. */
  sends({ node, announcements }: Advertiser, address: string): boolean {
    return announcements.some(
      (each) =>
        each.ip === address && node.peers.some((peer) => this.reaches(node.name, peer, each)),
    );
  }

  /** Whether the peer gets the route. A session that no speaker reports counts as established. */
  reaches(node: string, peer: BgpPeer, announcement: BgpAnnouncement): boolean {
    const { cluster } = this.#view;
    if (!isMeantFor(peer, announcement)) return false;
    const session = cluster.sessionsOf(node).find(({ bgpPeer }) => bgpPeer === peer.name);
    if (session === undefined) return cluster.parts.speakers.ready.has(node);
    const { family } = announcement.route;
    // A session that isn't configured for the family yet starts again with it.
    const carries = session.nextHops[family] !== undefined || !session.families.includes(family);
    return cluster.parts.speakers.all.has(node) && session.state === "Established" && carries;
  }

  /**
   * The nodes to which routers send the traffic of an address: those with the best routes, apart
   * from the preferences that advertisements set.
   *
   * @param sharers all Services that have the address
   */
  preferredFor(address: string, sharers: readonly ServiceWithEndpoints[]): string[] {
    const senders = sharers
      .flatMap((each) => this.advertisersOf(each))
      .filter((each) => this.sends(each, address));
    const levels = [...Map.groupBy(senders, ({ node }) => node)].map(([node, own]) => {
      const all = own.flatMap(({ announcements }) => announcements);
      const routes = withBackupRoutes(all, sharers, node.context, new Set())
        .filter(({ ip }) => ip === address)
        .map(({ route }) => route);
      const longest = Math.max(...routes.map(({ length }) => length));
      const used = routes.filter(({ length }) => length === longest);
      return { name: node.name, longest, level: Math.min(...used.map(backupLevelOf)) };
    });
    const [best] = levels.toSorted((a, b) => b.longest - a.longest || a.level - b.level);
    return levels
      .filter(({ longest, level }) => longest === best?.longest && level === best.level)
      .map(({ name }) => name);
  }
}

/** Whether the configuration gives the route to this peer. */
export function isMeantFor(peer: BgpPeer, { peers, ip }: BgpAnnouncement): boolean {
  const isNamed = peers.length === 0 || peers.includes(peer.name);
  return isNamed && familiesOf(peer).includes(familyOf(ip));
}

function bgpNodeOf(node: NodeInfo, { snapshot, cluster, errors }: ClusterView): BgpNode {
  const { name, labels } = node;
  // A conflict between two resources concerns only the nodes that both select.
  const bgp = errors.some(({ kind }) => kind.startsWith("BGP"))
    ? parseBgp(resourcesForNode(bgpResourcesOf(snapshot), labels), [labels], cluster.parts.bgp)
        .config
    : cluster.parts.bgp;
  const { config, options } = cluster.coverage;
  const cannotForward = cluster.reports.byNode.get(name)?.backupRoutes !== undefined;
  return {
    name,
    context: { config, options, bgp, node, cannotForward },
    peers: [...bgp.peers.values()].filter((peer) => matchesAny(peer.nodeSelectors, labels)),
  };
}
