/** Herald's own programs that don't run where they should. */
import type { ClusterView } from "../cluster/cluster-view.ts";
import { isReady, podsOf } from "../cluster/speaker-settings.ts";
import type { Problem } from "../problem.ts";
import type { NodeReport } from "../reports/node-report.ts";
import { listOf } from "../wording.ts";
import { faultOf, podProblems } from "./pod-problems.ts";

export function programProblems(view: ClusterView, nodes: readonly NodeReport[]): Problem[] {
  const { namespace, pods } = view.snapshot;
  const list = (component: string): string =>
    `kubectl get pods --namespace ${namespace} --selector app.kubernetes.io/component=${component} --output wide`;
  const [speakers, controllers] = [podsOf(pods, "speaker"), podsOf(pods, "controller")];
  const faulty = speakers.filter((pod) => faultOf(pod) !== undefined);
  const explained = new Set(faulty.flatMap(({ spec }) => spec?.nodeName ?? []));
  // A pod without a node doesn't say which node it was meant for.
  const isExplained = ({ name, speaker }: NodeReport): boolean =>
    explained.has(name) || (speaker === "missing" && faulty.length > explained.size);
  const missing = nodes.filter((node) => node.speaker !== "ready" && !isExplained(node));
  // A DaemonSet has a pod for each node that its nodeSelector and its tolerations allow, and the
  // user can choose both.
  const isLeftOut = (speaker: NodeReport["speaker"]): boolean =>
    speaker === "missing" && speakers.length > 0;
  const isForbidden =
    missing.some(({ speaker }) => speaker === "missing") && arePodsForbidden(view);
  return [
    ...podProblems(view),
    ...(controllers.some(isReady) || controllers.some((pod) => faultOf(pod) !== undefined)
      ? []
      : [withoutController(namespace, list("controller"))]),
    ...(isForbidden
      ? [forbidden(namespace)]
      : [
          ...aboutNodes(
            missing.filter(({ ready, speaker }) => ready && !isLeftOut(speaker)),
            (names, isOne) => ({
              severity: "error",
              reason: "NoSpeaker",
              message: `${names} ${isOne ? "has" : "have"} no ready speaker, so ${isOne ? "it" : "they"} can't announce addresses.`,
              nextStep: "Check the speaker pods.",
              command: list("speaker"),
            }),
          ),
          ...aboutNodes(
            missing.filter(({ ready, speaker }) => ready && isLeftOut(speaker)),
            (names, isOne) => ({
              severity: "warning",
              reason: "NoSpeaker",
              message: `${names} ${isOne ? "has" : "have"} no speaker, so ${isOne ? "it" : "they"} can't announce addresses.`,
              nextStep:
                "If that isn't intended, check the nodeSelector and the tolerations of the speaker DaemonSet.",
              command: list("speaker"),
            }),
          ),
          // Kubernetes starts no pod on a node that is down, and Herald has moved its addresses.
          ...aboutNodes(
            missing.filter(({ ready }) => !ready),
            (names, isOne, first) => ({
              severity: "warning",
              reason: "NodeNotReady",
              message: `Kubernetes reports that ${names} ${isOne ? "isn't" : "aren't"} ready, and no speaker is ready there.`,
              nextStep: `Check the ${isOne ? "node" : "nodes"}.`,
              command: isOne ? `kubectl describe node ${first}` : "kubectl get nodes",
            }),
          ),
        ]),
  ];
}

/** One finding for all of the nodes. */
function aboutNodes(
  nodes: readonly NodeReport[],
  explain: (names: string, isOne: boolean, first: string) => Omit<Problem, "subject">,
): Problem[] {
  const [first] = nodes;
  const names = listOf(nodes.map(({ name }) => name));
  return first === undefined
    ? []
    : [
        {
          ...explain(names, nodes.length === 1, first.name),
          subject: { kind: nodes.length === 1 ? "Node" : "Nodes", name: names },
        },
      ];
}

function withoutController(namespace: string, command: string): Problem {
  return {
    severity: "error",
    subject: { kind: "Namespace", name: namespace },
    reason: "NoController",
    message:
      "No controller is ready, so new Services get no address. Existing addresses keep working.",
    nextStep: "Check the controller pods.",
    command,
  };
}

/** Pod Security rejects the pods of the DaemonSet, and has accepted none since. */
function arePodsForbidden({ snapshot: { namespace }, events }: ClusterView): boolean {
  return [...events.values()].some((ofObject) => {
    const latest = ofObject.findLast(
      ({ reason }) => reason === "FailedCreate" || reason === "SuccessfulCreate",
    );
    return (
      latest?.involvedObject.kind === "DaemonSet" &&
      latest.involvedObject.namespace === namespace &&
      (latest.message ?? "").includes("PodSecurity")
    );
  });
}

function forbidden(namespace: string): Problem {
  return {
    severity: "error",
    subject: { kind: "Namespace", name: namespace },
    reason: "SpeakersForbidden",
    message: `Pod Security admission rejects the speaker pods in the namespace ${namespace}, because they use the host network.`,
    nextStep: "Allow them with this command. They start within a few minutes.",
    command: `kubectl label namespace ${namespace} pod-security.kubernetes.io/enforce=privileged --overwrite`,
  };
}
