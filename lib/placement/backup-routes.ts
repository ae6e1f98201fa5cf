/**
 * Turns some of this node's routes into *backup routes*, whose attributes are so poor that routers
 * use them only when all other routes are gone. So a node needn't know whether a better one has a
 * speaker and a session: the router decides. The order is that of layer 2 mode: first the Services
 * that the node serves, then whether its pods are terminating, and then whether it can forward.
 */
import { MAX_AS_PATH_PREPEND } from "../config/bgp/bgp-advertisement.ts";
import { familyBits, familyOf, formatIpAddress, type IpFamily } from "../net/ip-address.ts";
import {
  type BgpAnnouncement,
  type BgpContext,
  isManaged,
  type ServiceWithEndpoints,
} from "./bgp-routes.ts";
import type { ServiceInfo } from "./eligibility.ts";
import { inFamily, isTerminatingOn, servesOn } from "./endpoints.ts";
import type { Route } from "./route.ts";
import { parseIngress } from "./service-pool.ts";
import { seniorFirst, servingPenaltiesOf } from "./serving-penalty.ts";

/**
 * How much worse a backup route gets if this node doesn't serve the most senior Service on a shared
 * IP, the second, and the third. Each value exceeds the sum of the later ones, so a senior Service
 * always counts more.
 */
const ROUTE_PENALTIES = [4, 2, 1];
/** The penalty of a backup route from a node that serves all of those Services. */
const LEAST_PENALTY = 1;
/** A backup route's local preference is below this value. The usual default is 100. */
const BACKUP_CEILING = 10;

/** Why a route is worse than that of other nodes, because of the Services that depend on it. */
interface Handicap {
  /** From 1 to 8. 0 if no other node serves more of the Services, or senior ones. */
  readonly penalty: number;
  readonly isTerminating: boolean;
}

/**
 * The announcements, with backup routes where another node can do better: if this node has only
 * terminating pods, lacks a Service that depends on the route, or can't forward traffic.
 *
 * @param announcements all that this node announces
 * @param late the Services that have been served elsewhere, and that this node doesn't forward yet
 */
export function withBackupRoutes(
  announcements: readonly BgpAnnouncement[],
  services: readonly ServiceWithEndpoints[],
  { node, options, cannotForward = false }: BgpContext,
  late: ReadonlySet<string>,
): BgpAnnouncement[] {
  const ofIp = Map.groupBy(announcements, ({ ip }) => ip);
  const ofSharedIps = new Map<string, Handicap>();
  const managed = services.filter(({ info }) => isManaged(info, options));
  for (const [ip, sharers] of localSharersByIp(managed)) {
    const announced = ofIp.get(ip) ?? [];
    ofSharedIps.set(ip, {
      penalty: sharedIpPenaltyOf(node.name, familyOf(ip), sharers, announced),
      isTerminating: announced.some(({ route }) => route.isTerminating),
    });
  }
  const ofAggregates = new Map<readonly ServiceWithEndpoints[], Handicap>();
  const handicapOf = ({ ip, route, replacesRoutesOf }: BgpAnnouncement): Handicap | undefined => {
    if (route.length === Number(familyBits(route.family))) return ofSharedIps.get(ip);
    if (replacesRoutesOf === undefined) return undefined;
    const handicap =
      ofAggregates.get(replacesRoutesOf) ??
      aggregateHandicapOf(node.name, route.family, replacesRoutesOf, late);
    ofAggregates.set(replacesRoutesOf, handicap);
    return handicap;
  };
  return announcements.map((each) => {
    const { route } = each;
    const handicap = handicapOf(each) ?? {
      penalty: 0,
      isTerminating: route.isTerminating === true,
    };
    const isBackup = handicap.penalty > 0 || handicap.isTerminating || cannotForward;
    return isBackup ? { ...each, route: backupRoute(route, handicap, cannotForward) } : each;
  });
}

/**
 * The penalty of this node's route to a shared IP. It orders nodes as `servingPenaltiesOf` does, by
 * the three most senior Services, but a value above 0 depends only on which of them this node
 * serves. That function's numbers depend on the other nodes too, and two speakers can disagree
 * about those.
 */
function sharedIpPenaltyOf(
  node: string,
  family: IpFamily,
  services: readonly ServiceWithEndpoints[],
  announced: readonly BgpAnnouncement[],
): number {
  const sharers = services.map(({ info, serving }) => {
    const { nodes: ready, terminating } = inFamily(family, serving);
    const nodes = new Set([...ready.keys(), ...terminating.keys()]);
    if (!announced.some(({ service }) => service === info.key)) nodes.delete(node);
    return { seniorityKey: info.seniorityKey, nodes };
  });
  const all = [node, ...sharers.flatMap(({ nodes }) => [...nodes])];
  if (servingPenaltiesOf(all, sharers).get(node) === 0) return 0;
  const losses = seniorFirst(sharers).map(({ nodes }, index) =>
    nodes.has(node) ? 0 : (ROUTE_PENALTIES[index] ?? 0),
  );
  return losses.reduce((sum, loss) => sum + loss, LEAST_PENALTY);
}

/**
 * The handicap of an aggregate whose Services select the same pods. Their EndpointSlices change one
 * by one. The first that shows a pod's end counts, and the last that shows its start.
 */
function aggregateHandicapOf(
  node: string,
  family: IpFamily,
  services: readonly ServiceWithEndpoints[],
  late: ReadonlySet<string>,
): Handicap {
  const endpoints = services.map(({ serving }) => inFamily(family, serving));
  const lacksService =
    endpoints.some((each) => each.any && !servesOn(node, each)) ||
    services.some(({ info }) => late.has(info.key));
  return {
    penalty: lacksService ? LEAST_PENALTY + 1 : 0,
    isTerminating: endpoints.some((each) => isTerminatingOn(node, each)),
  };
}

/**
 * The Services that allow sharing and have `externalTrafficPolicy: Local`, by their IP. Only they
 * can make one node's BGP route to a shared IP better than another's.
 */
export function localSharersByIp<T extends { readonly info: ServiceInfo }>(
  services: readonly T[],
): Map<string, T[]> {
  const byIp = new Map<string, T[]>();
  for (const service of services.filter(({ info }) => info.localTraffic && info.sharesAddress)) {
    for (const ip of (parseIngress(service.info.ingress) ?? []).map(formatIpAddress)) {
      byIp.set(ip, [...(byIp.get(ip) ?? []), service]);
    }
  }
  return byIp;
}

/**
 * The route with a much lower local preference, and a much longer AS path. The difference is large
 * because the route must lose even if the better node has an advertisement with other attributes,
 * or is several autonomous systems away. RFC 4271 section 9.1.
 *
 * The penalty counts more than `cannotForward`, which adds only one hop to the AS path. The local
 * preference has no values left for it.
 */
function backupRoute(route: Route, handicap: Handicap, cannotForward: boolean): Route {
  const { isTerminating } = handicap;
  const penalty = Math.max(handicap.penalty, isTerminating ? LEAST_PENALTY : 0);
  const ceiling = Math.min(route.localPref || Infinity, BACKUP_CEILING);
  return {
    ...route,
    localPref: Math.max(1, ceiling - 1 - penalty),
    asPathPrepend: MAX_AS_PATH_PREPEND + 2 * penalty + Number(cannotForward),
    ...(isTerminating && { isTerminating }),
  };
}

/** 0 for a normal route, and above 0 for a backup route. Routers use the lowest level. */
export function backupLevelOf({ asPathPrepend, isTerminating = false }: Route): number {
  return 2 * Math.max(0, asPathPrepend - MAX_AS_PATH_PREPEND) + Number(isTerminating);
}
