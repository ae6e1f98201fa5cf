/**
 * The Kubernetes objects that diagnosis reads, and where to find them. Events aren't among them,
 * because any tenant can write an event about any object.
 */
import {
  bfdProfiles,
  bgpAdvertisements,
  bgpPeers,
  bgpSessionStates,
  communities,
  configurationStates,
  type CustomResource,
  type EndpointSlice,
  endpointSlices,
  ipAddressPools,
  type KubeObject,
  l2Advertisements,
  type Namespace,
  namespaces,
  type Node,
  nodes,
  type Pod,
  pods,
  type ResourceType,
  type Service,
  serviceBgpStatuses,
  serviceL2Statuses,
  services,
  speakerStatuses,
} from "../../kube/objects.ts";

/** Objects as the API server returns them, in any order. Diagnosis never changes them. */
export interface SnapshotLists {
  readonly services: readonly Service[];
  readonly endpointSlices: readonly EndpointSlice[];
  readonly nodes: readonly Node[];
  readonly pools: readonly CustomResource[];
  readonly l2Advertisements: readonly CustomResource[];
  readonly bgpAdvertisements: readonly CustomResource[];
  readonly bgpPeers: readonly CustomResource[];
  readonly bfdProfiles: readonly CustomResource[];
  readonly communities: readonly CustomResource[];
  readonly l2Statuses: readonly CustomResource[];
  readonly bgpStatuses: readonly CustomResource[];
  readonly bgpSessions: readonly CustomResource[];
  readonly speakerStatuses: readonly CustomResource[];
  readonly configurationStates: readonly CustomResource[];
  /** All pods in Herald's namespace. `podsOf` selects Herald's own. */
  readonly pods: readonly Pod[];
  /** Only Herald's own Namespace. */
  readonly namespaces: readonly Namespace[];
}

/** The state of a cluster at one moment: all the objects from which a diagnosis is made. */
export interface Snapshot extends SnapshotLists {
  /** Herald's own namespace. */
  readonly namespace: string;
  /** When the objects were read (RFC 3339). */
  readonly at: string;
  /** The nodes whose power is off, and since when (RFC 3339). Only the playground knows that. */
  readonly unplugged?: ReadonlyMap<string, string>;
}

/** Where the objects for one list of a snapshot come from. */
export interface SnapshotSource {
  readonly type: ResourceType<KubeObject>;
  /**
   * Which objects of the type to list. `cluster`: all. `own`: only those in Herald's namespace.
   * `named`: only the object whose name is that of Herald's namespace.
   */
  readonly scope: "cluster" | "own" | "named";
}

/**
 * Returns the options of the list or watch request that reads the objects of a source.
 *
 * @param own Herald's namespace
 */
export function listOptionsOf(
  { scope }: SnapshotSource,
  own: string,
): { readonly namespace?: string; readonly fieldSelector?: string } {
  if (scope === "cluster") return {};
  return scope === "own" ? { namespace: own } : { fieldSelector: `metadata.name=${own}` };
}

/** The resource type and the scope of each list of a snapshot. */
export const SNAPSHOT_SOURCES: Readonly<Record<keyof SnapshotLists, SnapshotSource>> = {
  services: { type: services, scope: "cluster" },
  endpointSlices: { type: endpointSlices, scope: "cluster" },
  nodes: { type: nodes, scope: "cluster" },
  pools: { type: ipAddressPools, scope: "own" },
  l2Advertisements: { type: l2Advertisements, scope: "own" },
  bgpAdvertisements: { type: bgpAdvertisements, scope: "own" },
  bgpPeers: { type: bgpPeers, scope: "own" },
  bfdProfiles: { type: bfdProfiles, scope: "own" },
  communities: { type: communities, scope: "own" },
  l2Statuses: { type: serviceL2Statuses, scope: "own" },
  bgpStatuses: { type: serviceBgpStatuses, scope: "own" },
  bgpSessions: { type: bgpSessionStates, scope: "own" },
  speakerStatuses: { type: speakerStatuses, scope: "own" },
  configurationStates: { type: configurationStates, scope: "own" },
  pods: { type: pods, scope: "own" },
  namespaces: { type: namespaces, scope: "named" },
};
