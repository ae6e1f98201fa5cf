/**
 * Reads the Services and their endpoints. Nodes rarely go down, so no cache keeps them in memory.
 * A list is also up to date if the node that is down ran an API server, and a watch may not be.
 */

import { type KubeClient, type ListOptions, undefinedIfNotFound } from "../../lib/kube/client.ts";
import {
  type CustomResource,
  type EndpointSlice,
  endpointSlices,
  type Pod,
  pods,
  type ResourceType,
  type Service,
  serviceBgpStatuses,
  serviceL2Statuses,
  services,
} from "../../lib/kube/objects.ts";
import { identityOf, stripFor } from "../../lib/kube/strip.ts";
import { leaderStatus, routeStatus } from "../../lib/status/parse-statuses.ts";

/** The Services and EndpointSlices of the whole cluster, reduced to the fields that are needed. */
export interface Workloads {
  /** All Services, not only Herald's. */
  readonly services: readonly Service[];
  /**
   * All EndpointSlices. To save memory, only those with an endpoint on one of the nodes given to
   * `readWorkloads` are complete. The other slices lack their addresses.
   */
  readonly slices: readonly EndpointSlice[];
}

/** A node that attracts the external traffic of a Service now. */
export interface Announcer {
  /** The Service that the node announces, as "namespace/name". */
  readonly service: string;
  readonly node: string;
  readonly protocol: "layer2" | "bgp";
}

/**
 * Lists all Services and EndpointSlices, with full endpoints for the slices that involve `nodes`.
 *
 * @throws KubeError
 */
export async function readWorkloads(
  client: KubeClient,
  nodes: ReadonlySet<string>,
): Promise<Workloads> {
  const [serviceList, sliceList] = await Promise.all([
    client.list(services, { transform: (object) => stripService(object as Service) }),
    client.list(endpointSlices, {
      transform: (object) => stripSlice(object as EndpointSlice, nodes),
    }),
  ]);
  return { services: serviceList.items, slices: sliceList.items };
}

/**
 * Reads which nodes announce which Services, from the status objects in Herald's namespace.
 *
 * @throws KubeError
 */
export async function readAnnouncers(client: KubeClient, namespace: string): Promise<Announcer[]> {
  const list = (type: ResourceType<CustomResource>): Promise<CustomResource[]> =>
    listOptional(client, type, { namespace, transform: stripStatus });
  const [leaders, routes] = await Promise.all([list(serviceL2Statuses), list(serviceBgpStatuses)]);
  const announcer =
    (protocol: Announcer["protocol"]) =>
    ({ service, node }: Omit<Announcer, "protocol">): Announcer => ({ service, node, protocol });
  return [
    ...leaders.map(leaderStatus).map(announcer("layer2")),
    ...routes
      .map(routeStatus)
      .filter(({ peers }) => peers.length > 0)
      .map(announcer("bgp")),
  ];
}

/**
 * Lists a kind whose CRD may be missing, as in older versions of MetalLB. The list is empty then.
 *
 * @throws KubeError
 */
export async function listOptional(
  client: KubeClient,
  type: ResourceType<CustomResource>,
  options: ListOptions,
): Promise<CustomResource[]> {
  const list = await client.list(type, options).catch(undefinedIfNotFound);
  return list?.items ?? [];
}

function stripService({ metadata, spec }: Service): Service {
  return {
    metadata: identityOf(metadata),
    spec: {
      clusterIP: spec.clusterIP ?? "",
      externalTrafficPolicy: spec.externalTrafficPolicy ?? "Cluster",
      internalTrafficPolicy: spec.internalTrafficPolicy ?? "Cluster",
      publishNotReadyAddresses: spec.publishNotReadyAddresses ?? false,
      sessionAffinity: spec.sessionAffinity ?? "None",
      ports: (spec.ports ?? []).map(({ port, protocol = "TCP" }) => ({ port, protocol })),
    },
  };
}

function stripSlice(slice: EndpointSlice, nodes: ReadonlySet<string>): EndpointSlice {
  const { metadata, addressType, ports } = slice;
  const all = slice.endpoints ?? [];
  const isAffected = all.some(({ nodeName }) => nodeName !== undefined && nodes.has(nodeName));
  const endpoints = isAffected
    ? all
    : all.map(({ nodeName = "", conditions = {} }) => ({ nodeName, conditions, addresses: [] }));
  const labels = metadata.labels ?? {};
  return {
    metadata: { ...identityOf(metadata), labels },
    addressType,
    endpoints,
    ports: ports ?? [],
  };
}

function stripStatus({ metadata, status = {} }: CustomResource): CustomResource {
  return { metadata: { name: metadata.name }, status };
}

/**
 * The controllers and speakers in Herald's namespace.
 *
 * @throws KubeError
 */
export async function listOwnPods(options: {
  readonly client: KubeClient;
  readonly namespace: string;
}): Promise<Pod[]> {
  const { client, namespace } = options;
  const labelSelector = "app.kubernetes.io/component in (controller,speaker)";
  const { items } = await client.list(pods, {
    namespace,
    labelSelector,
    transform: stripFor(pods),
  });
  return items;
}
