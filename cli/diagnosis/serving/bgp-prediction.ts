/** Predicts the BGP routes of each node, with the functions that the speakers use. */
import type { BgpPeer } from "../../../lib/config/bgp/bgp-peer.ts";
import { type BgpConfig, parseBgp } from "../../../lib/config/bgp/parse-bgp.ts";
import {
  type Advertiser,
  advertisersOf,
  alikeNodesOf,
  type BgpNode,
} from "../../../lib/diagnosis/cluster/bgp-nodes.ts";
import { familyBits, type IpAddress, parseIpAddress } from "../../../lib/net/ip-address.ts";
import { backupLevelOf } from "../../../lib/placement/backup-routes.ts";
import type { BgpAnnouncement, ServiceWithEndpoints } from "../../../lib/placement/bgp-routes.ts";
import { routesOfNode } from "../../../lib/placement/node-routes.ts";
import { reaches } from "../../../lib/placement/route-peers.ts";
import { formatPrefix, prefixOf } from "../../../lib/placement/route.ts";
import { parseIngress } from "../../../lib/placement/service-pool.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** What a node announces in one block of addresses, by the text of the prefix. */
interface NodeRoutes {
  readonly node: BgpNode;
  readonly byPrefix: ReadonlyMap<string, readonly BgpAnnouncement[]>;
}

/** The addresses for which routers get one prefix, and the nodes with the best routes to it. */
interface Senders {
  readonly addresses: ReadonlySet<string>;
  readonly best: readonly string[];
}

/** The BGP routes in one state of a cluster. */
export class BgpPrediction {
  readonly #view: ClusterView;
  /** The Services whose routes can affect each other, by the prefix that `#blockOf` returns. */
  #blocks: ReadonlyMap<string, readonly { readonly entry: ServiceWithEndpoints }[]> | undefined;
  readonly #routes = new Map<string, readonly NodeRoutes[]>();
  readonly #senders = new Map<string, Senders>();
  #ofAllNodes: BgpConfig | undefined;

  constructor(view: ClusterView) {
    this.#view = view;
  }

  /** The nodes that an advertisement lets announce the Service. */
  advertisersOf(service: ServiceWithEndpoints): Advertiser[] {
    return advertisersOf(service, this.#view.cluster);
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
    const { family } = announcement.route;
    if (!reaches(peer, announcement, family)) return false;
    const session = cluster.sessionsOf(node).find(({ bgpPeer }) => bgpPeer === peer.name);
    if (session === undefined) return cluster.parts.speakers.ready.has(node);
    // A session that isn't configured for the family yet starts again with it.
    const carries = session.nextHops[family] !== undefined || !session.families.includes(family);
    return cluster.parts.speakers.all.has(node) && session.state === "Established" && carries;
  }

  /** For each node, its routes that contain the address, whichever Service they are for. */
  routesTo(address: string): Advertiser[] {
    const ip = parseIpAddress(address);
    const prefixes = this.#prefixesOf(ip);
    return this.#routesIn(this.#blockOf(ip)).flatMap(({ node, byPrefix }) => {
      const announcements = prefixes.flatMap((prefix) => byPrefix.get(prefix) ?? []);
      return announcements.length === 0 ? [] : { node, announcements };
    });
  }

  /** Whether a route for another Service can contain the address. */
  mayOverlap(address: string): boolean {
    return this.#servicesIn(this.#blockOf(parseIpAddress(address))).length > 1;
  }

  /**
   * The nodes to which routers send the traffic of an address: those with the best routes, apart
   * from the preferences that advertisements set. Empty unless a node announces this very address.
   */
  preferredFor(address: string): readonly string[] {
    const ip = parseIpAddress(address);
    const block = this.#blockOf(ip);
    const longestFirst = this.#prefixesOf(ip)
      .toReversed()
      .map((prefix) => this.#sendersOf(prefix, block));
    if (!longestFirst.some(({ addresses }) => addresses.has(address))) return [];
    return longestFirst.find(({ best }) => best.length > 0)?.best ?? [];
  }

  #sendersOf(prefix: string, block: string): Senders {
    const known = this.#senders.get(prefix);
    if (known !== undefined) return known;
    const addresses = new Set<string>();
    const levels = this.#routesIn(block).flatMap(({ node, byPrefix }) => {
      const sent = (byPrefix.get(prefix) ?? []).filter((each) =>
        node.peers.some((peer) => this.reaches(node.name, peer, each)),
      );
      for (const { ip } of sent) addresses.add(ip);
      const level = sent.reduce(
        (least, { route }) => Math.min(least, backupLevelOf(route)),
        Infinity,
      );
      return sent.length === 0 ? [] : { name: node.name, level };
    });
    const lowest = Math.min(...levels.map(({ level }) => level));
    const best = levels.filter(({ level }) => level === lowest).map(({ name }) => name);
    this.#senders.set(prefix, { addresses, best });
    return { addresses, best };
  }

  #prefixesOf(ip: IpAddress): string[] {
    return this.#lengthsFor(ip).map((length) => formatPrefix(prefixOf(ip, length)));
  }

  /** The lengths that a route to the address can have, the shortest first. */
  #lengthsFor({ family }: IpAddress): number[] {
    const { advertisements } = this.#view.cluster.parts.bgp;
    const lengths = advertisements.map(({ aggregationLength }) => aggregationLength[family]);
    return [...new Set([...lengths, Number(familyBits(family))])].sort((a, b) => a - b);
  }

  /** The largest prefix that a route to the address can have. */
  #blockOf(ip: IpAddress): string {
    return formatPrefix(prefixOf(ip, Math.min(...this.#lengthsFor(ip))));
  }

  #servicesIn(block: string): ServiceWithEndpoints[] {
    this.#blocks ??= Map.groupBy(
      [...this.#view.services.values()].flatMap((entry) =>
        (parseIngress(entry.info.ingress) ?? []).map((ip) => ({ entry, ip })),
      ),
      ({ ip }) => this.#blockOf(ip),
    );
    return (this.#blocks.get(block) ?? []).map(({ entry }) => entry);
  }

  #routesIn(block: string): readonly NodeRoutes[] {
    const known = this.#routes.get(block);
    if (known !== undefined) return known;
    const { cluster } = this.#view;
    const services = this.#servicesIn(block);
    const differ = services.some(({ info }) => info.localTraffic);
    const routes = alikeNodesOf(cluster).flatMap((nodes) => {
      let byPrefix: NodeRoutes["byPrefix"] | undefined;
      return nodes.map((node) => {
        if (byPrefix === undefined || differ) {
          const all = routesOfNode(services, node.context, () => ({
            nodes: cluster.parts.nodes.filter(({ name }) => name !== node.name),
            bgp: (this.#ofAllNodes ??= parseBgp(cluster.parts.resources, []).config),
          }));
          byPrefix = Map.groupBy(all, ({ route }) => formatPrefix(route));
        }
        return { node, byPrefix };
      });
    });
    this.#routes.set(block, routes);
    return routes;
  }
}
