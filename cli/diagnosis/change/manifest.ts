/** The objects of a user's files, and the kinds whose changes can be predicted. */

import { SNAPSHOT_SOURCES } from "../../../lib/diagnosis/cluster/snapshot.ts";
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import type { KubeObject, ResourceType } from "../../../lib/kube/objects.ts";

/** The lists of a snapshot that hold Herald's configuration. */
export const CONFIGURATION_LISTS = [
  "pools",
  "l2Advertisements",
  "bgpAdvertisements",
  "bgpPeers",
  "bfdProfiles",
  "communities",
] as const;

/** The lists of a snapshot that a manifest can change. */
export const CHANGEABLE_LISTS = [
  ...CONFIGURATION_LISTS,
  "services",
  "namespaces",
  "nodes",
] as const;

/** The name of a list of a snapshot that a manifest can change. */
export type ChangeableList = (typeof CHANGEABLE_LISTS)[number];

/** An object of a user's file. Its namespace is set exactly if its kind has one. */
export interface Manifest {
  readonly list: ChangeableList;
  readonly object: KubeObject & { readonly spec?: unknown };
}

/** The resource type of the objects in a list. */
export function typeOfList(list: ChangeableList): ResourceType<KubeObject> {
  return SNAPSHOT_SOURCES[list].type;
}

/** Whether the list holds a kind of Herald's configuration. */
export function isConfiguration(list: ChangeableList): boolean {
  return CONFIGURATION_LISTS.some((each) => each === list);
}

/** The object of a manifest, as the subject of an effect. */
export function subjectOf({ list, object }: Manifest): Problem["subject"] {
  const { name, namespace } = object.metadata;
  return { kind: typeOfList(list).kind, ...(namespace !== undefined && { namespace }), name };
}
