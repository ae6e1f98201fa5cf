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
 * Returns a function that brings the ServiceL2Statuses of one Service ("namespace/name") up to
 * date. A speaker reports all its moves in one write, but needs several requests for each status.
 * So a move stands in for a missing status while its speaker says that it still leads.
 *
 * Such a speaker also displaces the statuses of other nodes, whatever their clocks say, unless more
 * speakers reach one of those nodes. Of two such speakers, the one that has its status wins,
 * because a leader deletes the status of a node that can no longer withdraw its word.
 *
 * @param ready the nodes whose speaker is ready
 */
export function statusUpdaterOf(
  speakerStatuses: readonly CustomResource[],
  ready: ReadonlySet<string>,
): (service: string, statuses: readonly LeaderStatus[]) => readonly LeaderStatus[] {
  const countReports = unreachableReportCounterOf(speakerStatuses, ready);
  const current = speakerStatuses.filter(({ metadata }) => ready.has(metadata.name));
  const standIns = Map.groupBy(current.flatMap(standInsOf), ({ service }) => service);
  return (service, statuses) => {
    const statusOf = (node: string): LeaderStatus | undefined =>
      statuses.find((each) => each.node === node);
    const doubtsAbout = (node: string): number =>
      2 * countReports(node) + Number(statusOf(node) === undefined);
    const move = leaderAmong(standIns.get(service) ?? [], doubtsAbout);
    if (move === undefined) return statuses;
    const closer = statuses.filter(({ node }) => countReports(node) < countReports(move.node));
    return [statusOf(move.node) ?? move, ...closer];
  };
}

/** A status for each Service that has moved to the speaker, and that it still leads. */
function standInsOf(object: CustomResource): LeaderStatus[] {
  const { moves = [] } = speakerStatusOf(object);
  const common = { node: object.metadata.name, mac: undefined, interfaces: [], test: undefined };
  return moves
    .filter(({ isCurrent }) => isCurrent === true)
    .flatMap(({ services, at, reason }) =>
      services.map((service) => ({ ...common, service, since: at, reason })),
    );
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
