/**
 * Decides which Services with `externalTrafficPolicy: Local` need a host route beside their
 * aggregate. They do if a node without their pods can advertise the aggregate for another Service.
 * A needless host route counts toward a router's prefix limit, and beats another site's aggregate.
 *
 * The decision never depends on speakers, or on which pods are ready, as long as all pods have all
 * ports. EndpointSlices change one by one, so the restart of one pod would otherwise add all host
 * routes for a moment.
 */
import type { BgpConfig } from "../config/bgp/parse-bgp.ts";
import { matchesAny } from "../config/label-selector.ts";
import type { IpFamily } from "../net/ip-address.ts";
import {
  type BgpAnnouncement,
  type BgpContext,
  isManaged,
  type ServiceWithEndpoints,
} from "./bgp-routes.ts";
import { isUsableForBgp, type NodeInfo } from "./eligibility.ts";
import { inFamily, servesOn } from "./endpoints.ts";
import { reaches } from "./route-peers.ts";
import { formatPrefix, type Prefix, prefixOf } from "./route.ts";
import { advertisementsFor, parseIngress, poolOf } from "./service-pool.ts";

/** The other nodes of the cluster, and the peers and advertisements of all nodes. */
export interface OtherNodes {
  readonly nodes: readonly NodeInfo[];
  readonly bgp: BgpConfig;
}

/**
 * Leaves out the host routes beside an aggregate that is right alone: all its Services select the
 * same pods, or only this node may advertise them. A host route with a weight always stays.
 *
 * @param otherNodes is called at most once, and only if the result depends on it
 */
export function withoutNeedlessHostRoutes(
  announcements: readonly BgpAnnouncement[],
  services: readonly ServiceWithEndpoints[],
  context: BgpContext,
  otherNodes: () => OtherNodes,
): readonly BgpAnnouncement[] {
  const aggregates = announcements.flatMap(({ route, extraTo }) =>
    route.pods === undefined ? (extraTo ?? []) : [],
  );
  if (aggregates.length === 0) return announcements;
  const managed = services.filter(({ info }) => isManaged(info, context.options));
  let others: OtherNodes | undefined;
  const samePods = new Map<string, readonly ServiceWithEndpoints[]>();
  const exclusive = new Set<string>();
  for (const [text, { family, inside }] of servicesIn(aggregates, managed)) {
    const keys = new Set(inside.map(({ info }) => info.podsKey));
    if (keys.size === 1 && !keys.has(undefined) && !areSplitByPorts(family, inside)) {
      samePods.set(text, inside);
    } else {
      others ??= otherNodes();
      if (!mayAdvertiseAny(others, family, inside, context)) exclusive.add(text);
    }
  }
  return announcements.flatMap((each) => {
    const text = formatPrefix(each.extraTo ?? each.route);
    const replacesRoutesOf = samePods.get(text);
    if (each.extraTo === undefined) return replacesRoutesOf ? { ...each, replacesRoutesOf } : each;
    const isNeedless = replacesRoutesOf !== undefined || exclusive.has(text);
    return isNeedless && each.route.pods === undefined ? [] : each;
  });
}

/** Whether a node serves one of these Services, while its pods lack the named ports of another. */
function areSplitByPorts(family: IpFamily, services: readonly ServiceWithEndpoints[]): boolean {
  const all = services.map(({ serving }) => inFamily(family, serving));
  const nodes = new Set(all.flatMap(({ withoutPorts = [] }) => withoutPorts));
  return [...nodes].some((node) => all.some((each) => servesOn(node, each)));
}

/** The Services that have an address in each of these aggregates, by the aggregate's text. */
function servicesIn(
  aggregates: readonly Prefix[],
  services: readonly ServiceWithEndpoints[],
): Map<string, { family: IpFamily; inside: ServiceWithEndpoints[] }> {
  const result: ReturnType<typeof servicesIn> = new Map(
    aggregates.map((each) => [formatPrefix(each), { family: each.family, inside: [] }]),
  );
  const sizes = new Map(aggregates.map((each) => [`${each.family} ${each.length}`, each]));
  for (const service of services) {
    for (const address of parseIngress(service.info.ingress) ?? []) {
      for (const { family, length } of sizes.values()) {
        if (family !== address.family) continue;
        result.get(formatPrefix(prefixOf(address, length)))?.inside.push(service);
      }
    }
  }
  return result;
}

/** Whether the configuration lets one of the nodes send a route for any of the Services. */
function mayAdvertiseAny(
  { nodes, bgp }: OtherNodes,
  family: IpFamily,
  services: readonly ServiceWithEndpoints[],
  { config, options }: BgpContext,
): boolean {
  const checked = new Set<string>();
  return services.some(({ info }) => {
    const pool = poolOf(config, info, parseIngress(info.ingress) ?? []);
    const advertisements = pool ? advertisementsFor(info, pool, bgp.advertisements) : [];
    return advertisements.some((advertisement) => {
      const { name, nodeSelectors } = advertisement;
      if (checked.has(name)) return false;
      checked.add(name);
      const peers = [...bgp.peers.values()].filter((peer) => reaches(peer, advertisement, family));
      return nodes
        .filter((node) => isUsableForBgp(node, options) && matchesAny(nodeSelectors, node.labels))
        .some(({ labels }) => peers.some((peer) => matchesAny(peer.nodeSelectors, labels)));
    });
  });
}
