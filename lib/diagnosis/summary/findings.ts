/**
 * Groups problems into one finding for each cause. A report has a problem for each affected object,
 * so one cause can produce many problems.
 */

import { serviceKeyOfSlice } from "../../placement/object-info.ts";
import { heraldPodsOf } from "../../status/herald-pods.ts";
import { isError, type Problem } from "../problem.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** A cause and its effects. Its severity is the worst of all of their severities. */
export interface Finding extends Problem {
  /** The other problems that go away when this one is fixed. */
  readonly related: readonly Problem[];
}

/** By reason of a Service's problem: the reasons of problems of other objects that explain it. */
const CAUSES: ReadonlyMap<string, readonly string[]> = new Map([
  ["NoBgpSession", ["BgpSessionDown"]],
  ["NoSpeaker", ["SpeakersForbidden", "ImageMissing", "NoSpeaker"]],
  ["NotAssignedYet", ["MetalLBRuns", "NoController"]],
  ["NoPools", ["NoPools"]],
  ["StatusContested", ["ServiceLBRuns"]],
  ["UnexpectedARPReply", ["KubeProxyWithoutStrictArp"]],
]);

/**
 * Problems with these reasons aren't grouped by their fix: each has its own cause, although the fix
 * reads the same.
 */
const INDEPENDENT = new Set([
  "AddressConflict",
  "BgpSessionDown",
  "ConfigurationError",
  "ExternalIpConflict",
  "GatewayInPool",
  "NoNodeSelected",
  "PoolInsideNetwork",
  "PoolOutsideNetwork",
  "UnknownAnnotation",
  "AnnotationAsLabel",
]);

/**
 * The reasons that a failed node explains: WITH_ANY_POD if any of the pods is on a failed node, and
 * WITH_ALL_PODS only if all of them are.
 */
const WITH_ANY_POD = new Set(["SomeConnectionsFail", "ConnectionTimeout", "NotForwarded"]);
const WITH_ALL_PODS = new Set(["NoReadyEndpoint", "NoSpeaker", "NoController"]);

/** Errors first, and otherwise in the order of the problems. */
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
  if (INDEPENDENT.has(reason) || nextStep === "") return JSON.stringify([reason, message, command]);
  // Without a command, only the reason tells two pieces of advice apart.
  return JSON.stringify([nextStep, command ?? reason]);
}

/** Returns a function that finds the problem that explains another one. */
function causeFinder(
  problems: readonly Problem[],
  view: ClusterView,
): (problem: Problem) => Problem | undefined {
  const candidates = problems.filter(({ subject }) => subject.kind !== "Service");
  /** With several candidates, nothing shows which of them is the cause. */
  const only = (reasons: readonly string[] = []): Problem | undefined => {
    const [first, second] = candidates.filter(({ reason }) => reasons.includes(reason));
    return second === undefined ? first : undefined;
  };
  const slices = Map.groupBy(view.snapshot.endpointSlices, serviceKeyOfSlice);

  /** The node of each pod that the problem is about. Undefined for a pod without a node. */
  const nodesOf = ({
    reason,
    subject: { kind, namespace, name },
  }: Problem): (string | undefined)[] => {
    if (reason === "NoController") {
      return heraldPodsOf(view.snapshot.pods, "controller").map(({ spec }) => spec?.nodeName);
    }
    const own = kind === "Service" ? (slices.get(`${namespace}/${name}`) ?? []) : [];
    return own.flatMap(({ endpoints }) => endpoints ?? []).map(({ nodeName }) => nodeName);
  };
  const isExplainedBy = (problem: Problem, failed: { has(node: string): boolean }): boolean => {
    const { reason, subject } = problem;
    if (reason === "SpeakersUnreachable") return failed.has(subject.name);
    const nodes = nodesOf(problem);
    const lost = nodes.filter((node) => node !== undefined && failed.has(node)).length;
    if (lost === 0) return false;
    return WITH_ANY_POD.has(reason) || (WITH_ALL_PODS.has(reason) && lost === nodes.length);
  };
  return (problem) => {
    if (isExplainedBy(problem, view.downNodes)) return only(["NodeDown"]);
    if (isExplainedBy(problem, view.cluster.parts.notReady)) return only(["NodeNotReady"]);
    return problem.subject.kind === "Service" ? only(CAUSES.get(problem.reason)) : undefined;
  };
}
