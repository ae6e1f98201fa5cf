/** Counts the endpoints of a Service on each node. */
import type { EndpointSlice, Service, ServicePort } from "../kube/objects.ts";
import { familyOf, type IpFamily } from "../net/ip-address.ts";

/** Which nodes have usable endpoints of a Service. */
export interface ServingEndpoints {
  /** The cluster has at least one usable endpoint, even if its node is unknown. */
  readonly any: boolean;
  /** Number of usable endpoints, by the name of their node. */
  readonly nodes: ReadonlyMap<string, number>;
  /**
   * Number of terminating endpoints that still serve, by node. Empty if no endpoint is ready,
   * because `nodes` then counts the terminating ones.
   */
  readonly terminating: ReadonlyMap<string, number>;
  /** The nodes whose ready pods all belong to a ReplicaSet that has a terminating pod. */
  readonly outdated?: ReadonlySet<string>;
  /** With the policy Local: the endpoints of each port that has any, in each IP family. */
  readonly portGroups?: readonly PortGroup[];
  /** With the policy Local: the nodes whose selected pods have none of the Service's ports. */
  readonly withoutPorts?: readonly string[];
  /** With the policy Local: the endpoints of each IP family, if both families have some. */
  readonly families?: Readonly<Record<IpFamily, ServingEndpoints>>;
}

/** Ports of a Service that have the same endpoints in one IP family. */
export interface PortGroup {
  readonly ports: readonly ServicePort[];
  readonly serving: ServingEndpoints;
}

/** An endpoint of an EndpointSlice. Each of its conditions can be absent. */
export interface EndpointInfo {
  readonly nodeName?: string | undefined;
  readonly ready?: boolean | undefined;
  readonly serving?: boolean | undefined;
  readonly terminating?: boolean | undefined;
  /** The pod's name without its random suffix. For a Deployment, that names the ReplicaSet. */
  readonly replicaSet?: string | undefined;
}

/** Whether the node has an endpoint that serves, even if it's terminating. */
export function servesOn(node: string, { nodes, terminating }: ServingEndpoints): boolean {
  return nodes.has(node) || terminating.has(node);
}

/** Whether the node has only terminating endpoints, while there is a ready one elsewhere. */
export function isTerminatingOn(node: string, { nodes, terminating }: ServingEndpoints): boolean {
  return terminating.has(node) && !nodes.has(node);
}

/** The endpoints that serve the Service's address of this IP family. */
export function inFamily(family: IpFamily, serving: ServingEndpoints): ServingEndpoints {
  return serving.families?.[family] ?? serving;
}

/**
 * Counts the endpoints of a Service. With the policy Local, only those count that kube-proxy uses:
 * for one of the Service's ports, and in the IP family of one of its addresses. If no node has such
 * an endpoint, all count, so that a port that is renamed doesn't end the announcement.
 */
export function endpointsOfService(
  { spec, status }: Service,
  slices: readonly EndpointSlice[],
): ServingEndpoints {
  const ingress = spec.externalTrafficPolicy === "Local" ? status?.loadBalancer?.ingress : [];
  const families = new Set(ingress?.flatMap(({ ip }) => (ip === undefined ? [] : familyOf(ip))));
  const used = [...families].map((family) => usedByKubeProxy(family, spec.ports ?? [], slices));
  const [first, second] = used.filter(({ portGroups }) => portGroups.length > 0);
  if (first === undefined) return servingEndpointsOf(slices.flatMap(endpointInfo));
  if (second === undefined) return first.serving;
  const [ipv4, ipv6] = first.family === "IPv4" ? [first, second] : [second, first];
  return {
    ...servingEndpointsOf([...first.endpoints, ...second.endpoints]),
    portGroups: [...first.portGroups, ...second.portGroups],
    families: { IPv4: ipv4.serving, IPv6: ipv6.serving },
  };
}

/** The endpoints to which kube-proxy sends the traffic of one IP family. */
interface UsedEndpoints {
  readonly family: IpFamily;
  readonly endpoints: readonly EndpointInfo[];
  readonly portGroups: readonly PortGroup[];
  readonly serving: ServingEndpoints;
}

/** kube-proxy uses a slice for a port of the Service if it lists that port's name and protocol. */
function usedByKubeProxy(
  family: IpFamily,
  ports: readonly ServicePort[],
  slices: readonly EndpointSlice[],
): UsedEndpoints {
  const ofFamily = slices
    .filter(({ addressType }) => addressType === family)
    .map((slice) => ({
      listed: new Set(slice.ports?.map(portKeyOf)),
      endpoints: endpointInfo(slice).filter(isUsedLocally),
    }));
  const slicesFor = (port: ServicePort): number[] =>
    ofFamily.flatMap(({ listed }, index) => (listed.has(portKeyOf(port)) ? index : []));
  const endpointsIn = (indexes: Iterable<number>): EndpointInfo[] =>
    [...indexes].flatMap((index) => ofFamily[index]?.endpoints ?? []);
  const groups = [...Map.groupBy(ports, (port) => slicesFor(port).join()).values()]
    .map((some) => ({ ports: some, indexes: some.slice(0, 1).flatMap(slicesFor) }))
    .filter(({ indexes }) => indexes.length > 0);
  const endpoints = endpointsIn(new Set(groups.flatMap(({ indexes }) => indexes)));
  const all = servingEndpointsOf(endpoints);
  const portGroups = groups
    .map((group) => ({
      ports: group.ports,
      serving: groups.length === 1 ? all : servingEndpointsOf(endpointsIn(group.indexes)),
    }))
    .filter(({ serving }) => serving.any);
  // Kubernetes lists a pod that has none of the named target ports in a slice without ports.
  const withoutPorts = ofFamily
    .flatMap((slice) => (slice.listed.size === 0 ? slice.endpoints : []))
    .flatMap(({ nodeName = "" }) => (servesOn(nodeName, all) ? [] : nodeName));
  const serving = { ...all, portGroups, ...(withoutPorts.length > 0 && { withoutPorts }) };
  return { family, endpoints, portGroups, serving };
}

function portKeyOf({ name = "", protocol = "TCP" }: { name?: string; protocol?: string }): string {
  return `${name}/${protocol}`;
}

/**
 * With the policy Local, kube-proxy uses an endpoint only on its own node, and one that isn't ready
 * only while it's terminating.
 */
function isUsedLocally({ nodeName, ready, terminating }: EndpointInfo): boolean {
  return nodeName !== undefined && (ready !== false || terminating === true);
}

/** The endpoints of a slice, without their addresses. */
export function endpointInfo(slice: EndpointSlice): EndpointInfo[] {
  return (slice.endpoints ?? []).map(({ nodeName, conditions, targetRef }) => ({
    nodeName,
    ready: conditions?.ready,
    serving: conditions?.serving,
    terminating: conditions?.terminating,
    replicaSet: targetRef?.name?.replace(/-[^-]*$/, ""),
  }));
}

/**
 * Counts the usable endpoints of a Service on each node. Those are the ready endpoints, and
 * Kubernetes defines an unknown readiness as ready. If none is ready, the terminating endpoints
 * that still serve are used.
 */
export function servingEndpointsOf(endpoints: Iterable<EndpointInfo>): ServingEndpoints {
  const all = [...endpoints];
  const ready = all.filter((endpoint) => endpoint.ready ?? true);
  const terminating = all.filter(
    (endpoint) => endpoint.ready === false && (endpoint.serving ?? endpoint.terminating) === true,
  );
  if (ready.length === 0) {
    return { any: terminating.length > 0, nodes: countByNode(terminating), terminating: new Map() };
  }
  const serving = { any: true, nodes: countByNode(ready), terminating: countByNode(terminating) };
  const shrinking = new Set(
    all.flatMap((each) => (each.terminating ? (each.replicaSet ?? []) : [])),
  );
  const current = ready.filter(
    ({ replicaSet }) => replicaSet === undefined || !shrinking.has(replicaSet),
  );
  if (current.length === 0 || current.length === ready.length) return serving;
  const updated = countByNode(current);
  const outdated = [...serving.nodes.keys()].filter((node) => !updated.has(node));
  return { ...serving, outdated: new Set(outdated) };
}

function countByNode(endpoints: readonly EndpointInfo[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { nodeName } of endpoints) {
    if (nodeName !== undefined) counts.set(nodeName, (counts.get(nodeName) ?? 0) + 1);
  }
  return counts;
}
