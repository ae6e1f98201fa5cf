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

/** Most pods of one node. A kubelet runs 110 by default, but a forged slice can name any number. */
export const MAX_PODS = 1_000;
/**
 * Most pods of one namespace in one pass. Each pod costs a request, and the slices of all
 * namespaces wait for these requests. With this limit, forged endpoints cost no more than a full
 * node.
 */
export const MAX_PODS_OF_NAMESPACE = 110;

/** DNS and QUIC. Their clients recover by themselves when a flow moves to another pod. */
const STATELESS_UDP_PORTS: ReadonlySet<number> = new Set([53, 443]);

/** A pod as an EndpointSlice names it. Tenants can write slices, so this is only a claim. */
export interface PodOnNode {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly node: string;
  /** Whether the endpoint is ready. A slice can lag behind its pod. */
  readonly isReady: boolean;
}

export interface Situation extends Workloads {
  /** All nodes that are down or not ready. */
  readonly lost: ReadonlySet<string>;
  readonly announcers: readonly Announcer[];
}

export interface Selection {
  /** The endpoints whose Services allow a mark. Ready endpoints come first. */
  readonly allowed: readonly PodOnNode[];
  /** The other endpoints. They must not get a mark, or keep one. */
  readonly spared: readonly PodOnNode[];
  /** The Services, as "namespace/name", that can't do without their pods on the node. */
  readonly withoutSurvivor: readonly string[];
  /** The Services that have ready pods on the node, and bind each client to one pod. */
  readonly stateful: readonly string[];
}

/**
 * Sorts the endpoints on `node` by what a false mark would cost their Services. A pod is spared if
 * any of its Services keeps state for a client, or would have no pod left.
 */
export function podsToMark(node: string, situation: Situation): Selection {
  const slicesByService = Map.groupBy(situation.slices, serviceKeyOfSlice);
  const announcersByService = Map.groupBy(situation.announcers, ({ service }) => service);
  const wanted = new Set<string>();
  const indispensable = new Set<string>();
  const withoutSurvivor = new Set<string>();
  const stateful = new Set<string>();
  for (const service of situation.services) {
    const key = keyOf(service);
    const slices = slicesByService.get(key) ?? [];
    const paths = pathsOf(service, announcersByService.get(key) ?? []);
    const survivingPorts = paths.map((isReached) => {
      const isSurvivor = ({ nodeName = "" }: Endpoint): boolean =>
        isReached(nodeName) && !situation.lost.has(nodeName);
      const surviving = slices.filter((slice) => endpointsOf(slice, true).some(isSurvivor));
      return new Set(surviving.flatMap(portsOf));
    });
    for (const slice of slices) {
      const ready = podsOf(slice, node, true);
      const pods = [...ready, ...podsOf(slice, node, false)].map(keyOfPod);
      if (isBalanced(service)) for (const pod of pods) wanted.add(pod);
      const ports = portsOf(slice);
      const hasSurvivor = survivingPorts.every((each) => ports.every((port) => each.has(port)));
      const isStateful = keepsState(service, slice);
      if (hasSurvivor && !isStateful) continue;
      for (const pod of pods) indispensable.add(pod);
      if (ready.length === 0) continue;
      if (isStateful) stateful.add(key);
      else if (isBalanced(service)) withoutSurvivor.add(key);
    }
  }
  const markable = wanted.difference(indispensable);
  const all = [true, false].flatMap((ready) =>
    situation.slices.flatMap((slice) => podsOf(slice, node, ready)),
  );
  return {
    allowed: all.filter((pod) => markable.has(keyOfPod(pod))),
    spared: all.filter((pod) => !markable.has(keyOfPod(pod))),
    withoutSurvivor: [...withoutSurvivor],
    stateful: [...stateful],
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
 * One function for each way in which traffic enters the Service. Each says whether that traffic
 * reaches the pods of a given node. With a traffic policy Local, traffic stays on the node at which
 * it arrives. Only a VIP's traffic can move to another node, and only the nodes that announce the
 * VIP now are known to get it.
 */
function pathsOf(
  { spec }: Service,
  announcers: readonly Announcer[],
): ((node: string) => boolean)[] {
  if (spec.internalTrafficPolicy === "Local") return [() => false];
  if (spec.externalTrafficPolicy !== "Local") return [() => true];
  if (announcers.length === 0) return [() => false];
  return [...Map.groupBy(announcers, ({ protocol }) => protocol).values()].map(
    (ofProtocol) => (node) => ofProtocol.some((announcer) => announcer.node === node),
  );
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

/** A pod is always in the namespace of the slice, whatever the reference says. */
function podsOf(slice: EndpointSlice, node: string, ready: boolean): PodOnNode[] {
  return endpointsOf(slice, ready).flatMap(({ targetRef, nodeName }) => {
    const { kind, name, uid } = targetRef ?? {};
    if (nodeName !== node || kind !== "Pod" || name === undefined || uid === undefined) return [];
    const { namespace } = namespacedNameOf(slice.metadata);
    return { namespace, name, uid, node, isReady: ready };
  });
}

export function keyOfPod({ namespace, name }: PodOnNode): string {
  return `${namespace}/${name}`;
}

/**
 * Each pod once, and at most MAX_PODS. The namespaces take turns, so that one with many pods
 * doesn't delay the others.
 */
export function fairShare(pods: readonly PodOnNode[]): PodOnNode[] {
  const distinct = [...Map.groupBy(pods, keyOfPod).values()].flatMap(([first]) => first ?? []);
  return [...Map.groupBy(distinct, ({ namespace }) => namespace).values()]
    .flatMap((ofNamespace) => ofNamespace.map((pod, turn) => ({ pod, turn })))
    .filter(({ turn }) => turn < MAX_PODS_OF_NAMESPACE)
    .toSorted((a, b) => a.turn - b.turn)
    .map(({ pod }) => pod)
    .slice(0, MAX_PODS);
}
