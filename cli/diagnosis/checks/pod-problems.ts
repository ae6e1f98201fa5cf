/** Checks for controller pods and speaker pods that can't start. */

import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { componentOf } from "../../../lib/kube/herald-pod.ts";
import type { Pod } from "../../../lib/kube/objects.ts";
import { shell } from "../../../lib/shell-command.ts";
import { isReady, heraldPodsOf } from "../../../lib/status/herald-pods.ts";
import { listOf } from "../../../lib/wording.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** Why a pod can't start. `cause` is the same for all pods that one fix helps. */
interface Fault {
  readonly pod: Pod;
  readonly reason: "ImageMissing" | "NotScheduled" | "Crashing";
  readonly cause: string;
}

/** The reasons in a container's `state.waiting` which mean that the kubelet can't get the image. */
const IMAGE_REASONS = ["ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"];

/**
 * Returns one problem for all of Herald's pods that can't start for the same cause. It's an error
 * if that leaves no ready controller or no ready speaker.
 */
export function podProblems({ snapshot: { namespace, pods } }: ClusterView): Problem[] {
  const programs = [heraldPodsOf(pods, "controller"), heraldPodsOf(pods, "speaker")];
  // Herald works as long as one controller and one speaker do. So a pod's fault is an error only if
  // no pod of the same program is ready.
  const essential = new Set(programs.filter((own) => !own.some(isReady)).flat());
  const faults = Map.groupBy(
    programs.flat().flatMap((pod) => startupFaultOf(pod) ?? []),
    ({ reason, cause }) => `${reason} ${cause}`,
  );
  return [...faults.values()].flatMap((same): Problem[] => {
    const severity = same.some(({ pod }) => essential.has(pod)) ? "error" : "warning";
    return same[0] === undefined ? [] : [{ severity, ...explain(same[0], same, namespace) }];
  });
}

/** Returns why the pod can't start. Undefined if it's ready, or can still start by itself. */
export function startupFaultOf(pod: Pod): Fault | undefined {
  const { status: { conditions = [], containerStatuses = [] } = {} } = pod;
  if (isReady(pod)) return undefined;
  const unscheduled = conditions.find(
    ({ type, status }) => type === "PodScheduled" && status === "False",
  );
  if (unscheduled !== undefined) {
    return { pod, reason: "NotScheduled", cause: unscheduled.message ?? "" };
  }
  for (const { image = "", state } of containerStatuses) {
    const reason = state?.waiting?.reason;
    if (reason === undefined) continue;
    if (IMAGE_REASONS.includes(reason)) return { pod, reason: "ImageMissing", cause: image };
    if (reason === "CrashLoopBackOff") {
      return { pod, reason: "Crashing", cause: componentOf(pod) ?? "" };
    }
  }
  return undefined;
}

function explain(
  fault: Fault,
  same: readonly Fault[],
  namespace: string,
): Omit<Problem, "severity"> {
  const { reason, cause } = fault;
  const { name } = fault.pod.metadata;
  const pods = listOf(same.map(({ pod }) => pod.metadata.name));
  const nodes = [...new Set(same.flatMap(({ pod }) => pod.spec?.nodeName ?? []))].sort();
  const problem = { subject: { kind: "Pod", namespace, name }, reason };
  const describe = shell`kubectl describe pod ${name} --namespace ${namespace}`;
  switch (reason) {
    case "ImageMissing":
      return {
        ...problem,
        message:
          `The image ${cause} isn't on ${listOf(nodes)}, and can't be pulled. ` +
          "Herald's pods can't start there.",
        nextStep:
          `Load the image onto ${nodes.length === 1 ? "this node" : "these nodes"}, ` +
          "or correct its name in the Helm values. " +
          "This command shows the error from the registry.",
        command: describe,
      };
    case "NotScheduled":
      return {
        ...problem,
        message: `Kubernetes can't schedule ${pods}: ${cause}`,
        nextStep: "Fix the cause in this message, such as a host port that is in use, or a taint.",
        command: describe,
      };
    case "Crashing":
      return {
        ...problem,
        message: `The ${cause} is crash looping on ${listOf(nodes)}.`,
        nextStep: "Check the end of its log for the cause.",
        command: shell`kubectl logs ${name} --namespace ${namespace} --previous --tail 20`,
      };
  }
}
