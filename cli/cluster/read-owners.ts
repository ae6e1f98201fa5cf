/** Finds out whether a user's files belong to the owner of a Service that they seem to rename. */

import { isNotFound } from "../../lib/kube/client.ts";
import {
  configMaps,
  daemonSets,
  deployments,
  keyOf,
  type KubeObject,
  namespaces,
  type ResourceType,
  splitKey,
} from "../../lib/kube/objects.ts";
import type { Proposal } from "../diagnosis/proposal/proposal.ts";
import {
  ownedRenames,
  possibleRenames,
  type Rename,
  storedVersions,
} from "../diagnosis/proposal/pruning.ts";
import type { Cluster } from "./open-cluster.ts";

/** The kinds that usually come with a Service. */
const COMPANIONS: readonly ResourceType<KubeObject>[] = [
  deployments,
  daemonSets,
  { ...deployments, plural: "statefulsets", kind: "StatefulSet" },
  configMaps,
];

/**
 * The Services that the files rename or move. Flux and Argo CD mark an object only when they apply
 * it, so this may read the other objects of the files in such a Service's old and new namespace.
 *
 * @throws KubeError if the answer depends on an object that can't be read
 */
export async function readRenames(
  { client, view: { snapshot }, namespace: fallback }: Cluster,
  proposal: Proposal,
): Promise<Rename[]> {
  const { known, others } = proposal;
  const possible = possibleRenames(snapshot, proposal);
  const atHand = [...storedVersions(known, snapshot), ...others];
  const owned = ownedRenames(possible, atHand);
  const open = new Set(
    possible
      .filter((each) => !owned.includes(each))
      .flatMap(({ former, successors }) => [keyOf(former), ...successors])
      .map((key) => splitKey(key).namespace),
  );
  const ofNamespaces = known
    .filter(({ list, object }) => list === "namespaces" && open.has(object.metadata.name))
    .map(({ object }) => client.get(namespaces, { name: object.metadata.name }));
  const ofOthers = others.flatMap(({ group, kind, metadata: { name, namespace = fallback } }) => {
    const type = COMPANIONS.find((each) => each.group === group && each.kind === kind);
    const isWanted = type !== undefined && name !== "" && open.has(namespace);
    return isWanted ? client.get(type, { name, namespace }) : [];
  });
  const reads = await Promise.allSettled([...ofNamespaces, ...ofOthers]);
  const stored = reads.flatMap((each) => (each.status === "fulfilled" ? each.value : []));
  const renames = ownedRenames(possible, [...atHand, ...stored]);
  const failed = reads
    .filter((each) => each.status === "rejected")
    .find(({ reason }) => !isNotFound(reason));
  if (failed !== undefined && renames.length < possible.length) throw failed.reason;
  return renames;
}
