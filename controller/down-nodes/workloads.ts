/**
 * Reads the Services and their endpoints. Nodes rarely go down, so no cache keeps them in memory.
 * A list is also up to date if the node that is down ran an API server, and a watch may not be.
 */

import { type KubeClient, type ListOptions, undefinedIfNotFound } from "../../lib/kube/client.ts";
import {
  type CustomResource,
  type EndpointSlice,
  endpointSlices,
  keyOf,
  type KubeObject,
  type Pod,
  pods,
  type ResourceType,
  type Service,
  serviceBgpStatuses,
  serviceL2Statuses,
  services,
  splitKey,
  STATUS_SERVICE_LABEL,
} from "../../lib/kube/objects.ts";
import { identityOf, stripFor } from "../../lib/kube/strip.ts";
import { serviceKeyOfSlice } from "../../lib/placement/object-info.ts";
import { leaderStatus, routeStatus } from "../../lib/status/parse-statuses.ts";

/**
 * A request for one Service costs about as much as this number of Services in a list. So if more
 * than this share of all Services is needed, as in a small cluster, one list of all is quicker. It
 * also bounds the requests that forged slices can cause.
 */
const SERVICES_PER_REQUEST = 10;
/** The most names in a label selector, so that a request's URL stays below 8 kB. */
const MAX_SELECTED_NAMES = 100;

/** The Services that have an endpoint on certain nodes, reduced to the fields that are needed. */
export interface Workloads {
  /** All such Services, not only Herald's. */
  readonly services: readonly Service[];
  /**
   * All EndpointSlices. To save memory, only those with an endpoint on one of the nodes are
   * complete. The other slices lack their addresses.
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
 * Lists all EndpointSlices, and reads the Services that have an endpoint on one of the nodes.
 *
 * @throws KubeError
 */
export async function readWorkloads(
  client: KubeClient,
  nodes: ReadonlySet<string>,
): Promise<Workloads> {
  const { items: slices } = await client.list(endpointSlices, {
    transform: (object) => stripSlice(object as EndpointSlice, nodes),
  });
  const affected = slices.filter((slice) => hasEndpointOn(slice, nodes));
  const keys = new Set(affected.flatMap((slice) => serviceKeyOfSlice(slice) ?? []));
  // The controller may list Services, but not get them. A list by name is as quick.
  const byName = [...keys].map(splitKey).map(({ namespace, name }) => {
    return { namespace, fieldSelector: `metadata.name=${name}` };
  });
  const selections = keys.size * SERVICES_PER_REQUEST > slices.length ? [{}] : byName;
  const transform = (object: KubeObject): Service => stripService(object as Service);
  const lists = await Promise.all(
    selections.map((selection) => client.list(services, { ...selection, transform })),
  );
  const found = lists.flatMap(({ items }) => items);
  return { services: found.filter((service) => keys.has(keyOf(service))), slices };
}

/**
 * Reads which nodes announce these Services, from the status objects in Herald's namespace. That
 * matters only with the policy Local, so the result can lack the other Services.
 *
 * @throws KubeError
 */
export async function readAnnouncers(
  client: KubeClient,
  namespace: string,
  wanted: readonly Service[],
): Promise<Announcer[]> {
  const local = wanted.filter(({ spec }) => spec.externalTrafficPolicy === "Local");
  const names = [...new Set(local.map(({ metadata }) => metadata.name))];
  if (names.length === 0) return [];
  const labelSelector =
    names.length > MAX_SELECTED_NAMES ? undefined : `${STATUS_SERVICE_LABEL} in (${names.join()})`;
  const list = (type: ResourceType<CustomResource>): Promise<CustomResource[]> =>
    listOptional(client, type, { namespace, labelSelector, transform: stripStatus });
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

function hasEndpointOn({ endpoints }: EndpointSlice, nodes: ReadonlySet<string>): boolean {
  return (endpoints ?? []).some(({ nodeName }) => nodeName !== undefined && nodes.has(nodeName));
}

function stripSlice(slice: EndpointSlice, nodes: ReadonlySet<string>): EndpointSlice {
  const { metadata, addressType, ports } = slice;
  const all = slice.endpoints ?? [];
  const endpoints = hasEndpointOn(slice, nodes)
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
