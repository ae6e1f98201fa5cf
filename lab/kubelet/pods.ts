import { componentOf as heraldComponentOf } from "../../lib/kube/herald-pod.ts";
import type { Resources } from "../cluster/cgroups.ts";
import { ipsOf, type Host } from "../cluster/hosts.ts";
import type { ApiObject } from "./api.ts";

/** The fields of a Pod that the lab uses. */
export interface Pod extends ApiObject {
  readonly spec: {
    readonly nodeName?: string;
    readonly serviceAccountName?: string;
    readonly hostNetwork?: boolean;
    readonly nodeSelector?: Readonly<Record<string, string>>;
    readonly affinity?: {
      readonly nodeAffinity?: {
        readonly requiredDuringSchedulingIgnoredDuringExecution?: {
          readonly nodeSelectorTerms: readonly {
            readonly matchFields?: readonly {
              readonly key: string;
              readonly values?: readonly string[];
            }[];
          }[];
        };
      };
    };
    readonly containers: readonly PodContainer[];
    readonly volumes?: readonly {
      readonly name: string;
      readonly secret?: { readonly secretName: string; readonly optional?: boolean };
    }[];
    readonly terminationGracePeriodSeconds?: number;
  };
  readonly status?: {
    readonly phase?: string;
    readonly podIP?: string;
    readonly podIPs?: readonly { readonly ip: string }[];
    readonly startTime?: string;
    readonly conditions?: readonly {
      readonly type: string;
      readonly status: string;
      readonly reason?: string;
      readonly lastTransitionTime?: string;
    }[];
    readonly containerStatuses?: readonly { readonly restartCount: number }[];
  };
}

/** The fields of a container that the lab uses. */
export interface PodContainer {
  readonly name: string;
  readonly image?: string;
  readonly args?: readonly string[];
  readonly env?: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly fieldRef?: { readonly fieldPath: string } };
  }[];
  readonly resources?: Resources;
  readonly ports?: readonly { readonly containerPort: number; readonly protocol?: string }[];
  /** How long the container continues to run after its pod was deleted. */
  readonly lifecycle?: { readonly preStop?: { readonly sleep?: { readonly seconds: number } } };
  readonly readinessProbe?: { readonly httpGet?: { readonly port: number; readonly path: string } };
  readonly volumeMounts?: readonly { readonly name: string; readonly mountPath: string }[];
}

/**
 * Changes to how a pod's program runs on one node, so that a test can treat one speaker
 * differently.
 */
export interface ProgramOverride {
  /** Runs in place of Node.js and the program, as the `command` of a container does. */
  readonly command?: readonly string[];
  /** Arguments that are appended to the container's. */
  readonly args?: readonly string[];
  /** Environment variables that override the container's. */
  readonly env?: Readonly<Record<string, string>>;
  /** How long the node pulls the image before the program's first start. */
  readonly pullMs?: number;
  /** Time between two readiness probes while the program is ready. The default is 3 s. */
  readonly probeIntervalMs?: number;
  /** Replaces the content of these files in the pod's Secret volumes, by key. */
  readonly secret?: Readonly<Record<string, string>>;
}

/** The fields of a Node that the lab uses. */
export interface Node extends ApiObject {
  readonly spec?: {
    readonly unschedulable?: boolean;
    readonly taints?: readonly { readonly key: string; readonly effect: string }[];
  };
  readonly status?: {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

/** Annotation of a pod. With "false", the pod isn't Ready, but continues to answer. */
export const READY_ANNOTATION = "lab.herald/ready";
/**
 * Annotation of a pod that simulates a slow kubelet: while it's set, the pod's status isn't
 * updated.
 */
export const LATE_ANNOTATION = "lab.herald/late";
/** Annotation of a pod: path of a JavaScript program that runs as this pod, on its node. */
export const PROGRAM_ANNOTATION = "lab.herald/program";
/** Annotation of a pod: JSON, a `ProgramOverride` by node name. */
export const OVERRIDES_ANNOTATION = "lab.herald/overrides";
/** The label with a Node's name. */
export const HOSTNAME_LABEL = "kubernetes.io/hostname";
/** The Kubernetes namespace in which Herald runs. */
export const HERALD_NAMESPACE = "metallb-system";

/** The ports of a pod whose containers declare none, as many manifests don't. */
const DEFAULT_PORTS = [{ containerPort: 80 }, { containerPort: 8080 }] as const;

/** Which of Herald's programs this pod runs. Undefined if the pod isn't one of Herald's. */
export function componentOf(pod: Pod): "controller" | "speaker" | undefined {
  return pod.metadata.namespace === HERALD_NAMESPACE ? heraldComponentOf(pod) : undefined;
}

/** The program that this pod runs. Undefined for a pod that the backend server simulates. */
export function programOf(pod: Pod, heraldFolder: string): string | undefined {
  const component = componentOf(pod);
  return (
    pod.metadata.annotations?.[PROGRAM_ANNOTATION] ??
    (component && `${heraldFolder}/${component}.mjs`)
  );
}

/** The changes for this pod's program on a node, from the annotation `OVERRIDES_ANNOTATION`. */
export function overrideOf(pod: Pod, node: string): ProgramOverride {
  const overrides = JSON.parse(
    pod.metadata.annotations?.[OVERRIDES_ANNOTATION] ?? "{}",
  ) as Readonly<Record<string, ProgramOverride>>;
  return overrides[node] ?? {};
}

/** Every port of the pod's containers, SCTP left out. */
export function portsOf(pod: Pod): { port: number; protocol: "TCP" | "UDP" }[] {
  const named = pod.spec.containers.flatMap((container) => container.ports ?? []);
  return (named.length > 0 ? named : DEFAULT_PORTS).flatMap(
    (port: { containerPort: number; protocol?: string }) => {
      const protocol = port.protocol ?? "TCP";
      return protocol === "TCP" || protocol === "UDP"
        ? [{ port: port.containerPort, protocol }]
        : [];
    },
  );
}

/** Whether a Pod or a Node has a condition of this type with the status True. */
export function isConditionTrue(object: Pod | Node, type: string): boolean {
  return (
    object.status?.conditions?.some(
      (condition) => condition.type === type && condition.status === "True",
    ) ?? false
  );
}

/**
 * The node to which a pod is pinned, by a DaemonSet's node affinity or by a nodeSelector for the
 * hostname. Undefined if the pod isn't pinned.
 */
export function requestedNode(pod: Pod): string | undefined {
  const terms =
    pod.spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution
      ?.nodeSelectorTerms ?? [];
  const field = terms
    .flatMap((term) => term.matchFields ?? [])
    .find((match) => match.key === "metadata.name");
  return field?.values?.[0] ?? pod.spec.nodeSelector?.[HOSTNAME_LABEL];
}

/**
 * Schedules a pod. It gets the node to which it's pinned, or else a Ready node that matches its
 * nodeSelector: the one with the fewest pods of the same owner, then the fewest pods, then the
 * first name. Undefined if no node is suitable.
 */
export function chooseNode(
  pod: Pod,
  nodes: readonly Node[],
  placed: readonly { readonly node: string; readonly pod: Pod }[],
): string | undefined {
  const requested = requestedNode(pod);
  if (requested !== undefined) {
    return nodes.find((node) => node.metadata.name === requested)?.metadata.name;
  }
  const selector = Object.entries(pod.spec.nodeSelector ?? {});
  const feasible = nodes.filter((node) => {
    const repelled =
      node.spec?.unschedulable === true ||
      (node.spec?.taints ?? []).some((taint) => taint.effect !== "PreferNoSchedule");
    return (
      !repelled &&
      isConditionTrue(node, "Ready") &&
      selector.every(([key, value]) => node.metadata.labels?.[key] === value)
    );
  });
  const owner = ownerOf(pod);
  const counted = feasible.map((node) => {
    const here = placed
      .filter((other) => other.node === node.metadata.name)
      .map((other) => other.pod);
    return {
      name: node.metadata.name,
      siblings: here.filter((other) => owner !== undefined && ownerOf(other) === owner).length,
      pods: here.filter((other) => other.metadata.ownerReferences?.[0]?.kind !== "DaemonSet")
        .length,
    };
  });
  counted.sort((a, b) => a.siblings - b.siblings || a.pods - b.pods || (a.name < b.name ? -1 : 1));
  return counted[0]?.name;
}

/** The parts of a running pod's state that its kubelet reports in the pod's status. */
export interface PodState {
  readonly ips: readonly string[];
  readonly ready: boolean;
  readonly restarts: number;
}

/**
 * Whether the pod's status already shows this state. It compares the condition `ContainersReady`,
 * because other programs than the kubelet can change `Ready`.
 */
export function statusMatches(pod: Pod, view: PodState): boolean {
  return (
    pod.status?.phase === "Running" &&
    isConditionTrue(pod, "ContainersReady") === view.ready &&
    (pod.status.podIPs ?? []).map((entry) => entry.ip).join() === view.ips.join() &&
    (pod.status.containerStatuses?.[0]?.restartCount ?? -1) === view.restarts
  );
}

/** The patch that a kubelet would send for a running pod. */
export function runningStatus(pod: Pod, host: Host, view: PodState, now: string): unknown {
  const startTime = pod.status?.startTime ?? now;
  const condition = (type: string, status: boolean): unknown => {
    const before = pod.status?.conditions?.find((other) => other.type === type);
    const text = status ? "True" : "False";
    return {
      type,
      status: text,
      reason: null,
      message: null,
      lastTransitionTime: before?.status === text ? (before.lastTransitionTime ?? now) : now,
    };
  };
  return {
    status: {
      phase: "Running",
      startTime,
      hostIP: ipsOf(host)[0],
      hostIPs: ipsOf(host).map((ip) => ({ ip })),
      podIP: view.ips[0],
      // A pod with a new sandbox has other addresses, which the patch would add to the old ones.
      podIPs: [...view.ips.map((ip) => ({ ip })), { $patch: "replace" }],
      conditions: [
        condition("Initialized", true),
        condition("ContainersReady", view.ready),
        condition("Ready", view.ready),
        condition("PodScheduled", true),
      ],
      containerStatuses: pod.spec.containers.map((container) => ({
        name: container.name,
        image: container.image ?? "",
        imageID: container.image ?? "",
        ready: view.ready,
        started: true,
        restartCount: view.restarts,
        state: { running: { startedAt: startTime } },
      })),
    },
  };
}

function ownerOf(pod: Pod): string | undefined {
  return pod.metadata.ownerReferences?.[0]?.uid;
}
