/** Checks for controllers and speakers that don't run where they should. */

import { metalLbSpeakersProblem } from "../../../lib/diagnosis/metallb-speakers.ts";
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import {
  describeKeptRoutes,
  keptRouteTimes,
} from "../../../lib/diagnosis/reachability/kept-routes.ts";
import { shell, type ShellCommand } from "../../../lib/shell-command.ts";
import { controllerSettingsOf } from "../../../lib/status/controller-settings.ts";
import { isReady, listPodsCommand, heraldPodsOf } from "../../../lib/status/herald-pods.ts";
import { slowRecoveryCausesOf, SLOW_RECOVERY } from "../../../lib/status/slow-recovery.ts";
import { listOf } from "../../../lib/wording.ts";
import type { NodeReport } from "../reports/node-report.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { startupFaultOf, podProblems } from "./pod-problems.ts";

const POD_SECURITY_LABEL = "pod-security.kubernetes.io/enforce";

/**
 * Reports the problems of Herald's installation: pods that are missing or can't start, MetalLB's
 * speakers beside Herald's, and the warnings of the Helm chart.
 */
export function programProblems(view: ClusterView, nodes: readonly NodeReport[]): Problem[] {
  const overlap = metalLbSpeakersProblem(view.snapshot.pods, view.snapshot.namespace);
  return [
    ...(overlap === undefined ? [] : [overlap]),
    ...podProblems(view),
    ...controllerProblems(view),
    ...speakerProblems(view, nodes),
    ...chartProblems(view),
    ...slowRecoveryProblems(view),
  ];
}

/**
 * Returns a warning for each controller replica that would be unable to mark the pods of a failed
 * node as not ready. One such replica is already a risk, because the other replica can be on the
 * node that fails.
 */
function slowRecoveryProblems({
  snapshot: { namespace, pods, configurationStates },
}: ClusterView): Problem[] {
  const causes = slowRecoveryCausesOf(configurationStates);
  return pods.filter(isReady).flatMap(({ metadata: { name } }): Problem[] => {
    const cause = causes.get(name);
    if (cause === undefined) return [];
    return [
      {
        severity: "warning",
        subject: { kind: "Pod", namespace, name },
        reason: "SlowRecovery",
        message: `${SLOW_RECOVERY} ${cause.message}`,
        nextStep: cause.nextStep,
      },
    ];
  });
}

/**
 * Returns the Helm chart's warnings about its values as one problem. The chart passes them to the
 * controller, for users who never see the chart's NOTES.txt.
 */
function chartProblems({ snapshot: { namespace, configurationStates } }: ClusterView): Problem[] {
  const warnings = controllerSettingsOf(configurationStates)?.chartWarnings?.split("\n\n") ?? [];
  if (warnings.length === 0) return [];
  const sentences = warnings.map((warning) =>
    warning.replace(":\n  ", ": ").replaceAll("\n  ", ", ").replace(/\.?$/, "."),
  );
  return [
    {
      severity: "warning",
      subject: { kind: "Namespace", name: namespace },
      reason: "ChartValues",
      message: sentences.join(" "),
      nextStep: "Change the values of Herald's Helm chart.",
    },
  ];
}

function controllerProblems({ snapshot: { namespace, pods }, cluster }: ClusterView): Problem[] {
  const controllers = heraldPodsOf(pods, "controller");
  // `podProblems` reports the controllers that have a known fault.
  if (controllers.some((pod) => isReady(pod) || startupFaultOf(pod) !== undefined)) return [];
  return [withoutController(namespace, listPodsCommand(cluster.parts, "controller"))];
}

function speakerProblems(view: ClusterView, nodes: readonly NodeReport[]): Problem[] {
  const { namespace, pods } = view.snapshot;
  const speakers = heraldPodsOf(pods, "speaker");
  if (view.environment?.lacksSpeakers === true) return [withoutSpeakers(namespace)];
  const faulty = speakers.filter((pod) => startupFaultOf(pod) !== undefined);
  const explained = new Set(faulty.flatMap(({ spec }) => spec?.nodeName ?? []));
  // An unscheduled pod doesn't say which node it was meant for, so it explains any missing speaker.
  const isExplained = ({ name, speaker, down }: NodeReport): boolean =>
    down !== undefined ||
    explained.has(name) ||
    (speaker === "missing" && faulty.length > explained.size);
  const missing = nodes.filter((node) => node.speaker !== "ready" && !isExplained(node));
  // While any speaker works, a missing one is only a warning. If a Service fails because of it,
  // that Service gets an error of its own.
  const severity = speakers.some(isReady) ? "warning" : "error";
  if (missing.some(({ speaker }) => speaker === "missing") && arePodsForbidden(view)) {
    return [{ ...forbidden(namespace), severity }];
  }

  // The nodeSelector and the tolerations of the DaemonSet can exclude a node on purpose.
  const isLeftOut = ({ speaker }: NodeReport): boolean =>
    speaker === "missing" && speakers.length > 0;
  const broken = missing.filter((node) => node.ready && !isLeftOut(node));
  const leftOut = missing.filter((node) => node.ready && isLeftOut(node));
  const down = missing.filter((node) => !node.ready);
  const command = listPodsCommand(view.cluster.parts, "speaker");
  const keptTimes = keptRouteTimes(
    broken.map(({ name }) => name),
    view.cluster.parts,
  );
  const advice =
    speakers.length === 0
      ? adviceWithoutPods(namespace)
      : { nextStep: "Check the speaker pods, and read their logs.", command };
  return [
    ...aboutNodes(broken, (names, isOne) => ({
      severity,
      reason: "NoSpeaker",
      message:
        `${names} ${isOne ? "has" : "have"} no ready speaker, ` +
        `so ${isOne ? "it" : "they"} can't announce addresses.${describeKeptRoutes(keptTimes)}`,
      ...advice,
    })),
    ...aboutNodes(leftOut, (names, isOne) => ({
      severity: "warning",
      reason: "NoSpeaker",
      message:
        `${names} ${isOne ? "has" : "have"} no speaker, ` +
        `so ${isOne ? "it" : "they"} can't announce addresses. ` +
        "If such a node fails, its pods stay in their Services until Kubernetes notices.",
      nextStep:
        "If that isn't intended, check the nodeSelector and the tolerations " +
        "of the speaker DaemonSet.",
      command,
    })),
    // Only a warning: if these nodes have stopped forwarding, their addresses have failed over.
    ...aboutNodes(down, (names, isOne) => ({
      severity: "warning",
      reason: "NodeNotReady",
      message:
        `Kubernetes reports that ${names} ${isOne ? "isn't" : "aren't"} ready, ` +
        "and no speaker is ready there.",
      nextStep: `Check the ${isOne ? "node" : "nodes"}.`,
      command: isOne ? shell`kubectl describe node ${names}` : shell`kubectl get nodes`,
    })),
  ];
}

/**
 * Returns the advice for a cluster without any speaker pod. It mentions Pod Security admission,
 * because some clusters, such as Talos, enforce that even in namespaces without a label.
 */
function adviceWithoutPods(namespace: string): Pick<Problem, "nextStep" | "command"> {
  return {
    nextStep:
      "Unless you have set the Helm value speaker.enabled to false, " +
      "check the events of the speaker DaemonSet. If Pod Security admission rejects its pods, " +
      `add the label ${POD_SECURITY_LABEL}=privileged to the namespace ${namespace}.`,
    command: shell`kubectl describe daemonsets --namespace ${namespace}`,
  };
}

/** Returns one problem that names all of the nodes, or no problem if the list is empty. */
function aboutNodes(
  nodes: readonly NodeReport[],
  explain: (names: string, isOne: boolean) => Omit<Problem, "subject">,
): Problem[] {
  if (nodes.length === 0) return [];
  const names = listOf(nodes.map(({ name }) => name));
  const isOne = nodes.length === 1;
  const subject = { kind: isOne ? "Node" : "Nodes", name: names };
  return [{ ...explain(names, isOne), subject }];
}

/** Only a warning, because another program, such as Calico, can announce the addresses. */
function withoutSpeakers(namespace: string): Problem {
  return {
    severity: "warning",
    subject: { kind: "Namespace", name: namespace },
    reason: "NoSpeaker",
    message: "No speakers are installed, so Herald assigns addresses, but doesn't announce them.",
    nextStep: "Unless another program announces them, set the Helm value speaker.enabled to true.",
  };
}

function withoutController(namespace: string, command: ShellCommand): Problem {
  return {
    severity: "error",
    subject: { kind: "Namespace", name: namespace },
    reason: "NoController",
    message: "No controller is ready, so new Services get no address.",
    nextStep: "Check the controller pods.",
    command,
  };
}

/** Whether the label of Herald's namespace makes Pod Security admission reject the speakers. */
function arePodsForbidden({ snapshot: { namespaces } }: ClusterView): boolean {
  const level = namespaces[0]?.metadata.labels?.[POD_SECURITY_LABEL];
  return level === "baseline" || level === "restricted";
}

function forbidden(namespace: string): Omit<Problem, "severity"> {
  return {
    subject: { kind: "Namespace", name: namespace },
    reason: "SpeakersForbidden",
    message:
      `Pod Security admission rejects the speaker pods in the namespace ${namespace}, ` +
      "because they use the host network.",
    nextStep: "Allow them with this command. They start within a few minutes.",
    command: shell`kubectl label namespace ${namespace}
      ${POD_SECURITY_LABEL}=privileged --overwrite`,
  };
}
