/**
 * Which speakers run, and the flags that change which node may announce an address. Both follow
 * from the speakers' pods.
 */
import type { Pod } from "../../kube/objects.ts";
import type { EligibilityOptions } from "../../placement/eligibility.ts";

const COMPONENT_LABEL = "app.kubernetes.io/component";

export interface Speakers {
  /** Names of the nodes whose speaker is ready. */
  readonly ready: ReadonlySet<string>;
  /** Names of the nodes that have a speaker pod in any state. */
  readonly all: ReadonlySet<string>;
  readonly settings: Omit<EligibilityOptions, "node">;
  /** The speakers talk to each other. */
  readonly hasMembership: boolean;
  /**
   * The address of a Service always goes to the first candidate, also if another one leads it
   * already.
   */
  readonly movesToFirst: boolean;
}

/** Herald's pods of one kind. */
export function podsOf(pods: readonly Pod[], component: "speaker" | "controller"): readonly Pod[] {
  return pods.filter(({ metadata }) => metadata.labels?.[COMPONENT_LABEL] === component);
}

/** Whether the pod works. */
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
  const containers = speakers.flatMap(({ spec }) => spec?.containers ?? []);
  // Controllers have the same loadBalancerClass, and also run while Kubernetes allows no speakers.
  const args = [...speakers, ...podsOf(pods, "controller")]
    .flatMap(({ spec }) => spec?.containers ?? [])
    .flatMap((container) => container.args ?? []);
  const flag = (name: string): string | undefined =>
    args
      .map((argument) => new RegExp(`^--?${name}(?:=(.*))?$`, "s").exec(argument))
      .find((match) => match !== null)
      ?.slice(1)
      .map((value) => value ?? "true")[0];
  const nodesOf = (some: readonly Pod[]): ReadonlySet<string> =>
    new Set(some.flatMap(({ spec }) => spec?.nodeName ?? []));
  const lbClass = flag("lb-class") ?? "";
  const hasMembership =
    flag("ml-bindaddr") !== undefined ||
    containers.every(
      ({ name, env }) =>
        name !== "speaker" ||
        env === undefined ||
        env.some((each) => each.name === "METALLB_ML_BIND_ADDR"),
    );
  return {
    ready: nodesOf(speakers.filter(isReady)),
    all: nodesOf(speakers),
    hasMembership,
    movesToFirst: flag("failback") === "rank" || !hasMembership,
    settings: {
      loadBalancerClass: lbClass === "" ? undefined : lbClass,
      ignoreExcludeLb: /^(1|t|true)$/i.test(flag("ignore-exclude-lb") ?? ""),
    },
  };
}
