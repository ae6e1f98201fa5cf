/** Routes over a node that is down, which a router keeps until a timer expires. */
import { type BgpPeer, describePeer } from "../../config/bgp/bgp-peer.ts";
import type { RestartTimes } from "../../config/bgp/restart-time.ts";
import { pageUrl } from "../../documentation.ts";
import type { DownNodes } from "../../status/down-nodes.ts";
import { heraldPodsOf } from "../../status/herald-pods.ts";
import { routeStatus, type SessionStatus } from "../../status/parse-statuses.ts";
import { listOf } from "../../wording.ts";
import type { ClusterParts } from "../cluster/cluster-info.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { restartTimesWith } from "./kept-routes.ts";

/**
 * A BGP route to a Service that a router can still have, although its next hop is a node that is
 * down.
 */
export interface StaleRoute {
  /** "namespace/name". */
  readonly service: string;
  readonly node: string;
  /** Address or interface of the router. */
  readonly router: string;
  /** BGP's hold time, after which the router drops the route. 0 means that it never does. */
  readonly holdTimeSeconds: number;
  /** Set if the session has ended before the node did. Then this time counts instead. */
  readonly restartTimeSeconds?: number;
}

/** The advice that goes with a problem about stale routes. */
export const CHOOSE_FAILOVER_TIME =
  "To make routers notice sooner, see " +
  `${pageUrl("guides/configure-bgp.md#choose-a-failover-time")}.`;

/**
 * Returns the routes over down nodes that routers can still have, by Service ("namespace/name").
 * They're known because a node's ServiceBGPStatuses remain when the node fails.
 */
export function staleRoutesOf(
  snapshot: Snapshot,
  { bgp, sessions }: ClusterParts,
  downNodes: DownNodes,
): ReadonlyMap<string, readonly StaleRoute[]> {
  if (downNodes.size === 0) return new Map();
  const peers = [...bgp.peers.values()].map((peer) => ({
    peer,
    holdTimeSeconds: holdTimeOf(peer, sessions),
    restart: restartTimesWith(peer, sessions),
  }));
  const stops = stopsOfSpeakers(snapshot);
  const isWithin = (seconds: number, since: string): boolean =>
    Date.parse(snapshot.at) - Date.parse(since) < seconds * 1000;

  const routes = snapshot.bgpStatuses
    .map(routeStatus)
    .flatMap(({ service, node, peers: names }) => {
      const since = downNodes.get(node);
      if (since === undefined) return [];
      const stop = stops.get(node);
      return peers.flatMap(({ peer, holdTimeSeconds, restart }): StaleRoute[] => {
        if (holdTimeSeconds === undefined || !names.includes(peer.name)) return [];
        const route = { service, node, router: describePeer(peer), holdTimeSeconds };
        if (stop === undefined) {
          return holdTimeSeconds === 0 || isWithin(holdTimeSeconds, since) ? [route] : [];
        }
        const restartTimeSeconds = stop.kept && restart?.[stop.kept];
        if (restartTimeSeconds === undefined) return [];
        return isWithin(restartTimeSeconds, stop.at ?? since)
          ? [{ ...route, restartTimeSeconds }]
          : [];
      });
    });
  return Map.groupBy(routes, ({ service }) => service);
}

/**
 * Returns for how many seconds this router keeps the routes of a node that has failed. Undefined if
 * the router has no routes, or notices the failure at once with BFD. The BGPSessionStates of the
 * failed node are deleted, so the time comes from the other nodes' sessions with the router, or
 * else from the BGPPeer.
 */
function holdTimeOf(peer: BgpPeer, sessions: readonly SessionStatus[]): number | undefined {
  const known = sessions.filter(
    (each) => each.peer === describePeer(peer) && each.state !== "Unknown",
  );
  if (known.length === 0) return peer.bfdProfile === undefined ? peer.holdTimeSeconds : undefined;

  const slow = known
    .filter(({ state }) => state === "Established")
    .filter(({ bfd }) => bfd !== "Up" || peer.bfdProfile === undefined);
  if (slow.length === 0) return undefined;
  const negotiated = slow
    .filter(({ bgpPeer }) => bgpPeer === peer.name)
    .flatMap(({ holdTimeSeconds }) => holdTimeSeconds ?? []);
  return negotiated.length === 0 ? peer.holdTimeSeconds : Math.max(...negotiated);
}

/** When a speaker's container has ended, and which restart time applies: none in a shutdown. */
interface Stop {
  readonly at: string | undefined;
  readonly kept: keyof RestartTimes | undefined;
}

/** The speakers that have ended, and so have closed their BGP sessions, by their node. */
function stopsOfSpeakers({ pods }: Snapshot): ReadonlyMap<string | undefined, Stop> {
  const stops = new Map<string | undefined, Stop>();
  for (const { metadata, spec, status } of heraldPodsOf(pods, "speaker")) {
    const end = status?.containerStatuses?.find(({ state }) => state?.terminated)?.state
      ?.terminated;
    if (end === undefined) continue;
    const planned = metadata.deletionTimestamp === undefined ? undefined : "plannedSeconds";
    stops.set(spec?.nodeName, {
      at: end.finishedAt,
      kept: end.exitCode === 0 ? planned : "crashSeconds",
    });
  }
  return stops;
}

/**
 * Says in a sentence which routers can keep sending connections to down nodes, and for how long.
 *
 * @param routes at least one route
 */
export function describeStaleRoutes(routes: readonly StaleRoute[]): string {
  const routers = [...new Set(routes.map(({ router }) => router))];
  const nodes = [...new Set(routes.map(({ node }) => node))];
  return (
    `The ${routers.length === 1 ? "router" : "routers"} ${listOf(routers)} can keep sending ` +
    `connections to ${listOf(nodes)} ${describeEnd(routes)}.`
  );
}

function describeEnd(routes: readonly StaleRoute[]): string {
  const holdTimes = routes.flatMap((each) => (each.restartTimeSeconds ? [] : each.holdTimeSeconds));
  if (holdTimes.includes(0)) return "indefinitely, because the router has chosen a hold time of 0";
  const hold = Math.max(0, ...new Set(holdTimes));
  const restart = Math.max(...new Set(routes.map((each) => each.restartTimeSeconds ?? 0)));
  return hold >= restart
    ? `until the hold time of ${hold} s expires`
    : `until the restart time of ${restart} s expires`;
}
