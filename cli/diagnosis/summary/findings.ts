/**
 * Groups problems into one finding for each cause. A report has a problem for each affected object,
 * so one cause can produce many problems.
 */

import { isError, type Problem } from "../../../lib/diagnosis/problem.ts";
import { reachabilityOf } from "../../../lib/diagnosis/reachability/reachability.ts";
import type { SelectingResource } from "../../../lib/diagnosis/reachability/unmatched-selectors.ts";
import { announcementsOf } from "../../../lib/placement/bgp-routes.ts";
import { serviceKeyOfSlice } from "../../../lib/placement/object-info.ts";
import { causesOf, isOfClass, type Reason } from "../../../lib/reasons/reasons.ts";
import { heraldPodsOf } from "../../../lib/status/herald-pods.ts";
import { leaderStatus } from "../../../lib/status/parse-statuses.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { invalidAdvertisementOf } from "../view/invalid-resources.ts";

/** A problem together with the problems that it causes. Its severity is the worst of them all. */
export interface Finding extends Problem {
  /** The other problems that go away when this one is fixed. */
  readonly related: readonly Problem[];
}

/**
 * Groups the problems by their cause. Errors come first, and otherwise the order of the problems
 * stays.
 */
export function findingsOf(problems: readonly Problem[], view: ClusterView): Finding[] {
  const causeOf = causeFinder(problems, view);
  const groups = Map.groupBy(problems, (problem) => fixKeyOf(causeOf(problem) ?? problem));
  const findings = [...groups.values()].flatMap((group): Finding[] => {
    const cause = group.find((problem) => causeOf(problem) === undefined);
    if (cause === undefined) return group.map((problem) => ({ ...problem, related: [] }));
    const severity = group.some(isError) ? "error" : "warning";
    return [{ ...cause, severity, related: group.filter((problem) => problem !== cause) }];
  });
  return [...findings.filter(isError), ...findings.filter((finding) => !isError(finding))];
}

/** A key that is equal for problems that the same action fixes. */
function fixKeyOf({ reason, message, nextStep, command }: Problem): string {
  const isIndependent = isOfClass(reason, "independent") || nextStep === "";
  if (isIndependent) return JSON.stringify([reason, message, command]);
  // The command names one Service, but speakers that are behind are so with all of them.
  if (reason === "NotAnnouncedYet") return JSON.stringify([nextStep, reason]);
  // Problems with the same advice and command have the same fix. If there is no command, their
  // reasons must be equal too.
  return JSON.stringify([nextStep, command ?? reason]);
}

/** Returns a function that finds the problem that explains another one. */
function causeFinder(
  problems: readonly Problem[],
  view: ClusterView,
): (problem: Problem) => Problem | undefined {
  const candidates = problems.filter(({ subject }) => subject.kind !== "Service");
  /**
   * Returns the problem with one of these reasons, if there is exactly one. With several, nothing
   * shows which of them is the cause.
   */
  const only = (reasons: readonly Reason[]): Problem | undefined => {
    const [first, second] = candidates.filter(({ reason }) => reasons.includes(reason));
    return second === undefined ? first : undefined;
  };
  const about = ({ kind, name }: Problem["subject"], wanted: Reason): Problem | undefined =>
    candidates.find(
      ({ reason, subject }) => reason === wanted && subject.kind === kind && subject.name === name,
    );
  const slices = Map.groupBy(view.snapshot.endpointSlices, serviceKeyOfSlice);

  const statuses = Map.groupBy(view.snapshot.l2Statuses.map(leaderStatus), (each) => each.service);

  /**
   * The node of each pod that the problem is about, or of its Service's former leader. Undefined
   * for a pod without a node.
   */
  const nodesOf = ({
    reason,
    subject: { kind, namespace, name },
  }: Problem): (string | undefined)[] => {
    if (reason === "NoController") {
      return heraldPodsOf(view.snapshot.pods, "controller").map(({ spec }) => spec?.nodeName);
    }
    if (reason === "NotAnnouncedYet") {
      return (statuses.get(`${namespace}/${name}`) ?? []).map(({ node }) => node);
    }
    const used = [...(view.services.get(`${namespace}/${name}`)?.serving.nodes.keys() ?? [])];
    if (reason === "NoReadyEndpoint" && used.length > 0) return used;
    const own = kind === "Service" ? (slices.get(`${namespace}/${name}`) ?? []) : [];
    return own.flatMap(({ endpoints }) => endpoints ?? []).map(({ nodeName }) => nodeName);
  };
  const isExplainedBy = (problem: Problem, failed: { has(node: string): boolean }): boolean => {
    const { reason, subject } = problem;
    if (reason === "SpeakersUnreachable") return failed.has(subject.name);
    const nodes = nodesOf(problem);
    const lost = nodes.filter((node) => node !== undefined && failed.has(node)).length;
    if (lost === 0) return false;
    return (
      isOfClass(reason, "ofAnyLostPod") ||
      (isOfClass(reason, "ofAllLostPods") && lost === nodes.length)
    );
  };
  return (problem) => {
    if (isExplainedBy(problem, view.downNodes)) return only(["NodeDown"]);
    if (isExplainedBy(problem, view.cluster.parts.notReady)) return only(["NodeNotReady"]);
    const unmatched = unmatchedSelectorOf(problem, view);
    if (unmatched !== undefined) return about(unmatched, "NoNodeSelected");
    const invalid = problem.reason === "NoAdvertisement" ? invalidAdvertisementOf(view) : undefined;
    if (invalid !== undefined) return about(invalid, "ConfigurationError");
    if (problem.reason === "NoEligibleNode") {
      return candidates.find((each) => keepsUnannounced(each, problem, view));
    }
    return problem.subject.kind === "Service" ? only(causesOf(problem.reason)) : undefined;
  };
}

/** The resource whose nodeSelectors cause a Service's problem, because they match no node. */
function unmatchedSelectorOf(
  { reason, subject }: Problem,
  view: ClusterView,
): SelectingResource | undefined {
  if (reason !== "NoEligibleNode" && reason !== "NoBgpSession") return undefined;
  const entry = view.services.get(`${subject.namespace}/${subject.name}`);
  const result = entry && reachabilityOf(entry, view.cluster);
  return result?.kind === "unreachable" ? result.selectsNoNode : undefined;
}

/**
 * Whether `cause` is about a BGPAdvertisement that would announce the Service of the other problem
 * if its nodes didn't have the exclusion label.
 */
function keepsUnannounced(cause: Problem, { subject }: Problem, view: ClusterView): boolean {
  const entry = view.services.get(`${subject.namespace}/${subject.name}`);
  if (cause.reason !== "OnlyExcludedNodes" || entry === undefined) return false;
  const { info, serving } = entry;
  const { config, nodes, bgp } = view.cluster.parts;
  const advertisements = bgp.advertisements.filter(({ name }) => name === cause.subject.name);
  const options = { ...view.cluster.coverage.options, ignoreExcludeLb: true };
  const context = { config, options, bgp: { ...bgp, advertisements } };
  return nodes.some((node) => announcementsOf(info, serving, { ...context, node }).length > 0);
}
