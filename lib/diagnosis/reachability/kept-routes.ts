/** Routes that routers keep with graceful restart, while their node has no speaker. */
import { type BgpPeer, describePeer } from "../../config/bgp/bgp-peer.ts";
import {
  DEFAULT_RESTART,
  type RestartTimes,
  restartTimesOf,
} from "../../config/bgp/restart-time.ts";
import { matchesAny } from "../../config/label-selector.ts";
import type { SessionStatus } from "../../status/parse-statuses.ts";
import type { ClusterParts } from "../cluster/cluster-info.ts";

/** The longest times for which a router keeps a route through these nodes. Undefined: none does. */
export function keptRouteTimes(
  names: readonly string[],
  { nodes, bgp, sessions, arePeersUnknown }: ClusterParts,
): RestartTimes | undefined {
  if (bgp.advertisements.length === 0) return undefined;
  if (arePeersUnknown === true) return timesOfSessions(sessions);
  const labels = nodes.filter(({ name }) => names.includes(name)).map((node) => node.labels);
  const times = [...bgp.peers.values()]
    .filter(({ nodeSelectors }) => labels.some((each) => matchesAny(nodeSelectors, each)))
    .flatMap((peer) => restartTimesWith(peer, sessions) ?? []);
  return longestOf(times);
}

/**
 * The restart times that this router obeys. A node's BGPSessionStates go with its speaker, so the
 * other nodes' sessions have to show whether the router helps. Without any, it's assumed to.
 */
export function restartTimesWith(
  peer: BgpPeer,
  sessions: readonly SessionStatus[],
): RestartTimes | undefined {
  const times = restartTimesOf(peer);
  if (times !== DEFAULT_RESTART) return times;
  return timesOfSessions(sessions.filter((each) => each.peer === describePeer(peer)));
}

/** For example, "for up to 4 s after a crash, and 20 s after the deletion of its pod". */
export function describeRestartTimes({ crashSeconds, plannedSeconds }: RestartTimes): string {
  const planned = crashSeconds === plannedSeconds ? " or" : `, and ${plannedSeconds} s after`;
  return `for up to ${crashSeconds} s after a crash${planned} the deletion of its pod`;
}

/** A sentence to append to a message about nodes without a speaker. Empty if no routes are kept. */
export function describeKeptRoutes(times: RestartTimes | undefined): string {
  return times === undefined
    ? ""
    : ` Routers keep a speaker's routes ${describeRestartTimes(times)}.`;
}

function timesOfSessions(sessions: readonly SessionStatus[]): RestartTimes | undefined {
  // A session that a speaker has left behind still shows the time that the router has agreed to.
  const established = sessions.filter(
    ({ state, restartTimeSeconds }) => state === "Established" || restartTimeSeconds !== undefined,
  );
  if (established.length === 0) return DEFAULT_RESTART;
  const times = established
    .flatMap(({ restartTimeSeconds }) => restartTimeSeconds ?? [])
    .map((seconds) => ({
      crashSeconds: seconds,
      plannedSeconds: Math.max(seconds, DEFAULT_RESTART.plannedSeconds),
    }));
  return longestOf(times);
}

function longestOf(times: readonly RestartTimes[]): RestartTimes | undefined {
  return times.toSorted((a, b) => b.crashSeconds - a.crashSeconds)[0];
}
