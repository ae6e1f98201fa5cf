/** Which of Herald's pods run, and the settings that they report. */
import { compareText } from "../compare-text.ts";
import { type Component, COMPONENT_LABEL, componentOf, NAME_LABEL } from "../kube/herald-pod.ts";
import type { CustomResource, Pod } from "../kube/objects.ts";
import type { EligibilityOptions } from "../placement/eligibility.ts";
import { type SpeakerSettings, speakerStatusOf } from "./speaker-status.ts";

export interface Speakers {
  /** Names of the nodes whose speaker is ready. */
  readonly ready: ReadonlySet<string>;
  /** Names of the nodes that have a speaker pod in any state. */
  readonly all: ReadonlySet<string>;
  /** The name label of Herald's pods, which the chart's value `nameOverride` can change. */
  readonly appName: string;
  readonly settings: Omit<EligibilityOptions, "node">;
  readonly failback: SpeakerSettings["failback"];
  /** Leaders answer ping for their VIPs. */
  readonly answerPing: boolean;
}

/** Herald's pods of one kind, or else of both. */
export function podsOf(pods: readonly Pod[], component?: Component): readonly Pod[] {
  return pods.filter((pod) => {
    const actual = componentOf(pod);
    return actual !== undefined && actual === (component ?? actual);
  });
}

/** A command that lists Herald's pods of one kind. */
export function listPods(
  { namespace, speakers }: { readonly namespace: string; readonly speakers: Speakers },
  component: Component,
): string {
  const selector = `${NAME_LABEL}=${speakers.appName},${COMPONENT_LABEL}=${component}`;
  return `kubectl get pods --namespace ${namespace} --selector ${selector}`;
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

/** Names of the nodes whose speaker is ready. */
export function readySpeakersOf(pods: readonly Pod[]): ReadonlySet<string> {
  return nodesOf(podsOf(pods, "speaker").filter(isReady));
}

/**
 * The speakers, with the settings from their SpeakerStatuses. During an upgrade, the settings can
 * differ, and those of one ready speaker count.
 *
 * @param classOfController stands in for the speakers' loadBalancerClass until one reports its own
 */
export function speakersOf(
  pods: readonly Pod[],
  statuses: readonly CustomResource[],
  classOfController: string | undefined,
): Speakers {
  const ready = readySpeakersOf(pods);
  const rankOf = ({ metadata }: CustomResource): number => (ready.has(metadata.name) ? 0 : 1);
  const [reported] = statuses
    .toSorted((a, b) => rankOf(a) - rankOf(b) || compareText(a.metadata.name, b.metadata.name))
    .flatMap((status) => speakerStatusOf(status).settings ?? []);

  return {
    ready,
    all: nodesOf(podsOf(pods, "speaker")),
    appName: podsOf(pods)[0]?.metadata.labels?.[NAME_LABEL] ?? "herald",
    failback: reported?.failback ?? "sticky",
    answerPing: reported?.answerPing ?? false,
    settings: {
      loadBalancerClass: reported === undefined ? classOfController : reported.loadBalancerClass,
      // While no speaker runs, nothing shows that the label would keep one from announcing.
      ignoreExcludeLb: reported?.ignoreExcludeLb ?? ready.size === 0,
      connectionDraining: reported?.connectionDraining ?? false,
    },
  };
}

function nodesOf(pods: readonly Pod[]): ReadonlySet<string> {
  return new Set(pods.flatMap(({ spec }) => spec?.nodeName ?? []));
}
