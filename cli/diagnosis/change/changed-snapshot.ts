/** The objects of a cluster after a user's change, before Herald has reacted to it. */

import { isDeepStrictEqual } from "node:util";
import type { Snapshot, SnapshotLists } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { type CustomResource, keyOf, type Service } from "../../../lib/kube/objects.ts";
import type { IpFamily } from "../../../lib/net/ip-address.ts";
import { isSliceOfAny } from "../../../lib/placement/object-info.ts";
import { appliedObject } from "./applied-object.ts";
import { KnownPods } from "./known-pods.ts";
import { knownSessions } from "./known-sessions.ts";
import { CHANGEABLE_LISTS, type ChangeableList, type Manifest } from "./manifest.ts";
import { hasSameMeaning, withClusterIps } from "./service-defaults.ts";

/** The objects that a user applies, in order, and those that they delete. */
export interface ProposedChange {
  readonly applied: readonly Manifest[];
  readonly deleted: readonly Manifest[];
  /** The new Services that take the place of a deleted one, all as "namespace/name". */
  readonly renamed?: ReadonlyMap<string, readonly string[]>;
  /** Herald's class afterward, which is empty for none. Undefined leaves it as it is. */
  readonly loadBalancerClass?: string | undefined;
}

/** The label that the API server gives each Namespace. */
const NAME_LABEL = "kubernetes.io/metadata.name";

/** The keys of the manifests that belong in one list of a snapshot. */
export function keysIn(list: ChangeableList, manifests: readonly Manifest[]): Set<string> {
  return new Set(manifests.filter((each) => each.list === list).map(({ object }) => keyOf(object)));
}

/** The snapshot after the change. All objects keep their statuses. */
export function changedSnapshot(
  snapshot: Snapshot,
  change: ProposedChange,
  clusterFamilies: readonly IpFamily[],
): Snapshot {
  const entries = CHANGEABLE_LISTS.map((list) => [list, changedList(snapshot, list, change)]);
  // The cast is safe, because the manifests of Services are validated when they are read.
  const lists = Object.fromEntries(entries) as Pick<SnapshotLists, ChangeableList>;
  const stored = new Map(snapshot.services.map((service) => [keyOf(service), service]));
  const applied = keysIn("services", change.applied);
  // A pipeline applies all Services each time. Those that stay as they are cost little that way.
  const services = lists.services.map((service) => {
    if (!applied.has(keyOf(service))) return service;
    const former = stored.get(keyOf(service));
    const next = withClusterIps(service, former, clusterFamilies);
    return former !== undefined && hasSameMeaning(former, next) ? former : next;
  });
  const edited = services.filter((service) => service !== stored.get(keyOf(service)));
  const editedKeys = new Set(edited.map(keyOf));
  const pods = new KnownPods(snapshot);
  const endpointSlices = [
    ...snapshot.endpointSlices.filter((slice) => !isSliceOfAny(slice, editedKeys)),
    ...edited.flatMap((service) => pods.slicesOf(service, lists.nodes)),
  ];
  return {
    ...snapshot,
    ...lists,
    services,
    namespaces: namespacesFor(services, lists.namespaces),
    endpointSlices: withoutPodsOn(keysIn("nodes", change.deleted), endpointSlices),
    bgpSessions: knownSessions(snapshot, lists.bgpPeers),
  };
}

/** Kubernetes deletes the pods of a Node that is deleted. */
function withoutPodsOn(
  nodes: ReadonlySet<string>,
  slices: Snapshot["endpointSlices"],
): Snapshot["endpointSlices"] {
  if (nodes.size === 0) return slices;
  return slices.map((slice) => ({
    ...slice,
    endpoints: (slice.endpoints ?? []).filter(({ nodeName = "" }) => !nodes.has(nodeName)),
  }));
}

function changedList(
  snapshot: Snapshot,
  list: ChangeableList,
  { applied, deleted }: ProposedChange,
): CustomResource[] {
  const objects = new Map<string, CustomResource>(
    snapshot[list].map((each) => [keyOf(each), each]),
  );
  for (const [index, manifest] of applied.entries()) {
    if (manifest.list !== list) continue;
    const key = keyOf(manifest.object);
    const stored = objects.get(key) ?? newObject(manifest, snapshot.at, index);
    const object = appliedObject(stored, manifest);
    const generation = (stored.metadata.generation ?? 0) + 1;
    const metadata = { ...object.metadata, ...(!hasSameSpec(stored, object) && { generation }) };
    objects.set(key, { ...object, metadata });
  }
  const [gone, goneNamespaces] = [keysIn(list, deleted), keysIn("namespaces", deleted)];
  return [...objects.values()].filter(
    (each) => !gone.has(keyOf(each)) && !goneNamespaces.has(each.metadata.namespace ?? ""),
  );
}

/** An empty object that is younger than all stored ones, and than those before it in the files. */
function newObject({ object }: Manifest, at: string, index: number): CustomResource {
  const { name, namespace } = object.metadata;
  const created = new Date(Date.parse(at) + (index + 1) * 1000);
  const creationTimestamp = created.toISOString().replace(".000", "");
  return { metadata: { name, ...(namespace !== undefined && { namespace }), creationTimestamp } };
}

function hasSameSpec(a: CustomResource, b: CustomResource): boolean {
  return keyOf(a) === keyOf(b) && isDeepStrictEqual(a.spec, b.spec);
}

/** The Namespaces, each with the label of its name. Tools such as Helm create missing ones. */
function namespacesFor(
  services: readonly Service[],
  namespaces: Snapshot["namespaces"],
): Snapshot["namespaces"] {
  const known = new Map(namespaces.map(({ metadata }) => [metadata.name, metadata]));
  const names = new Set([
    ...known.keys(),
    ...services.flatMap((each) => each.metadata.namespace ?? []),
  ]);
  return [...names].map((name) => ({
    metadata: { name, labels: { ...known.get(name)?.labels, [NAME_LABEL]: name } },
  }));
}
