/**
 * Who leads a VIP, according to the ServiceL2Statuses. A Service has several while its VIP moves,
 * and for as long as nodes in separate networks each lead it.
 */
import { compareText } from "../compare-text.ts";
import type { CustomResource } from "../kube/objects.ts";
import { speakerStatusOf } from "./speaker-status.ts";

/** How many speakers are known not to reach the node. A speaker only knows that of itself. */
export type UnreachableReportCounter = (node: string) => number;

interface L2StatusFields {
  readonly node?: string | undefined;
  /** RFC 3339, whole seconds. */
  readonly since?: string | undefined;
}

/**
 * The status of the leader among those of one Service: the node that most others reach, and of
 * these the latest. Skips objects that were just created, and name no node yet.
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

/** The nodes that a SpeakerStatus reports as down or unreachable. */
export function downOrUnreachableNodesOf(object: CustomResource): ReadonlySet<string> {
  const { downNodes = [], unreachableNodes = [] } = speakerStatusOf(object);
  return new Set([...downNodes.map(({ node }) => node), ...unreachableNodes]);
}

/** @param ready the nodes whose speaker is ready. The reports of others are stale. */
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
