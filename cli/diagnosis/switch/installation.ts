/** What the pods of MetalLB show about its installation. */

import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { isMetalLb, isMetalLbSpeaker, isTerminated } from "../../../lib/kube/metallb-pods.ts";
import type { Container, Pod } from "../../../lib/kube/objects.ts";
import { nonEmpty } from "../../../lib/non-empty.ts";
import { fieldsOf } from "../../../lib/status/parse-statuses.ts";
import type { AssumedSpeakers } from "../view/cluster-view.ts";
import { compareVersions, type MetalLbRelease, MODES, parseVersion } from "./metallb-release.ts";

/** A running MetalLB. */
export interface Installation extends MetalLbRelease {
  /** The name of its chart's release. Undefined if it comes from plain manifests. */
  readonly release: string | undefined;
  readonly settings: AssumedSpeakers["settings"];
  /** The nodes that have one of its speakers. */
  readonly nodes: readonly string[];
}

/**
 * Reads the installation from the pods in the snapshot. Undefined if the version is unknown.
 *
 * @param version replaces the version in the tags of the images
 */
export function installationOf(snapshot: Snapshot, version?: string): Installation | undefined {
  const pods = snapshot.pods.filter((pod) => isMetalLb(pod) && !isTerminated(pod));
  const speakers = pods.filter(isMetalLbSpeaker);
  const tags = pods.flatMap((pod) => versionOfImage(programOf(pod)?.image ?? "") ?? []);
  // During an upgrade, the older version has more differences from Herald.
  const oldest = version ?? tags.toSorted(compareVersions)[0];
  if (oldest === undefined) return undefined;
  const variables = speakers.flatMap((pod) => programOf(pod)?.env ?? []);
  const type = fieldsOf(variables.find(({ name }) => name === "METALLB_BGP_TYPE"))["value"];
  const labels = pods[0]?.metadata.labels ?? {};
  return {
    version: oldest,
    mode: MODES.find((mode) => mode === type) ?? "native",
    release: labels["app"] === "metallb" ? undefined : labels["app.kubernetes.io/instance"],
    settings: settingsOf(pods),
    nodes: nodesWith(speakers, snapshot),
  };
}

/** The settings in the flags of these pods. MetalLB and Herald have the same flags for them. */
export function settingsOf(pods: readonly Pod[]): AssumedSpeakers["settings"] {
  const lines = pods.map(programOf).map((each) => [each?.command, each?.args].flat().join(" "));
  const flags = ` ${[...new Set(lines)].join(" ")} `;
  return {
    loadBalancerClass: nonEmpty(/ --?lb-class[= ](\S*)/.exec(flags)?.[1]),
    ignoreExcludeLb: / --?ignore-exclude-lb(=(1|t|true))? /i.test(flags),
  };
}

/** The nodes that have one of these speakers, ready or not. All nodes if none has. */
export function nodesWith(speakers: readonly Pod[], { nodes }: Snapshot): string[] {
  const names = speakers.flatMap(({ spec }) => spec?.nodeName ?? []);
  return names.length > 0 ? [...new Set(names)] : nodes.map(({ metadata }) => metadata.name);
}

/** The container of the controller or the speaker, as opposed to those of FRR or a proxy. */
function programOf({ spec }: Pod): Container | undefined {
  const containers = spec?.containers ?? [];
  return containers.find(({ name }) => /(controller|speaker)$/.test(name)) ?? containers[0];
}

function versionOfImage(image: string): string | undefined {
  const tag = /:([^:/]+)$/.exec(image.replace(/@.*/, ""))?.[1] ?? "";
  // A mirror can have tags of its own, but all versions of MetalLB begin with 0.
  return /^v?0\./.test(tag) ? parseVersion(tag) : undefined;
}
