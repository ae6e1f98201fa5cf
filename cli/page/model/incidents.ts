/** Groups the moves of Services into incidents: one failed node is one line, not a hundred. */

import { countOf, listOf } from "../../../lib/wording.ts";
import type { TimelineEntry } from "../../diagnosis/view/timeline.ts";

/** Services that left the same node at about the same time, for the same reason. */
export interface Incident {
  /** The time of the incident's last move (RFC 3339). */
  readonly at: string;
  /** True if the node failed, and false if the moves were planned. */
  readonly isFailover: boolean;
  /** The previous leader, if it's known. */
  readonly from: string | undefined;
  /** What happened, as a sentence. */
  readonly message: string;
  readonly moves: readonly Pick<TimelineEntry, "service" | "to">[];
}

/**
 * The longest pause between two moves of the same incident. With less, one failover of many VIPs
 * shows as several incidents. With more, two failures of a node show as one.
 */
const SAME_INCIDENT_MS = 3_000;
/** The page lists only this many of the latest incidents. */
const MAX_INCIDENTS = 50;
const FAILOVER = "LeaderDead";

/**
 * Groups the leader changes of all Services into incidents. The timeline and the result both have
 * the newest entry first. The first election of a VIP is left out, because it isn't a move.
 */
export function incidentsOf(timeline: readonly TimelineEntry[]): Incident[] {
  const moves = timeline.filter(({ from, reason }) => from !== undefined || reason === FAILOVER);
  const byCause = Map.groupBy(moves, ({ from, reason }) => `${from} ${reason}`);
  return [...byCause.values()]
    .flatMap(splitAtPauses)
    .map(incidentOf)
    .sort((a, b) => Date.parse(b.at) - Date.parse(a.at))
    .slice(0, MAX_INCIDENTS);
}

type Burst = [TimelineEntry, ...TimelineEntry[]];

function splitAtPauses(moves: readonly TimelineEntry[]): Burst[] {
  const bursts: Burst[] = [];
  for (const move of moves) {
    const burst = bursts.at(-1);
    const next = burst?.at(-1);
    const isSameIncident =
      next !== undefined && Date.parse(next.at) - Date.parse(move.at) <= SAME_INCIDENT_MS;
    if (burst !== undefined && isSameIncident) burst.push(move);
    else bursts.push([move]);
  }
  return bursts;
}

function incidentOf(moves: Burst): Incident {
  const [{ at, from, reason }] = moves;
  return {
    at,
    from,
    isFailover: isFailover(reason),
    message: describe(moves),
    moves: moves.map(({ service, to }) => ({ service, to })),
  };
}

/** An election that follows another leader means that the node left without a handover. */
function isFailover(reason: string | undefined): boolean {
  return reason === FAILOVER || reason === "FirstInRank";
}

function describe(moves: Burst): string {
  const [{ from = "another node", reason }] = moves;
  const services = new Set(moves.map(({ service }) => service));
  const targets = new Set(moves.map(({ to }) => to));
  // Other namespaces stay, because several of them can have a Service of the same name.
  const names = [...services].map((service) => service.replace(/^default\//, ""));
  const isCut = moves.some(({ isAtLimit }) => isAtLimit);
  const what = isCut
    ? `at least ${countOf(names.length, "Service")}`
    : namesOrCount(names, "Service");
  const subject = isCut ? what.replace("at", "At") : what;
  const where = namesOrCount([...targets], "node");
  if (isFailover(reason)) return `${subject} failed over from ${from} to ${where}.`;
  if (reason === "HandedOver") return `${from} handed ${what} over to ${where}.`;
  return `${subject} moved from ${from} to ${where}.`;
}

function namesOrCount(names: readonly string[], noun: string): string {
  return names.length <= 2 ? listOf(names.toSorted()) : countOf(names.length, noun);
}

/** A Service's "namespace/name" without the namespace. */
export function shortName(service: string): string {
  return service.slice(service.indexOf("/") + 1);
}
