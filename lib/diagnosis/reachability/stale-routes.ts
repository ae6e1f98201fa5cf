/** Routes over a node that is down, which a router keeps until its hold timer expires. */
import { type BgpPeer, describePeer } from "../../config/bgp/bgp-peer.ts";
import { pageUrl } from "../../documentation.ts";
import type { DownNodes } from "../../status/down-nodes.ts";
import { heraldPodsOf } from "../../status/herald-pods.ts";
import { routeStatus, type SessionStatus } from "../../status/parse-statuses.ts";
import { listOf } from "../../wording.ts";
import type { ClusterParts } from "../cluster/cluster-info.ts";
import type { Snapshot } from "../cluster/snapshot.ts";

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
  const holdTimes = new Map(
    [...bgp.peers.values()].map((peer) => [peer, holdTimeOf(peer, sessions)]),
  );
  const stopped = nodesWithStoppedSpeaker(snapshot);

  const routes = snapshot.bgpStatuses.map(routeStatus).flatMap(({ service, node, peers }) => {
    const since = downNodes.get(node);
    if (since === undefined || stopped.has(node)) return [];
    const downSeconds = (Date.parse(snapshot.at) - Date.parse(since)) / 1000;
    return [...holdTimes].flatMap(([peer, holdTimeSeconds]) => {
      if (holdTimeSeconds === undefined || !peers.includes(peer.name)) return [];
      const hasExpired = holdTimeSeconds > 0 && downSeconds >= holdTimeSeconds;
      return hasExpired ? [] : [{ service, node, router: describePeer(peer), holdTimeSeconds }];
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

/**
 * Returns the nodes whose speaker container has terminated. They leave no stale routes: in a
 * graceful shutdown, the speaker closes its BGP sessions, and then the kubelet reports its end.
 */
function nodesWithStoppedSpeaker({ pods }: Snapshot): ReadonlySet<string | undefined> {
  const stopped = heraldPodsOf(pods, "speaker").filter(({ status }) =>
    status?.containerStatuses?.some(({ state }) => state?.terminated !== undefined),
  );
  return new Set(stopped.map(({ spec }) => spec?.nodeName));
}

/**
 * Says in a sentence which routers can keep sending connections to down nodes, and for how long.
 *
 * @param routes at least one route
 */
export function describeStaleRoutes(routes: readonly StaleRoute[]): string {
  const routers = [...new Set(routes.map(({ router }) => router))];
  const nodes = [...new Set(routes.map(({ node }) => node))];
  const times = new Set(routes.map(({ holdTimeSeconds }) => holdTimeSeconds));
  const end = times.has(0)
    ? "indefinitely, because the router has chosen a hold time of 0"
    : `until the hold time of ${Math.max(...times)} s expires`;
  return (
    `The ${routers.length === 1 ? "router" : "routers"} ${listOf(routers)} can keep sending ` +
    `connections to ${listOf(nodes)} ${end}.`
  );
}
