/** Selects which pods Herald marks as not ready when their node is down. Pure. */
import {
  type Endpoint,
  type EndpointSlice,
  keyOf,
  namespacedNameOf,
  type Service,
} from "../../lib/kube/objects.ts";
import { serviceKeyOfSlice } from "../../lib/placement/object-info.ts";
import type { Announcer, Workloads } from "./workloads.ts";

/**
 * The maximum number of pods of one node that Herald handles in one pass. A kubelet runs at most
 * 110 by default, but a forged EndpointSlice can name any number.
 */
export const MAX_PODS = 1_000;
/**
 * The maximum number of pods of one namespace in one pass. Each pod costs a request, and the slices
 * of all namespaces wait for these requests. With this limit, forged endpoints cost no more than a
 * full node.
 */
export const MAX_PODS_OF_NAMESPACE = 110;

/** The UDP ports of DNS and QUIC, whose clients recover when a flow moves to another pod. */
const STATELESS_UDP_PORTS: ReadonlySet<number> = new Set([53, 443]);

/** A pod as an EndpointSlice describes it. Tenants can write slices, so the fields may be false. */
export interface PodOnNode {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly node: string;
  /** Whether the endpoint is ready. A slice can lag behind its pod. */
  readonly isReady: boolean;
}

/** The state of the cluster that decides which pods of a down node may be marked as not ready. */
export interface SelectionInput extends Workloads {
  /** The nodes that aren't Ready, or don't answer the controller. Their pods take no traffic. */
  readonly nodesNotUp: ReadonlySet<string>;
  readonly announcers: readonly Announcer[];
}

/** The endpoints on a down node, split by whether their pods may be marked as not ready. */
export interface Selection {
  /** The endpoints whose pods may be marked as not ready. Ready endpoints come first. */
  readonly allowed: readonly PodOnNode[];
  /** The other endpoints. Herald must not mark their pods as not ready, or leave them so. */
  readonly exempt: readonly PodOnNode[];
  /** The Services, as "namespace/name", that can't do without their pods on the node. */
  readonly withoutReadyPodElsewhere: readonly string[];
  /** The Services that have ready pods on the node, and bind each client to one pod. */
  readonly stateful: readonly string[];
  /** The Services that have ready pods on the node, the policy Local, and a BGP route. */
  readonly localOverBgp: readonly string[];
}

/**
 * Sorts the endpoints on `node` by whether their pods may be marked as not ready. The node may only
 * be paused, so a pod is exempt if any of its Services keeps state for a client, would have no
 * ready pod left, or would lose a BGP route.
 */
export function selectPodsToMarkNotReady(node: string, input: SelectionInput): Selection {
  const slicesByService = Map.groupBy(input.slices, serviceKeyOfSlice);
  const announcersByService = Map.groupBy(input.announcers, ({ service }) => service);
  const wanted = new Set<string>();
  const indispensable = new Set<string>();
  const withoutReadyPodElsewhere = new Set<string>();
  const stateful = new Set<string>();
  const localOverBgp = new Set<string>();
  for (const service of input.services) {
    const key = keyOf(service);
    const slices = slicesByService.get(key) ?? [];
    const announcers = announcersByService.get(key) ?? [];
    const losesRoute = isLocalOverBgp(service, announcers);
    const isElsewhere = ({ nodeName = "" }: Endpoint): boolean =>
      reachesPodsOn(nodeName, service, announcers) && !input.nodesNotUp.has(nodeName);
    const serving = slices.filter((slice) => endpointsOf(slice, true).some(isElsewhere));
    const portsElsewhere = new Set(serving.flatMap(portsOf));
    for (const slice of slices) {
      const ready = podsOf(slice, node, true);
      const pods = [...ready, ...podsOf(slice, node, false)].map(keyOfPod);
      if (isBalanced(service)) for (const pod of pods) wanted.add(pod);
      const isReplaceable = portsOf(slice).every((port) => portsElsewhere.has(port));
      const isStateful = keepsState(service, slice);
      if (isReplaceable && !isStateful && !losesRoute) continue;
      for (const pod of pods) indispensable.add(pod);
      if (ready.length === 0) continue;
      if (isStateful) stateful.add(key);
      else if (losesRoute) localOverBgp.add(key);
      else if (isBalanced(service)) withoutReadyPodElsewhere.add(key);
    }
  }
  const allowedKeys = wanted.difference(indispensable);
  const all = [true, false].flatMap((ready) =>
    input.slices.flatMap((slice) => podsOf(slice, node, ready)),
  );
  return {
    allowed: all.filter((pod) => allowedKeys.has(keyOfPod(pod))),
    exempt: all.filter((pod) => !allowedKeys.has(keyOfPod(pod))),
    withoutReadyPodElsewhere: [...withoutReadyPodElsewhere],
    stateful: [...stateful],
    localOverBgp: [...localOverBgp],
  };
}

/**
 * Whether a client loses something when its pod leaves for a moment: kube-proxy forgets its session
 * or its UDP flow, or resolvers cache that the pod's name doesn't exist.
 */
function keepsState({ spec }: Service, { endpoints }: EndpointSlice): boolean {
  const hasFlows = (spec.ports ?? []).some(
    ({ protocol, port }) => protocol === "UDP" && !STATELESS_UDP_PORTS.has(port),
  );
  const hasHostNames =
    spec.clusterIP === "None" && (endpoints ?? []).some(({ hostname }) => hostname !== undefined);
  return spec.sessionAffinity === "ClientIP" || hasFlows || hasHostNames;
}

/** Whether kube-proxy spreads connections over the ready pods of the Service. */
function isBalanced({ spec }: Service): boolean {
  return spec.clusterIP !== "None" && spec.publishNotReadyAddresses !== true;
}

/**
 * Whether a node has a BGP route for the Service only while its own pod is ready. A node that
 * returns from a pause would see the mark before the controller takes it back, and withdraw its
 * route for a moment. The router then rehashes, which also cuts connections through other nodes.
 */
function isLocalOverBgp({ spec }: Service, announcers: readonly Announcer[]): boolean {
  const hasRoute = announcers.some(({ protocol }) => protocol === "bgp");
  return hasRoute && spec.externalTrafficPolicy === "Local";
}

/**
 * Whether the pods on `node` can take over the Service's traffic. With a traffic policy Local,
 * traffic stays on the node at which it arrives. Only a VIP's traffic can move to another node, and
 * only the nodes that announce the VIP now are known to get it.
 */
function reachesPodsOn(node: string, { spec }: Service, announcers: readonly Announcer[]): boolean {
  if (spec.internalTrafficPolicy === "Local") return false;
  if (spec.externalTrafficPolicy !== "Local") return true;
  return announcers.some((announcer) => announcer.node === node);
}

/**
 * A key for each port that the slice serves. kube-proxy balances each port and IP family of a
 * Service separately, and named target ports can lead to different pods.
 */
function portsOf({ addressType, ports }: EndpointSlice): string[] {
  return [addressType, ...(ports ?? []).map(({ name }) => `${addressType} ${name ?? ""}`)];
}

function endpointsOf({ endpoints }: EndpointSlice, ready: boolean): Endpoint[] {
  return (endpoints ?? []).filter(
    ({ conditions }) => (conditions?.ready ?? true) === ready && conditions?.terminating !== true,
  );
}

/**
 * The slice's ready or not ready pods on the node. A pod counts as being in the slice's namespace,
 * whatever its `targetRef` says, so a forged slice can't name the pods of another namespace.
 */
function podsOf(slice: EndpointSlice, node: string, ready: boolean): PodOnNode[] {
  return endpointsOf(slice, ready).flatMap(({ targetRef, nodeName }) => {
    const { kind, name, uid } = targetRef ?? {};
    if (nodeName !== node || kind !== "Pod" || name === undefined || uid === undefined) return [];
    const { namespace } = namespacedNameOf(slice.metadata);
    return { namespace, name, uid, node, isReady: ready };
  });
}

/** The pod's "namespace/name". */
export function keyOfPod({ namespace, name }: PodOnNode): string {
  return `${namespace}/${name}`;
}

/**
 * Orders the pods for one pass: each pod once, and at most MAX_PODS. The order is round-robin over
 * the namespaces, so that one with many pods doesn't delay the others.
 */
export function interleaveNamespaces(pods: readonly PodOnNode[]): PodOnNode[] {
  const distinct = [...Map.groupBy(pods, keyOfPod).values()].flatMap(([first]) => first ?? []);
  return [...Map.groupBy(distinct, ({ namespace }) => namespace).values()]
    .flatMap((ofNamespace) => ofNamespace.map((pod, index) => ({ pod, index })))
    .filter(({ index }) => index < MAX_PODS_OF_NAMESPACE)
    .toSorted((a, b) => a.index - b.index)
    .map(({ pod }) => pod)
    .slice(0, MAX_PODS);
}
