/** Selects the pods of a dead node that Herald marks as not ready. Pure. */
import { type Endpoint, type EndpointSlice, keyOf, type Service } from "../../lib/kube/objects.ts";
import { serviceKeyOfSlice } from "../../lib/placement/object-info.ts";

/** Most pods of one node. A kubelet runs 110 by default, but a forged slice can name any number. */
export const MAX_PODS = 1_000;

/** A pod as an EndpointSlice names it. Tenants can write slices, so this is only a claim. */
export interface PodOnNode {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly node: string;
}

export interface Workloads {
  readonly services: readonly Service[];
  /** Of all Services, not only of Herald's. */
  readonly slices: readonly EndpointSlice[];
  /** Class of Herald's Services. Empty for Services without a class. */
  readonly lbClass: string;
}

/**
 * The ready endpoints of Herald's Services on `node`, except for those that a Service can't do
 * without. Operators watch readiness: the primary of a database is the only endpoint of its
 * Service, and a false alarm must not take that away.
 *
 * The namespaces take turns in the result, so that one with many pods doesn't delay the others.
 *
 * @param dead all nodes that seem dead, including `node`
 */
export function podsToMark(
  node: string,
  dead: ReadonlySet<string>,
  { services, slices, lbClass }: Workloads,
): PodOnNode[] {
  const managed = new Set(services.filter((service) => isManaged(service, lbClass)).map(keyOf));
  const wanted = new Map<string, PodOnNode>();
  const indispensable = new Set<string>();
  const hasSurvivor = (slice: EndpointSlice): boolean =>
    readyEndpointsOf(slice).some(({ nodeName }) => !dead.has(nodeName ?? ""));
  const survivingPorts = new Set(slices.filter(hasSurvivor).flatMap(servicePortsOf));
  for (const slice of slices) {
    const survives = servicePortsOf(slice).every((port) => survivingPorts.has(port));
    for (const endpoint of readyEndpointsOf(slice)) {
      const pod = podOf(slice, endpoint);
      if (pod?.node !== node) continue;
      const key = `${pod.namespace}/${pod.name}`;
      if (!survives) indispensable.add(key);
      if (managed.has(serviceKeyOfSlice(slice) ?? "")) wanted.set(key, pod);
    }
  }
  for (const key of indispensable) wanted.delete(key);
  return alternateNamespaces([...wanted.values()]).slice(0, MAX_PODS);
}

function isManaged({ spec, status }: Service, lbClass: string): boolean {
  const hasAddress = (status?.loadBalancer?.ingress ?? []).length > 0;
  return spec.type === "LoadBalancer" && (spec.loadBalancerClass ?? "") === lbClass && hasAddress;
}

/**
 * A key for each port that the slice serves. kube-proxy balances each port and IP family of a
 * Service separately, and named target ports can lead to different pods.
 */
function servicePortsOf(slice: EndpointSlice): string[] {
  const names = (slice.ports ?? []).map(({ name }) => name ?? "");
  const family = `${serviceKeyOfSlice(slice)} ${slice.addressType}`;
  return [family, ...names.map((name) => `${family} ${name}`)];
}

function readyEndpointsOf(slice: EndpointSlice): Endpoint[] {
  if (serviceKeyOfSlice(slice) === undefined) return [];
  return (slice.endpoints ?? []).filter(({ conditions }) => conditions?.ready ?? true);
}

/** The pod is always in the namespace of the slice, whatever the reference says. */
function podOf(slice: EndpointSlice, { targetRef, nodeName }: Endpoint): PodOnNode | undefined {
  const { kind, name, uid } = targetRef ?? {};
  if (kind !== "Pod" || name === undefined || uid === undefined) return undefined;
  return { namespace: slice.metadata.namespace ?? "", name, uid, node: nodeName ?? "" };
}

function alternateNamespaces(pods: readonly PodOnNode[]): PodOnNode[] {
  return [...Map.groupBy(pods, ({ namespace }) => namespace).values()]
    .flatMap((ofNamespace) => ofNamespace.map((pod, turn) => ({ pod, turn })))
    .toSorted((a, b) => a.turn - b.turn)
    .map(({ pod }) => pod);
}
