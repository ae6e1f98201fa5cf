/**
 * Who leads a VIP, according to the ServiceL2Statuses. A Service has several while its VIP moves,
 * and for as long as nodes in separate networks each lead it.
 */
import { compareText } from "../compare-text.ts";
import type { CustomResource } from "../kube/objects.ts";
import type { LeaderStatus } from "./parse-statuses.ts";
import { speakerStatusOf } from "./speaker-status.ts";

/**
 * Returns how many speakers report that they can't reach a node. Inside a speaker, only its own
 * report is known.
 */
export type UnreachableReportCounter = (node: string) => number;

/** The node that a ServiceL2Status names as the leader, and since when it leads. */
interface L2StatusFields {
  readonly node?: string | undefined;
  /** When the node became the leader (RFC 3339, whole seconds). */
  readonly since?: string | undefined;
}

/**
 * Picks the status of the real leader among the ServiceL2Statuses of one Service. That's the node
 * that the fewest speakers report as unreachable, and of those the latest to become leader. Skips
 * objects that were just created, and name no node yet.
 */
export function leaderAmong<T extends L2StatusFields>(
  statuses: readonly T[],
  countUnreachableReports: UnreachableReportCounter,
): T | undefined {
  const compare = (a: L2StatusFields, b: L2StatusFields): number =>
    countUnreachableReports(a.node ?? "") - countUnreachableReports(b.node ?? "") ||
    compareText(b.since ?? "", a.since ?? "") ||
    compareText(a.node ?? "", b.node ?? "");
  return statuses.filter(({ node = "" }) => node !== "").sort(compare)[0];
}

/**
 * Returns a function that brings the ServiceL2Statuses of one Service up to date. A speaker reports
 * all its moves in one write, but needs several requests for each status. So while the statuses
 * name only nodes that are away, a later move to another node stands in for them.
 *
 * @param ready the nodes whose speaker is ready
 */
export function statusUpdaterOf(
  speakerStatuses: readonly CustomResource[],
  ready: ReadonlySet<string>,
): (statuses: readonly LeaderStatus[]) => readonly LeaderStatus[] {
  const countUnreachableReports = unreachableReportCounterOf(speakerStatuses, ready);
  const isAway = (node: string): boolean => !ready.has(node) || countUnreachableReports(node) > 0;
  const moves = speakerStatuses.flatMap((object) =>
    (speakerStatusOf(object).moves ?? []).map((move) => ({ ...move, node: object.metadata.name })),
  );
  const latest = new Map(
    moves
      .sort((a, b) => compareText(a.at, b.at))
      .flatMap((move) => move.services.map((service) => [service, move] as const)),
  );
  return (statuses) => {
    const service = statuses[0]?.service ?? "";
    const move = latest.get(service);
    if (move === undefined || !ready.has(move.node)) return statuses;
    const { node, at, reason } = move;
    const lags = statuses.every(
      (each) => each.node !== node && isAway(each.node) && (each.since ?? "") <= at,
    );
    const unknown = { mac: undefined, interfaces: [], test: undefined };
    return lags ? [...statuses, { service, node, since: at, reason, ...unknown }] : statuses;
  };
}

/** The nodes that a SpeakerStatus reports as down or unreachable. */
export function downOrUnreachableNodesOf(object: CustomResource): ReadonlySet<string> {
  const { downNodes = [], unreachableNodes = [] } = speakerStatusOf(object);
  return new Set([...downNodes.map(({ node }) => node), ...unreachableNodes]);
}

/**
 * Creates a function that counts the SpeakerStatuses that report a node as down or unreachable.
 *
 * @param ready the nodes whose speaker is ready. The reports of others are stale.
 */
export function unreachableReportCounterOf(
  speakerStatuses: readonly CustomResource[],
  ready: ReadonlySet<string>,
): UnreachableReportCounter {
  const missed = speakerStatuses
    .filter(({ metadata }) => ready.has(metadata.name))
    .flatMap((object) => [...downOrUnreachableNodesOf(object)]);
  const reports = Map.groupBy(missed, (node) => node);
  return (node) => reports.get(node)?.length ?? 0;
}
