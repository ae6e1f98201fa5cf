/** The objects that the flag --prune counts as deleted. */

import { LAST_APPLIED_SPEC } from "../../../lib/config/annotations.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { keyOf, type KubeObject, type Service, splitKey } from "../../../lib/kube/objects.ts";
import { fieldsOf } from "../../../lib/status/parse-statuses.ts";
import { keysIn } from "../change/changed-snapshot.ts";
import { selectionOf, selectorOf } from "../change/known-pods.ts";
import { CHANGEABLE_LISTS, CONFIGURATION_LISTS, type Manifest } from "../change/manifest.ts";
import { INSTANCE_LABEL } from "./own-release.ts";
import type { SortedManifests } from "./unknown-objects.ts";

/** A stored Service that the files lack, and the new ones with its selector, in any namespace. */
export interface Rename {
  readonly former: Service;
  readonly successors: readonly string[];
}

/**
 * Herald's configuration that the files lack. The objects of the Helm value `layer2Addresses` don't
 * count, because the controller creates them.
 */
export function missingConfiguration(snapshot: Snapshot, files: SortedManifests): Manifest[] {
  return CONFIGURATION_LISTS.flatMap((list) => {
    const named = keysNamed(list, files);
    return snapshot[list]
      .filter((object) => !named.has(keyOf(object)))
      .filter(({ metadata }) => metadata.annotations?.[LAST_APPLIED_SPEC] === undefined)
      .map((object) => ({ list, object }));
  });
}

/** The Services that the files rename or move, if they are the files of that Service's owner. */
export function possibleRenames(snapshot: Snapshot, files: SortedManifests): Rename[] {
  const stored = new Set(snapshot.services.map(keyOf));
  const added = files.known
    .filter(({ list, object }) => list === "services" && !stored.has(keyOf(object)))
    .map(({ object: { metadata, spec } }) => ({ metadata, spec: fieldsOf(spec) }))
    .filter(({ spec }) => spec["type"] === "LoadBalancer");
  const bySelector = Map.groupBy(added, selectorOf);
  bySelector.delete(undefined);
  const named = keysNamed("services", files);
  const missing = snapshot.services
    .filter((each) => each.spec.type === "LoadBalancer" && !named.has(keyOf(each)))
    .filter((each) => ownersOf(each).length > 0);
  // Staging and production often have the same selector. A rename in one is no move of the other.
  const bySelection = Map.groupBy(missing, selectionOf);
  return missing.flatMap((former) => {
    const hasSameOwner = (other: Service): boolean =>
      ownersOf(other).some((owner) => ownersOf(former).includes(owner));
    const successors = (bySelector.get(selectorOf(former)) ?? [])
      .filter((each) => {
        const replaced = bySelection.get(selectionOf(each)) ?? [];
        return replaced.includes(former) || !replaced.some(hasSameOwner);
      })
      .map(keyOf);
    return successors.length === 0 ? [] : { former, successors };
  });
}

/** The manifests' objects, each as the cluster has it if it does. */
export function storedVersions(manifests: readonly Manifest[], snapshot: Snapshot): KubeObject[] {
  return CHANGEABLE_LISTS.flatMap((list) => {
    const stored = new Map<string, KubeObject>(snapshot[list].map((each) => [keyOf(each), each]));
    return manifests
      .filter((each) => each.list === list)
      .map(({ object }) => stored.get(keyOf(object)) ?? object);
  });
}

/**
 * The renames of Services that have the same owner as one of these objects: a Kustomization of
 * Flux, a Helm release, or an Application of Argo CD. Only that owner would prune the Service.
 */
export function ownedRenames(renames: readonly Rename[], objects: readonly KubeObject[]): Rename[] {
  const owners = new Set(objects.flatMap(ownersOf));
  return renames.filter(({ former, successors }) => {
    // The output of `helm template` names its release only in a label. In another namespace, that
    // name means another release.
    const { namespace, annotations } = former.metadata;
    const stays = successors.some((key) => splitKey(key).namespace === namespace);
    const release = stays ? annotations?.["meta.helm.sh/release-name"] : undefined;
    const names = [...ownersOf(former), ...(release === undefined ? [] : [`app ${release}`])];
    return names.some((each) => owners.has(each));
  });
}

function ownersOf({ metadata: { labels, annotations } }: KubeObject): string[] {
  const marks = { ...labels, ...annotations };
  const owner = (tool: string, ...names: (string | undefined)[]): string[] =>
    names.every((each) => typeof each === "string") ? [[tool, ...names].join(" ")] : [];
  const tracking = marks["argocd.argoproj.io/tracking-id"];
  const recorded = [
    ...owner(
      "flux",
      marks["kustomize.toolkit.fluxcd.io/namespace"],
      marks["kustomize.toolkit.fluxcd.io/name"],
    ),
    ...owner("helm", marks["meta.helm.sh/release-namespace"], marks["meta.helm.sh/release-name"]),
    ...owner(
      "app",
      typeof tracking === "string"
        ? tracking.split(":", 1)[0]
        : marks["argocd.argoproj.io/instance"],
    ),
  ];
  // Argo CD before 3.0 tracks its objects by this label.
  return recorded.length > 0 ? recorded : owner("app", marks[INSTANCE_LABEL]);
}

function keysNamed(list: Manifest["list"], { known, unknown }: SortedManifests): Set<string> {
  const ofUnknown = unknown.filter((each) => each.list === list).flatMap(({ stored }) => stored);
  return keysIn(list, known).union(new Set(ofUnknown));
}
