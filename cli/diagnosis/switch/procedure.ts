/** Chooses the procedure that fits a cluster, and names the steps that its installation adds. */

import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { pageUrl } from "../../../lib/documentation.ts";
import { isMetalLbSpeaker } from "../../../lib/kube/metallb-pods.ts";
import type { KubeObject } from "../../../lib/kube/objects.ts";
import type { Effect } from "../change/effect.ts";
import type { Installation } from "./installation.ts";
import type { Surroundings } from "./surroundings.ts";

const RELEASE_ANNOTATION = "meta.helm.sh/release-name";
const GUIDE = "guides/migrate-from-metallb.md";

/** The guide's section for each procedure. */
const SECTIONS: Readonly<Record<Procedure["name"], string>> = {
  Helm: "switch-in-place",
  Flux: "switch-in-place",
  k3s: "switch-in-place",
  ArgoCD: "switch-with-argo-cd",
  StepByStep: "switch-step-by-step",
};

/** How to switch this cluster. */
export interface Procedure {
  readonly name: "Helm" | "Flux" | "k3s" | "ArgoCD" | "StepByStep";
  /** Why it's this one, as a sentence without its period. */
  readonly because: string;
  readonly url: string;
}

/** The cluster before a switch. */
export interface SwitchInput {
  readonly snapshot: Snapshot;
  readonly metalLb: Installation;
  readonly surroundings: Surroundings;
}

/** The procedure of the guide for this cluster. */
export function procedureFor(input: SwitchInput): Procedure {
  const { snapshot, metalLb, surroundings } = input;
  if (snapshot.bgpPeers.length > 0) return procedure("StepByStep", "You use BGP");
  if (metalLb.release === undefined) {
    return procedure("StepByStep", "MetalLB comes from plain manifests");
  }
  const speakers = speakersOf(input)?.metadata;
  if (speakers?.labels?.["helm.toolkit.fluxcd.io/name"] !== undefined) {
    return procedure("Flux", "Flux installs MetalLB");
  }
  if (surroundings.helmCharts.some(({ metadata }) => metadata.name === metalLb.release)) {
    return procedure("k3s", "k3s installs MetalLB");
  }
  if (speakers !== undefined && speakers.annotations?.[RELEASE_ANNOTATION] === undefined) {
    return procedure("ArgoCD", "A tool such as Argo CD applies MetalLB's chart");
  }
  return procedure("Helm", `MetalLB is the Helm release "${metalLb.release}"`);
}

/** The DaemonSet of MetalLB's speakers. Undefined if it wasn't read. */
export function speakersOf({ snapshot, surroundings }: SwitchInput): KubeObject | undefined {
  const owners = snapshot.pods
    .filter(isMetalLbSpeaker)
    .flatMap(({ metadata }) => metadata.ownerReferences ?? []);
  return surroundings.daemonSets.find(
    ({ metadata }) =>
      owners.some(({ name }) => name === metadata.name) || isMetalLbSpeaker({ metadata }),
  );
}

/** The warnings about what the procedure needs in addition for this installation. */
export function procedureSteps(input: SwitchInput, { name }: Procedure): Effect[] {
  if (name === "StepByStep") return valuesOfFlags(input);
  const [definition] = input.surroundings.definitions;
  // Argo CD doesn't mark the CRDs that it applies.
  if (definition === undefined || name === "ArgoCD") return [];
  if (definition.metadata.annotations?.[RELEASE_ANNOTATION] === input.metalLb.release) return [];
  return [
    {
      severity: "warning",
      subject: { kind: "CustomResourceDefinition", name: definition.metadata.name },
      reason: "CRDsNotInRelease",
      message:
        "MetalLB's release doesn't contain its CRDs, as with crds.enabled: false. " +
        "They would stay, and lack kinds and fields that Herald needs.",
      nextStep:
        "Just before you change the chart, replace them: " +
        pageUrl(`${GUIDE}#replace-the-crds-yourself`),
    },
  ];
}

/** A warning if the release or its speakers have other names than the guide's commands assume. */
export function releaseNameEffects({ snapshot, metalLb: { release } }: SwitchInput): Effect[] {
  if (release === undefined) return [];
  const owner = snapshot.pods
    .filter(isMetalLbSpeaker)
    .flatMap(({ metadata }) => metadata.ownerReferences ?? [])
    .find(({ kind }) => kind === "DaemonSet");
  const prefix = release.includes("metallb") ? release : `${release}-metallb`;
  const speakers = owner?.name ?? `${prefix}-speaker`;
  if (release === "metallb" && speakers === "metallb-speaker") return [];
  const theirs = speakers.replace(/-speaker$/, "");
  // Both charts begin their names with the value fullnameOverride, or else with the release.
  const base = theirs === prefix ? release : theirs;
  const ours = base.includes("herald") ? base : `${base}-herald`;
  return [
    {
      severity: "warning",
      subject: installationSubject(snapshot),
      reason: "ReleaseName",
      message:
        `MetalLB's release is named ${release}, and its DaemonSet ${speakers}. ` +
        "The guide's commands assume metallb and metallb-speaker.",
      nextStep:
        `In the commands, write ${release} for the release, ${speakers} for metallb-speaker, ` +
        `${theirs}-controller for metallb-controller, and usually ${ours} for metallb-herald. ` +
        "Don't rename the release.",
    },
  ];
}

/** The subject of an effect that concerns MetalLB as a whole. */
export function installationSubject({ namespace }: Snapshot): Effect["subject"] {
  return { kind: "Namespace", name: namespace };
}

/** Manifests have no values that Herald's release could take over. */
function valuesOfFlags({ snapshot, metalLb: { release, settings } }: SwitchInput): Effect[] {
  if (release !== undefined) return [];
  const { loadBalancerClass, ignoreExcludeLb } = settings;
  const step = (flag: string, value: string): Effect => ({
    severity: "warning",
    subject: installationSubject(snapshot),
    reason: "NeedsHelmValue",
    message: `MetalLB runs with ${flag}, and this result assumes that Herald does too.`,
    nextStep: `Write '${value}' into metallb-values.yaml before step 3.`,
  });
  return [
    loadBalancerClass === undefined
      ? []
      : step("--lb-class", `loadBalancerClass: ${loadBalancerClass}`),
    ignoreExcludeLb ? step("--ignore-exclude-lb", "speaker: {ignoreExcludeLB: true}") : [],
  ].flat();
}

function procedure(name: Procedure["name"], because: string): Procedure {
  return { name, because, url: pageUrl(`${GUIDE}#${SECTIONS[name]}`) };
}
