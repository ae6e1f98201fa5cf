/**
 * Checks for MetalLB's speakers. During a switch from MetalLB, they must keep running until all of
 * Herald's speakers are ready. Then they must be deleted.
 */
import { pageUrl } from "../documentation.ts";
import { isMetalLbController, isMetalLbSpeaker, isTerminated } from "../kube/metallb-pods.ts";
import type { Pod } from "../kube/objects.ts";
import { shell } from "../shell-command.ts";
import { isReady, heraldPodsOf } from "../status/herald-pods.ts";
import type { Problem } from "./problem.ts";

/**
 * Returns a warning that says whether to keep or to delete MetalLB's speaker DaemonSet. Undefined
 * if none of its pods is left.
 *
 * @param pods all pods in Herald's namespace
 */
export function metalLbSpeakersProblem(
  pods: readonly Pod[],
  namespace: string,
): Problem | undefined {
  const theirs = pods
    .filter(isMetalLbSpeaker)
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  if (theirs[0] === undefined) return undefined;

  // The name of a pod is that of its DaemonSet with a suffix.
  const name = theirs[0].metadata.name.replace(/-[^-]+$/, "");
  const common = {
    severity: "warning",
    subject: { kind: "DaemonSet", namespace, name },
    reason: "MetalLBSpeakersRun",
    command: shell`kubectl get pods --namespace ${namespace} --output wide`,
  } as const;
  // On the way back to MetalLB, Herald's speakers are the ones to delete.
  if (pods.filter(isMetalLbController).some((pod) => !isTerminated(pod))) {
    return {
      ...common,
      message: "MetalLB's controller and speakers are both installed.",
      nextStep:
        `Keep the DaemonSet ${name} as long as MetalLB's controller runs. ` +
        `To switch in either direction, follow ${pageUrl("guides/migrate-from-metallb.md")}.`,
    };
  }
  const ours = heraldPodsOf(pods, "speaker").filter(isReady);
  const replaced = new Set(ours.map(({ spec }) => spec?.nodeName));
  const isNeeded = theirs.some((pod) => isReady(pod) && !replaced.has(pod.spec?.nodeName));
  if (isNeeded || ours.length === 0) {
    return {
      ...common,
      message: "MetalLB's speakers are still needed, because not all of Herald's are ready.",
      nextStep: `Keep the DaemonSet ${name} until Herald's speakers are ready.`,
    };
  }
  return {
    ...common,
    message:
      "Herald's speakers are ready, and MetalLB's still run. " +
      "MetalLB's can keep announcing a VIP after Herald has moved it.",
    nextStep:
      "If you are switching step by step, continue with " +
      `${pageUrl("guides/migrate-from-metallb.md#switch-step-by-step")}. ` +
      "Otherwise, delete MetalLB's DaemonSet to finish the switch.",
    command: shell`kubectl delete daemonset ${name} --namespace ${namespace}`,
  };
}
