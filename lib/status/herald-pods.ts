/**
 * Which speakers run, and the flags that change which node may announce an address. Both follow
 * from the speakers' pods.
 */
import { isMetalLb } from "../kube/metallb-pods.ts";
import type { Pod } from "../kube/objects.ts";
import { nonEmpty } from "../non-empty.ts";
import type { EligibilityOptions } from "../placement/eligibility.ts";

const COMPONENT_LABEL = "app.kubernetes.io/component";

export interface Speakers {
  /** Names of the nodes whose speaker is ready. */
  readonly ready: ReadonlySet<string>;
  /** Names of the nodes that have a speaker pod in any state. */
  readonly all: ReadonlySet<string>;
  readonly settings: Omit<EligibilityOptions, "node">;
  /** `rank`: a VIP always goes to its highest-ranked node, even if it has a leader. */
  readonly failback: "sticky" | "rank";
  /** Leaders answer ping for their VIPs. */
  readonly answerPing: boolean;
}

/** Herald's pods of one kind. MetalLB's pods have the same label, and are left out. */
export function podsOf(pods: readonly Pod[], component: "speaker" | "controller"): readonly Pod[] {
  return pods.filter(
    (pod) => pod.metadata.labels?.[COMPONENT_LABEL] === component && !isMetalLb(pod),
  );
}

/** A command that lists Herald's pods of one kind. */
export function listPods(namespace: string, component: "speaker" | "controller"): string {
  return `kubectl get pods --namespace ${namespace} --selector ${COMPONENT_LABEL}=${component}`;
}

/** Whether the pod is running and ready, and isn't terminating. */
export function isReady({ metadata, status }: Pod): boolean {
  return (
    metadata.deletionTimestamp === undefined &&
    status?.phase === "Running" &&
    (status.conditions ?? []).every(
      ({ type, status: value }) => type !== "Ready" || value === "True",
    )
  );
}

export function speakersOf(pods: readonly Pod[]): Speakers {
  const speakers = podsOf(pods, "speaker");
  // The controllers' flags are read too. They have the same loadBalancerClass, and are the only
  // source if Kubernetes rejects the speakers' pods.
  const args = [...speakers, ...podsOf(pods, "controller")]
    .flatMap(({ spec }) => spec?.containers ?? [])
    .flatMap((container) => container.args ?? []);
  const flag = (name: string): string | undefined => flagValue(args, name);
  const isOn = (name: string): boolean => /^(1|t|true)$/i.test(flag(name) ?? "");
  const nodesOf = (some: readonly Pod[]): ReadonlySet<string> =>
    new Set(some.flatMap(({ spec }) => spec?.nodeName ?? []));
  return {
    ready: nodesOf(speakers.filter(isReady)),
    all: nodesOf(speakers),
    failback: flag("failback") === "rank" ? "rank" : "sticky",
    answerPing: isOn("answer-ping"),
    settings: {
      loadBalancerClass: nonEmpty(flag("lb-class")),
      ignoreExcludeLb: isOn("ignore-exclude-lb"),
      connectionDraining: isOn("connection-draining"),
    },
  };
}

/** The value of a Go-style flag: "true" if it has none, undefined if the flag is absent. */
export function flagValue(args: readonly string[], name: string): string | undefined {
  const pattern = new RegExp(`^--?${name}(?:=(.*))?$`, "s");
  for (const argument of args) {
    const match = pattern.exec(argument);
    if (match !== null) return match[1] ?? "true";
  }
  return undefined;
}
