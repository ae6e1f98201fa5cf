/**
 * Checks for problems outside Herald's namespace. The controller and the speakers can't read these
 * objects, so only `kubectl herald` finds such problems.
 */

import type { Environment } from "../../../lib/diagnosis/cluster/environment.ts";
import {
  SNAPSHOT_SOURCES,
  type Snapshot,
  type SnapshotLists,
} from "../../../lib/diagnosis/cluster/snapshot.ts";
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { pageUrl } from "../../../lib/documentation.ts";
import { type KubeObject, namespacedNameOf } from "../../../lib/kube/objects.ts";
import { shell } from "../../../lib/shell-command.ts";
import { fieldsOf } from "../../../lib/status/parse-statuses.ts";
import { SLOW_RECOVERY } from "../../../lib/status/slow-recovery.ts";
import type { PoolReport } from "../reports/pool-report.ts";
import { foreignWebhooks } from "./webhook-problems.ts";

/**
 * Reports what is wrong in the rest of the cluster, such as a MetalLB controller that still runs,
 * kube-proxy without strict ARP, or a pool in the wrong namespace.
 */
export function environmentProblems(
  environment: Environment,
  snapshot: Snapshot,
  pools: readonly PoolReport[],
): Problem[] {
  const { namespace } = snapshot;
  const { misplaced, kubeProxy = "", metalLb, lacksSpeakerStatusCrd } = environment;
  const hasLayer2 = pools.some(({ l2Advertisements }) => l2Advertisements.length > 0);
  const usesIpvs = /^mode: *"?ipvs"?\s*$/m.test(kubeProxy);
  const hasStrictArp = /^ +strictARP: *true\s*$/m.test(kubeProxy);
  const lacksStrictArp = hasLayer2 && usesIpvs && !hasStrictArp;
  return [
    ...(metalLb === undefined ? [] : [metalLbRuns(metalLb)]),
    ...(environment.isLeaseAbandoned === true ? [withoutActiveController(namespace)] : []),
    ...environment.webhookConfigurations.flatMap(foreignWebhooks),
    ...(lacksStrictArp ? [WITHOUT_STRICT_ARP] : []),
    ...(lacksSpeakerStatusCrd ? [WITHOUT_SPEAKER_STATUS] : []),
    ...missingPodPolicy(environment, namespace),
    ...misplaced.map(({ kind, object }) => wrongNamespace(kind, object, snapshot)),
  ];
}

function withoutActiveController(namespace: string): Problem {
  return {
    severity: "error",
    subject: { kind: "Namespace", name: namespace },
    reason: "NoController",
    message: "A controller is Ready, but none renews its Lease, so new Services get no address.",
    nextStep:
      "Check that the controller pods can reach the API server, and read their logs. " +
      `See ${pageUrl("troubleshooting.md#herald-cant-reach-the-api-server")}.`,
  };
}

const WITHOUT_STRICT_ARP: Problem = {
  severity: "warning",
  subject: { kind: "ConfigMap", namespace: "kube-system", name: "kube-proxy" },
  reason: "KubeProxyWithoutStrictArp",
  message:
    "kube-proxy is configured for IPVS mode without strict ARP. " +
    "Every node then answers ARP requests for every Service address, instead of only the leader.",
  nextStep: "Turn on strict ARP. This command also restarts kube-proxy.",
  command: shell`kubectl get configmap kube-proxy --namespace kube-system --output yaml
    | sed 's/strictARP: false/strictARP: true/' | kubectl replace --filename -
    && kubectl rollout restart daemonset kube-proxy --namespace kube-system`,
};

const WITHOUT_SPEAKER_STATUS: Problem = {
  severity: "warning",
  subject: { kind: "CustomResourceDefinition", name: "speakerstatuses.metallb.io" },
  reason: "CRDMissing",
  message:
    "The CRD of SpeakerStatus isn't installed, so speakers can't report nodes that are down, " +
    "or IP address conflicts. VIPs still fail over, but the pods of a node that is down stay " +
    "in their Services for about 50 seconds.",
  nextStep:
    "Set the Helm value crds.enabled to true. " +
    "If you manage CRDs yourself, replace all of them, as in " +
    `${pageUrl("guides/migrate-from-metallb.md")}.`,
};

/**
 * Warns if the ValidatingAdmissionPolicy of the chart's templates/controller/pod-policy.yaml is
 * missing or isn't enforced. The controller then doesn't mark the pods of a failed node as not
 * ready. Only a part of the policy's name is compared, because tools such as kustomize extend it.
 */
function missingPodPolicy({ admission }: Environment, namespace: string): Problem[] {
  if (admission === undefined) return [];
  const names = admission.policies
    .map(({ metadata }) => metadata.name)
    .filter((name) => name.includes("-pod-status"));
  const isBound = admission.bindings
    .map(({ spec }) => fieldsOf(spec))
    .some(
      ({ policyName, validationActions }) =>
        names.some((name) => name === policyName) && [validationActions].flat().includes("Deny"),
    );
  if (isBound) return [];
  const missing = names.length === 0 ? "is missing" : "has no binding that enforces it";
  return [
    {
      severity: "warning",
      subject: { kind: "Namespace", name: namespace },
      reason: "SlowRecovery",
      message:
        `${SLOW_RECOVERY} The controller marks no pods, ` +
        `because its ValidatingAdmissionPolicy ${missing}.`,
      nextStep: "Apply Herald's chart or manifests again.",
    },
  ];
}

function metalLbRuns(pod: NonNullable<Environment["metalLb"]>): Problem {
  const { namespace, name } = namespacedNameOf(pod);
  // The name of a pod is that of its Deployment with two suffixes.
  const deployment = name.replace(/(-[^-]+){2}$/, "");
  return {
    severity: "error",
    subject: { kind: "Pod", namespace, name },
    reason: "MetalLBRuns",
    message:
      "MetalLB's controller is still running. " +
      "Two controllers would overwrite each other's assignments, " +
      "so Herald's controller waits if it finds one at startup.",
    nextStep:
      "Unless you are going back to MetalLB, stop its controller. " +
      "Don't run 'helm uninstall metallb' and don't delete MetalLB's manifests, " +
      "because both also delete your address pools.",
    command: shell`kubectl scale deployment ${deployment} --replicas=0 --namespace ${namespace}`,
  };
}

function wrongNamespace(kind: string, { metadata }: KubeObject, snapshot: Snapshot): Problem {
  const { namespace: from, name } = namespacedNameOf(metadata);
  const to = snapshot.namespace;
  const type = `${kind.toLowerCase()}.metallb.io`;
  const common = {
    severity: "warning",
    subject: { kind, namespace: from, name },
    reason: "WrongNamespace",
    message:
      `Herald ignores ${kind} "${name}", because it's in the namespace ${from}. ` +
      `Herald reads only its own namespace, ${to}.`,
  } as const;
  if (objectsOfKind(kind, snapshot).some((own) => own.metadata.name === name)) {
    return {
      ...common,
      nextStep:
        `The namespace ${to} has one of the same name. Compare the two, and copy any settings ` +
        `that you need. Then delete the one in ${from}, ` +
        "unless it belongs to another load balancer.",
      command: shell`kubectl get ${type} --all-namespaces
        --field-selector ${`metadata.name=${name}`} --output yaml`,
    };
  }
  const move = `s/^  namespace: .*/  namespace: ${to}/; /^  resourceVersion: /d`;
  return {
    ...common,
    nextStep:
      "Check who created the resource, and what it contains. " +
      "Unless it belongs to another load balancer, move it with this command.",
    command: shell`kubectl get ${type} ${name} --namespace ${from} --output yaml | sed ${move}
      | kubectl create --filename - && kubectl delete ${type} ${name} --namespace ${from}`,
  };
}

function objectsOfKind(kind: string, snapshot: Snapshot): KubeObject[] {
  return Object.entries(SNAPSHOT_SOURCES)
    .filter(([, { type }]) => type.kind === kind)
    .flatMap<KubeObject>(([list]) => snapshot[list as keyof SnapshotLists]);
}
