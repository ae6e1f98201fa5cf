/** Selects the pods of a node that is down that Herald marks as not ready. Pure. */
import { type Endpoint, type EndpointSlice, keyOf, type Service } from "../../lib/kube/objects.ts";
import { serviceKeyOfSlice } from "../../lib/placement/object-info.ts";
import type { Announcer, Workloads } from "./workloads.ts";

/** Most pods of one node. A kubelet runs 110 by default, but a forged slice can name any number. */
export const MAX_PODS = 1_000;
/**
 * Most pods of one namespace in one pass. Each costs a request, for which the slices of all
 * namespaces wait. So forged endpoints cost no more than a full node.
 */
export const MAX_PODS_OF_NAMESPACE = 110;

/** A pod as an EndpointSlice names it. Tenants can write slices, so this is only a claim. */
export interface PodOnNode {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly node: string;
}

export interface Situation extends Workloads {
  /** All nodes that are down or not ready. */
  readonly lost: ReadonlySet<string>;
  readonly announcers: readonly Announcer[];
}

export interface Selection {
  readonly pods: readonly PodOnNode[];
  /** The Services, as "namespace/name", that can't do without their pods on the node. */
  readonly withoutSurvivor: readonly string[];
}

/**
 * The ready endpoints on `node`, except for those that a Service can't do without. Operators watch
 * readiness: the primary of a database is the only endpoint of its Service, and a false alarm must
 * not take that away.
 */
export function podsToMark(node: string, situation: Situation): Selection {
  const slicesByService = Map.groupBy(situation.slices, serviceKeyOfSlice);
  const announcersByService = Map.groupBy(situation.announcers, ({ service }) => service);
  const wanted: PodOnNode[] = [];
  const indispensable = new Set<string>();
  const withoutSurvivor = new Set<string>();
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
      const pods = podsOf(slice, node, true);
      if (isBalanced(service)) wanted.push(...pods);
      const ports = portsOf(slice);
      if (survivingPorts.every((surviving) => ports.every((port) => surviving.has(port)))) continue;
      for (const pod of pods) indispensable.add(keyOfPod(pod));
      if (pods.length > 0 && isBalanced(service)) withoutSurvivor.add(key);
    }
  }
  const pods = fairShare(wanted.filter((pod) => !indispensable.has(keyOfPod(pod))));
  return { pods, withoutSurvivor: [...withoutSurvivor] };
}

/** The endpoints on `node` that aren't ready, and don't terminate. They may have a mark. */
export function unreadyPods(node: string, { slices }: Workloads): PodOnNode[] {
  return fairShare(slices.flatMap((slice) => podsOf(slice, node, false)));
}

/** All endpoints on `node` that don't terminate. Those that aren't ready come first. */
export function allPods(node: string, { slices }: Workloads): PodOnNode[] {
  return fairShare(
    [false, true].flatMap((ready) => slices.flatMap((slice) => podsOf(slice, node, ready))),
  );
}

/** Whether kube-proxy spreads connections over the ready pods of the Service. */
function isBalanced({ spec }: Service): boolean {
  return spec.clusterIP !== "None" && spec.publishNotReadyAddresses !== true;
}

/**
 * For each way in which traffic enters the Service: whether it reaches the pods of a node. With a
 * policy Local, it stays on the node at which it arrives. Only the traffic of a VIP can arrive at
 * another node, and a node that announces the VIP now proves that it does.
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
    return { namespace: slice.metadata.namespace ?? "", name, uid, node };
  });
}

function keyOfPod({ namespace, name }: PodOnNode): string {
  return `${namespace}/${name}`;
}

/**
 * Each pod once, and at most MAX_PODS. The namespaces take turns, so that one with many pods
 * doesn't delay the others.
 */
function fairShare(pods: readonly PodOnNode[]): PodOnNode[] {
  const distinct = new Map(pods.map((pod) => [keyOfPod(pod), pod])).values();
  return [...Map.groupBy(distinct, ({ namespace }) => namespace).values()]
    .flatMap((ofNamespace) => ofNamespace.map((pod, turn) => ({ pod, turn })))
    .filter(({ turn }) => turn < MAX_PODS_OF_NAMESPACE)
    .toSorted((a, b) => a.turn - b.turn)
    .map(({ pod }) => pod)
    .slice(0, MAX_PODS);
}
