/** Tells the manifests that can be judged from those whose values or namespace aren't known. */

import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { type CustomResource, keyOf } from "../../../lib/kube/objects.ts";
import { isOfClass, type Reason } from "../../../lib/reasons/reasons.ts";
import type { ReasonClass } from "../../../lib/reasons/row.ts";
import { fieldsOf, textOf } from "../../../lib/status/parse-statuses.ts";
import { listOf } from "../../../lib/wording.ts";
import type { Effect } from "../change/effect.ts";
import {
  CHANGEABLE_LISTS,
  type ChangeableList,
  CONFIGURATION_LISTS,
  isConfiguration,
  type Manifest,
  subjectOf,
} from "../change/manifest.ts";
import type { FileManifest } from "./files.ts";
import { isEncrypted, placeholdersIn, unknownValueEffect } from "./placeholders.ts";

/** The fields of a Service's spec that decide its IPs, and whether it's served. */
const SERVICE_FIELDS = new Set([
  "type",
  "selector",
  "ports",
  "externalIPs",
  "externalTrafficPolicy",
  "ipFamilies",
  "ipFamilyPolicy",
  "loadBalancerClass",
  "loadBalancerIP",
]);

/** The errors in the rest of a change that the real value of an object can prevent. */
const PREVENTABLE: Readonly<Partial<Record<ChangeableList, ReasonClass>>> = {
  services: "ofRequests",
  pools: "ofAddresses",
  namespaces: "ofAddresses",
};

/** An object that can't be judged. The prediction leaves it as the cluster has it. */
export interface UnknownObject {
  readonly list: ChangeableList;
  /** The keys of the stored objects that it may stand for. */
  readonly stored: readonly string[];
  readonly effect: Effect;
}

/** The manifests of some files, by whether they can be judged. */
export interface SortedManifests {
  readonly known: readonly Manifest[];
  readonly unknown: readonly UnknownObject[];
  /** The names of the BGPPeers whose encrypted password counts as unchanged. */
  readonly encryptedPeers: readonly string[];
}

/**
 * Sorts the manifests. A placeholder counts only in a field that Herald reads.
 *
 * @param isNamespaceChosen whether the user has named the namespace of objects without one
 */
export function sortManifests(
  manifests: readonly FileManifest[],
  snapshot: Snapshot,
  { isNamespaceChosen }: { readonly isNamespaceChosen: boolean },
): SortedManifests {
  const byName = new Map(
    CHANGEABLE_LISTS.map((list) => [
      list,
      Map.groupBy<string, CustomResource>(snapshot[list], ({ metadata }) => metadata.name),
    ]),
  );
  const configuration = JSON.stringify([
    CONFIGURATION_LISTS.flatMap((list) => snapshot[list].map(({ spec }) => spec)),
    manifests.filter(({ list }) => isConfiguration(list)).map(({ object }) => object.spec),
  ]);
  const known: Manifest[] = [];
  const unknown: UnknownObject[] = [];
  const encryptedPeers: string[] = [];
  for (const manifest of manifests) {
    const { list, object, lacksNamespace = false } = manifest;
    const namesakes = byName.get(list)?.get(object.metadata.name) ?? [];
    const stored = namesakes.find((each) => keyOf(each) === keyOf(object));
    const mayBeElsewhere = stored === undefined && lacksNamespace && !isNamespaceChosen;
    const twins = namesakes.filter((each) => mayBeElsewhere && matters(list, object, each));
    if (twins.length > 0) {
      unknown.push({ list, stored: twins.map(keyOf), effect: namespaceEffect(manifest, twins) });
      continue;
    }
    const readable = withStoredPassword(manifest, stored);
    if (readable !== manifest) encryptedPeers.push(object.metadata.name);
    const found = placeholdersIn(partThatCounts(readable, configuration), stored);
    if (found.length === 0) {
      known.push(withoutUnreadPlaceholders(readable));
    } else if (matters(list, object, stored)) {
      const effect = unknownValueEffect(subjectOf(manifest), found);
      unknown.push({ list, stored: stored === undefined ? [] : [keyOf(stored)], effect });
    }
  }
  return { known, unknown, encryptedPeers };
}

/** The effects, but an error that an unknown object can prevent is unknown too. */
export function withDoubts(
  effects: readonly Effect[],
  unknown: readonly UnknownObject[],
): Effect[] {
  const isPreventable = (reason: Reason): boolean =>
    unknown.some(({ list, stored }) =>
      // Other resources can refer to a new one, or it can replace one that is pruned.
      stored.length === 0 && isConfiguration(list)
        ? isOfClass(reason, "ofAddresses") || isOfClass(reason, "ofTraffic") || reason === "Invalid"
        : isOfClass(reason, PREVENTABLE[list] ?? "ofTraffic"),
    );
  const nextStep = "That can depend on an object that isn't known. Resolve that one first.";
  return effects.map((effect) =>
    effect.severity === "error" && isPreventable(effect.reason)
      ? { ...effect, severity: "unknown", nextStep }
      : effect,
  );
}

/** Whether Herald reads one of these versions of an object. */
function matters(list: ChangeableList, ...versions: (CustomResource | undefined)[]): boolean {
  if (list !== "services") return true;
  return versions.some((each) => {
    const { type = "ClusterIP", externalIPs } = fieldsOf(each?.spec);
    const isInternal = ["ClusterIP", "NodePort", "ExternalName"].includes(String(type));
    return (type !== null && !isInternal) || [externalIPs ?? []].flat().length > 0;
  });
}

/** @param configuration the specs of Herald's resources, whose selectors name labels */
function partThatCounts(
  { list, object: { metadata, spec } }: Manifest,
  configuration: string,
): object {
  const { name, namespace } = metadata;
  const labels = pick(metadata.labels, (key) => configuration.includes(JSON.stringify(key)));
  const annotations = pick(metadata.annotations, (key) => /^metallb\./i.test(key));
  if (list === "services") {
    const read = pick(spec, (key) => SERVICE_FIELDS.has(key));
    return { metadata: { name, namespace, labels, annotations }, spec: read };
  }
  if (isConfiguration(list)) return { metadata: { name, namespace, labels }, spec };
  // The name of a Node or a Namespace matters only for its labels.
  return Object.keys(labels).length === 0 ? {} : { metadata: { name, labels } };
}

/** Leaves out the placeholders in other fields of a Service, which can have the wrong type. */
function withoutUnreadPlaceholders({ list, object }: Manifest): Manifest {
  if (list !== "services") return { list, object };
  const fields = fieldsOf(object.spec);
  const spec = pick(
    fields,
    (key) => SERVICE_FIELDS.has(key) || placeholdersIn(fields[key]).length === 0,
  );
  return { list, object: { ...object, spec } };
}

/** A file can't show whether an encrypted password has changed, so it counts as the stored one. */
function withStoredPassword(manifest: Manifest, stored: CustomResource | undefined): Manifest {
  const spec = fieldsOf(manifest.object.spec);
  if (manifest.list !== "bgpPeers" || !isEncrypted(spec["password"])) return manifest;
  const password = textOf(fieldsOf(stored?.spec)["password"]) || "a new password";
  return { ...manifest, object: { ...manifest.object, spec: { ...spec, password } } };
}

function namespaceEffect(manifest: Manifest, twins: readonly CustomResource[]): Effect {
  const { kind, name } = subjectOf(manifest);
  const names = listOf(twins.map(({ metadata }) => metadata.namespace ?? ""));
  return {
    severity: "unknown",
    subject: { kind, name },
    reason: "UnknownNamespace",
    message:
      `The manifest names no namespace. The cluster has this ${kind} in ${names}, ` +
      `but not in ${manifest.object.metadata.namespace}.`,
    nextStep: "Pass the namespace in which you apply the files with --namespace.",
  };
}

function pick(map: unknown, isWanted: (key: string) => boolean): Record<string, unknown> {
  return Object.fromEntries(Object.entries(fieldsOf(map)).filter(([key]) => isWanted(key)));
}
