/** Which nodes and speakers work, by Kubernetes' view together with the speakers' reports. */
import { isNotReady } from "../../placement/object-info.ts";
import {
  type DownNodes,
  downNodesOf,
  keyOfReport,
  type Report,
  reportsOf,
  reportsWithLiveKubeletOf,
  unreachableNodesOf,
} from "../../status/down-nodes.ts";
import type { SpeakerSummary } from "../../status/herald-pods.ts";
import { speakerStatusOf } from "../../status/speaker-status.ts";
import type { Snapshot } from "./snapshot.ts";

/**
 * For how long a node that no speaker has heard may be down unnoticed (milliseconds). By then,
 * Kubernetes no longer uses the pods of one that is down, and the speakers test those of one that
 * is only unreachable.
 */
const UNHEARD_MS = 60_000;

/** The state of the nodes. All reports and conditions go by it, but the marking of pods doesn't. */
export interface Liveness {
  /** The speakers. Those on a node that is down don't count as ready. */
  readonly speakers: SpeakerSummary;
  /** Names of the nodes that Kubernetes reports as not ready, or that are known to be down. */
  readonly notReady: ReadonlySet<string>;
  /** The nodes that the speakers report as down, unless the controller has refuted that. */
  readonly downNodes: DownNodes;
  /** Ready nodes that don't answer the speakers, although nothing shows that they are down. */
  readonly unreachableNodes: readonly string[];
  /**
   * The nodes that may be down: the speakers have just started, as after a blackout, haven't heard
   * them, and nothing shows that they are up.
   */
  readonly unheardNodes: ReadonlySet<string>;
  /** The nodes that were down until just now. Their pods can count as ready before they run. */
  readonly startingNodes: ReadonlySet<string>;
}

/** @param speakers the speakers as Kubernetes sees them */
export function livenessOf(
  objects: Pick<Snapshot, "at" | "nodes" | "speakerStatuses" | "configurationStates" | "unplugged">,
  speakers: SpeakerSummary,
): Liveness {
  const refuted = reportsWithLiveKubeletOf(objects.configurationStates);
  const refutedKeys = new Set(refuted.map(keyOfReport));
  const all = reportsOf(objects.speakerStatuses, refuted);
  const isUnheard = (report: Report): boolean =>
    !report.indicatesFailure && !refutedKeys.has(keyOfReport(report));
  const reports = withoutSuperseded(all, all.filter(isUnheard));
  const names = new Set(objects.nodes.map(({ metadata }) => metadata.name));
  const notReady = new Set(objects.nodes.filter(isNotReady).map(({ metadata }) => metadata.name));
  // No speaker is left to report the last node. Once Kubernetes knows, its word is enough.
  const unplugged = new Map(
    [...(objects.unplugged ?? [])].filter(
      ([node]) => !notReady.has(node) || speakers.ready.has(node),
    ),
  );
  const voters = speakers.ready.difference(unplugged);
  const voted = [...unplugged, ...downNodesOf(reports, voters)];
  const downNodes = new Map(voted.filter(([node]) => names.has(node)));
  const isRecent = ({ since }: Report): boolean =>
    Math.abs(Date.parse(objects.at) - Date.parse(since)) < UNHEARD_MS;
  const ofUnheard = reports.map((each) => ({
    ...each,
    indicatesFailure: isUnheard(each) && isRecent(each),
  }));
  const unreachable = unreachableNodesOf(reports, speakers.ready);
  const starting = objects.speakerStatuses
    .filter(({ metadata }) => voters.has(metadata.name) && !downNodes.has(metadata.name))
    .flatMap((object) => speakerStatusOf(object).startingNodes ?? []);
  return {
    speakers: { ...speakers, ready: speakers.ready.difference(downNodes) },
    notReady: notReady.union(downNodes),
    downNodes,
    unreachableNodes: [...names.intersection(unreachable).difference(notReady)].toSorted(),
    unheardNodes: names.intersection(downNodesOf(ofUnheard, voters)).difference(downNodes),
    startingNodes: new Set(starting),
  };
}

/**
 * Leaves out the reports of a failure after which the node has started again. A reporter that has
 * lost its power since can't take them back. The sign needs no clock: the reporter has heard the
 * node, while the node's present speaker has never heard the reporter.
 */
function withoutSuperseded(reports: readonly Report[], unheard: readonly Report[]): Report[] {
  const pairs = new Set(unheard.map(({ reporter, node }) => `${reporter} ${node}`));
  return reports.filter(
    ({ reporter, node, indicatesFailure }) =>
      !indicatesFailure || !pairs.has(`${node} ${reporter}`),
  );
}
