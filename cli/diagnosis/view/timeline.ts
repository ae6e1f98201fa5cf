/** The failover history: when nodes became the leader of a Service, and why. */
import { compareText } from "../../../lib/compare-text.ts";
import type { CustomResource } from "../../../lib/kube/objects.ts";
import { describeMove } from "../../../lib/status/leader-reasons.ts";
import type { LeaderStatus } from "../../../lib/status/parse-statuses.ts";
import {
  type LeaderChange,
  leaderChangeOf,
  MAX_REPORTS,
  speakerStatusOf,
} from "../../../lib/status/speaker-status.ts";

/** One change of a Service's layer 2 leader. */
export interface TimelineEntry extends LeaderChange {
  /** "namespace/name". */
  readonly service: string;
  /** The new leader. */
  readonly to: string;
  /** What happened, and why. */
  readonly message: string;
  /** Set if its speaker's history is full, and may have lost other moves of the same time. */
  readonly isAtLimit?: true;
}

/** The reasons of a ServiceL2Status whose node was the leader before, too. */
const STAYS: readonly (string | undefined)[] = ["Resumed", "InterfacesChanged"];

/** Reads the recent leader changes from the SpeakerStatuses, by Service ("namespace/name"). */
export function movesOf(
  statuses: readonly CustomResource[],
): ReadonlyMap<string, readonly TimelineEntry[]> {
  const entries = statuses.flatMap((object) => {
    const { moves = [] } = speakerStatusOf(object);
    const isFull = moves.flatMap(({ services }) => services).length >= MAX_REPORTS;
    return moves.flatMap((move, index) =>
      move.services.map((service) => ({
        ...entryOf(service, object.metadata.name, leaderChangeOf(move)),
        ...(isFull && index === 0 && { isAtLimit: true as const }),
      })),
    );
  });
  return Map.groupBy(entries, ({ service }) => service);
}

/**
 * The history of one Service, the oldest entry first.
 *
 * @param createdAt RFC 3339. Earlier moves are those of a former Service with the same name.
 */
export function historyOf(
  moves: readonly TimelineEntry[],
  leader: LeaderStatus | undefined,
  createdAt?: string,
): TimelineEntry[] {
  const history = moves.filter(({ at }) => createdAt === undefined || at >= createdAt);
  // Speakers don't record a VIP's first election, and newer moves push older ones out. So the
  // entry for the current leader may have to come from its ServiceL2Status. The status of an
  // isolated node has no reason, because that node doesn't know whether the VIP has moved.
  if (leader?.since !== undefined && takeoverEntryOf(leader, history) === undefined) {
    const { service, node, since, reason } = leader;
    const hasStayed = STAYS.includes(reason) || history.toSorted(compareByTime).at(-1)?.to === node;
    if (reason !== undefined && !hasStayed) {
      history.push(entryOf(service, node, { at: since, reason }));
    }
  }
  return history.sort(compareByTime);
}

/** The entry in which the current leader took the Service. */
export function takeoverEntryOf(
  { node, since }: LeaderStatus,
  history: readonly TimelineEntry[],
): TimelineEntry | undefined {
  return history.findLast(({ to, at }) => to === node && at === since);
}

/**
 * All moves that the speakers have recorded, the newest first. They include those of Services that
 * were deleted since, so that an entry never changes.
 */
export function timelineOf(moves: ReadonlyMap<string, readonly TimelineEntry[]>): TimelineEntry[] {
  const entries = [...moves.values()].flatMap((each) => each.toSorted(compareByTime).toReversed());
  return entries.sort(
    (a, b) => Date.parse(b.at) - Date.parse(a.at) || compareText(a.service, b.service),
  );
}

/**
 * Orders entries with the oldest first. Times are whole seconds, so within one second, a move to a
 * node comes before a move away from that node.
 */
function compareByTime(a: TimelineEntry, b: TimelineEntry): number {
  const byNodes = Number(a.from === b.to) - Number(b.from === a.to);
  return Date.parse(a.at) - Date.parse(b.at) || byNodes;
}

function entryOf(service: string, to: string, change: LeaderChange): TimelineEntry {
  return { ...change, service, to, message: describeChange(change, to) };
}

function describeChange(change: LeaderChange, to: string): string {
  const { from, reason } = change;
  if (from === undefined) return withCause(`${to} became the leader.`, describeMove(change));
  const nodes = `${from} to ${to}`;
  const cause = describeMove(change, nodes);
  // Except for GroupMerged, the sentence about the cause already names the two nodes.
  if (cause !== undefined && reason !== "GroupMerged") return cause;
  return withCause(`Moved from ${nodes}.`, cause);
}

function withCause(sentence: string, cause: string | undefined): string {
  return cause === undefined ? sentence : `${sentence} ${cause}`;
}
