/**
 * Which nodes are down, by the vote of the speakers. The speakers notice a failure within seconds,
 * and Kubernetes only after 50 seconds. docs/contributing/down-nodes.md explains the vote.
 *
 * Silence alone doesn't show that a node is down: it can also be unreachable, such as a node at
 * another site. So every report is a vote, but at least one must indicate a failure.
 */
import type { CustomResource } from "../kube/objects.ts";
import { CONTROLLER_STATE } from "./contested-services.ts";
import { speakerStatusOf } from "./speaker-status.ts";

/**
 * This many votes always declare a node down, even if they aren't a majority. In a large cluster,
 * only a few speakers observe each node.
 */
const ENOUGH_VOTES = 3;
/**
 * The maximum number of entries in `refutedReports` of the controller's ConfigurationState. It
 * lists the reports about nodes whose kubelet has kept renewing its Lease.
 */
export const MAX_REPORTS_WITH_LIVE_KUBELET = 1_000;

/** The nodes that are down: for each name, when the node stopped answering (RFC 3339). */
export type DownNodes = ReadonlyMap<string, string>;

/** Identifies one speaker's report that a node has been silent since a certain time. */
export interface ReportId {
  readonly node: string;
  readonly reporter: string;
  /** When the node stopped answering (RFC 3339), by the reporter's clock. */
  readonly since: string;
}

/** One speaker's report that a node doesn't answer. It counts as a vote that the node is down. */
export interface Report extends ReportId {
  /**
   * Whether the report suggests that the node has failed, and isn't only unreachable: the reporter
   * has heard the node before, and the node's kubelet hasn't been seen to keep renewing its Lease.
   */
  readonly indicatesFailure: boolean;
  /** The reporter receives nothing at all. Such a report is shown, but marks no pods. */
  readonly isUnconfirmed: boolean;
}

/** A text that identifies the report, for sets and maps. */
export function keyOfReport({ node, reporter, since }: ReportId): string {
  return `${node} ${reporter} ${since}`;
}

/** The reports about nodes whose kubelet has kept renewing its Lease, according to a controller. */
export function reportsWithLiveKubeletOf(states: readonly CustomResource[]): readonly ReportId[] {
  const state = states.find(({ metadata }) => metadata.name === CONTROLLER_STATE);
  // The CRD's schema guarantees the shape.
  return (state?.status as { refutedReports?: ReportId[] } | undefined)?.refutedReports ?? [];
}

/** The reports in these SpeakerStatuses, at most one for each speaker and node. */
export function reportsOf(
  statuses: readonly CustomResource[],
  withLiveKubelet: readonly ReportId[],
): Report[] {
  const liveKubeletKeys = new Set(withLiveKubelet.map(keyOfReport));
  return statuses.flatMap((object) => {
    const { downNodes = [] } = speakerStatusOf(object);
    const distinct = new Map(downNodes.map((entry) => [entry.node, entry]));
    return Array.from(distinct.values(), ({ node, since, neverHeard, isUnconfirmed = false }) => {
      const id = { node, since, reporter: object.metadata.name };
      const indicatesFailure = neverHeard !== true && !liveKubeletKeys.has(keyOfReport(id));
      return { ...id, indicatesFailure, isUnconfirmed };
    });
  });
}

/** The nodes that a quorum of the voters report, if at least one report indicates a failure. */
export function countVotes(reports: readonly Report[], voters: ReadonlySet<string>): DownNodes {
  const down = new Map<string, string>();
  for (const [node, votes] of votesByNode(reports, voters)) {
    const [first] = votes
      .filter(({ indicatesFailure }) => indicatesFailure)
      .toSorted((a, b) => Date.parse(a.since) - Date.parse(b.since));
    if (first !== undefined && votes.length >= quorumOf(voters.size)) down.set(node, first.since);
  }
  return down;
}

/**
 * Finds the down nodes from the reports alone, for the plugin and the metrics, which don't probe
 * nodes. Only the ready speakers with the fewest reports against them vote, and usually that means
 * no report. So the last report of a node that is down doesn't count, and a node whose firewall
 * makes it report everybody doesn't cancel all votes.
 *
 * @param ready the nodes whose speaker pod is ready. The reports of others are stale.
 */
export function downNodesOf(reports: readonly Report[], ready: ReadonlySet<string>): DownNodes {
  const votes = votesByNode(reports, ready);
  const byCount = Map.groupBy(ready, (node) => votes.get(node)?.length ?? 0);
  return countVotes(reports, new Set(byCount.get(Math.min(...byCount.keys()))));
}

/** The nodes that most other ready speakers report, if no report indicates a failure. */
export function unreachableNodesOf(
  reports: readonly Report[],
  ready: ReadonlySet<string>,
): ReadonlySet<string> {
  const unreachable = new Set<string>();
  for (const [node, votes] of votesByNode(reports, ready)) {
    const others = ready.size - Number(ready.has(node));
    const indicatesFailure = votes.some((vote) => vote.indicatesFailure);
    if (!indicatesFailure && votes.length >= quorumOf(others)) unreachable.add(node);
  }
  return unreachable;
}

function votesByNode(
  reports: readonly Report[],
  voters: ReadonlySet<string>,
): ReadonlyMap<string, readonly Report[]> {
  const votes = reports.filter(({ reporter }) => voters.has(reporter));
  return Map.groupBy(votes, ({ node }) => node);
}

function quorumOf(voters: number): number {
  return Math.min(Math.floor(voters / 2) + 1, ENOUGH_VOTES);
}
