/**
 * The users' objects: pools, Services as Helm installs them, and EndpointSlices as the controller
 * manager writes them, with three pods each.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import pLimit from "p-limit";
import { CLIENT_HOST, type Host } from "../../lab/cluster/hosts.ts";
import type { ApiObject } from "../../lab/kubelet/api.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { ASN } from "./router.ts";
import { PORT, type Testbed } from "./testbed.ts";

const NAMESPACES = 20;
const PODS_PER_SERVICE = 3;
const IN_FLIGHT = 16;
const CHANGES_PER_SECOND = 100;

/** Services that are created together. */
export interface ServiceGroup {
  /** The start of their names, and the name of their pool. */
  readonly name: string;
  readonly count: number;
  readonly type: "LoadBalancer" | "ClusterIP";
  /** The third byte of the first VIP. */
  readonly firstSubnet: number;
  /** The number of pools, of equal size, that have the VIPs. The default is 1. */
  readonly pools?: number;
  /** If true, the Services have `externalTrafficPolicy: Local`. */
  readonly isLocal?: boolean;
}

/** The Services that exist before the load balancer starts. */
export function existingServices(count: number): ServiceGroup {
  return { name: "shop", count, type: "LoadBalancer", firstSubnet: 136 };
}

/** The Services that are created while the load balancer runs. */
export const NEW_SERVICES: ServiceGroup = {
  name: "new",
  count: 1000,
  type: "LoadBalancer",
  firstSubnet: 128,
};

/** The Services whose pods end while they are announced over BGP. */
export const LOCAL_SERVICES: ServiceGroup = {
  name: "local",
  count: 1000,
  type: "LoadBalancer",
  firstSubnet: 132,
  pools: 100,
  isLocal: true,
};

/** Services of type ClusterIP, whose changes a load balancer should be able to ignore. */
export const INTERNAL_SERVICES: ServiceGroup = {
  name: "internal",
  count: 100,
  type: "ClusterIP",
  firstSubnet: 0,
};

/** The addresses in the group's pool. It has exactly one per Service, so all must answer. */
export function vipsOf({ count, firstSubnet }: ServiceGroup): string[] {
  return indexes(0, count).map((index) => `172.20.${firstSubnet + (index >> 8)}.${index & 255}`);
}

/** Creates the namespaces, the L2Advertisement, and the ClusterIP Services. */
export async function createBasics(testbed: Testbed): Promise<void> {
  for (const index of indexes(0, NAMESPACES)) {
    await testbed.api.call("POST", "/api/v1/namespaces", { metadata: { name: teamOf(index) } });
  }
  await createResource(testbed, "L2Advertisement", "l2advertisements", { name: "all", spec: {} });
  await createServices(testbed, INTERNAL_SERVICES);
}

/** Creates the IPAddressPools for a group of Services. */
export async function createPools(testbed: Testbed, group: ServiceGroup): Promise<void> {
  for (const [name, vips] of Map.groupBy(vipsOf(group), (_, index) => poolOf(group, index))) {
    await createResource(testbed, "IPAddressPool", "ipaddresspools", {
      name,
      spec: { addresses: [`${vips[0]}-${vips.at(-1)}`], autoAssign: group !== NEW_SERVICES },
    });
  }
}

/** Replaces the L2Advertisement with a BGPAdvertisement, whose peer is on the client's host. */
export async function useBgp(testbed: Testbed): Promise<void> {
  await testbed.api.call("DELETE", `${resourcesPath("v1beta1")}/l2advertisements/all`);
  await createResource(testbed, "BGPAdvertisement", "bgpadvertisements", { name: "all", spec: {} });
  await createResource(testbed, "BGPPeer", "bgppeers", {
    name: "router",
    spec: { myASN: ASN.nodes, peerASN: ASN.router, peerAddress: testbed.host(CLIENT_HOST).ipv4 },
  });
}

/** Makes the pods of a Service terminate while they still serve, or removes them. */
export async function endPods(
  testbed: Testbed,
  group: ServiceGroup,
  index: number,
  how: "terminating" | "gone",
): Promise<void> {
  const conditions = { ready: false, serving: true, terminating: true };
  const pods = how === "gone" ? [] : endpoints(testbed, group, index, 0);
  await patchSlice(
    testbed,
    group,
    index,
    pods.map((pod) => Object.assign(pod, { conditions })),
  );
}

/** Moves the pods of all Services of the group from this node to the others. */
export function evacuate(testbed: Testbed, group: ServiceGroup, node: Host): Promise<void> {
  return inParallel(indexes(0, group.count), (index) =>
    placePods(testbed, group, index, { awayFrom: node, first: {} }),
  );
}

/** Puts a Service's pods on other nodes than `awayFrom`. `first` overrides its first endpoint. */
export async function placePods(
  testbed: Testbed,
  group: ServiceGroup,
  index: number,
  { awayFrom, first }: { readonly awayFrom: Host; readonly first: object },
): Promise<void> {
  const nodes = testbed.nodes.filter(({ name }) => name !== awayFrom.name);
  const [endpoint, ...others] = endpoints({ nodes }, group, index, 0);
  await patchSlice(testbed, group, index, [{ ...endpoint, ...first }, ...others]);
}

/** The namespace, the start of the name, and the IP address of a Service's first pod. */
export function firstPodOf(
  group: ServiceGroup,
  index: number,
): Record<"namespace" | "generateName" | "ip", string> {
  const generateName = podPrefixOf(group, index);
  return { namespace: teamOf(index), generateName, ip: podIpOf(index * PODS_PER_SERVICE, 0) };
}

/** Creates the Services of the group from this index on, each with its EndpointSlice. */
export function createServices(testbed: Testbed, group: ServiceGroup, from = 0): Promise<void> {
  return inParallel(indexes(from, group.count), async (index) => {
    const path = `/api/v1/namespaces/${teamOf(index)}/services?fieldManager=helm`;
    const created = (await testbed.api.call("POST", path, service(group, index))) as ApiObject;
    const slice = {
      metadata: sliceMetadata(created, group, index),
      addressType: "IPv4",
      ports: [{ name: "http", port: 8080, protocol: "TCP" }],
      endpoints: endpoints(testbed, group, index, 0),
    };
    await testbed.api.call("POST", `${slicesPath(index)}?${AS_CONTROLLER_MANAGER}`, slice);
  });
}

/** Creates Services of the group at a steady rate, until the signal aborts. */
export async function createSteadily(
  testbed: Testbed,
  group: ServiceGroup,
  { perSecond, signal }: { readonly perSecond: number; readonly signal: AbortSignal },
): Promise<void> {
  const begin = performance.now();
  const creations: Promise<void>[] = [];
  for (let count = 1; !signal.aborted && count <= group.count; count++) {
    creations.push(createServices(testbed, { ...group, count }, count - 1));
    await sleep(Math.max(0, begin + (count * 1000) / perSecond - performance.now()));
  }
  await Promise.all(creations);
}

/** Replaces this number of pods at a steady rate, round-robin over the group's EndpointSlices. */
export async function replacePods(
  testbed: Testbed,
  group: ServiceGroup,
  changes: number,
): Promise<void> {
  const replace = async (change: number): Promise<void> => {
    await sleep((change * 1000) / CHANGES_PER_SECOND);
    const index = change % group.count;
    const replaced = 1 + Math.floor(change / group.count);
    await patchSlice(testbed, group, index, endpoints(testbed, group, index, replaced));
  };
  await Promise.all(indexes(0, changes).map(replace));
}

/**
 * Writes an address to each Service's status, without decisions or events, as fast as the API
 * server allows. Its time is the baseline for a controller's.
 */
export function assignPlainly(testbed: Testbed, group: ServiceGroup): Promise<void> {
  const vips = vipsOf(group);
  return inParallel(indexes(0, group.count), async (index) => {
    const path = `/api/v1/namespaces/${teamOf(index)}/services/${nameOf(group, index)}/status`;
    await testbed.api.call("PATCH", path, {
      metadata: { annotations: { "metallb.io/ip-allocated-from-pool": poolOf(group, index) } },
      status: { loadBalancer: { ingress: [{ ip: vips[index], ipMode: "VIP" }] } },
    });
  });
}

const AS_CONTROLLER_MANAGER = "fieldManager=kube-controller-manager";

async function createResource(
  { api }: Testbed,
  kind: string,
  plural: string,
  { name, spec }: { readonly name: string; readonly spec: object },
): Promise<void> {
  const version = kind === "BGPPeer" ? "v1beta2" : "v1beta1";
  const object = { apiVersion: `metallb.io/${version}`, kind, metadata: { name }, spec };
  await api.call("POST", `${resourcesPath(version)}/${plural}`, object);
}

function resourcesPath(version: string): string {
  return `/apis/metallb.io/${version}/namespaces/${HERALD_NAMESPACE}`;
}

function poolOf({ name, count, pools = 1 }: ServiceGroup, index: number): string {
  return pools === 1 ? name : `${name}-${Math.floor((index * pools) / count)}`;
}

async function patchSlice(
  { api }: Testbed,
  group: ServiceGroup,
  index: number,
  pods: readonly object[],
): Promise<void> {
  const path = `${slicesPath(index)}/${sliceName(group, index)}?${AS_CONTROLLER_MANAGER}`;
  await api.call("PATCH", path, { metadata: { annotations: changeTime() }, endpoints: pods });
}

function service(group: ServiceGroup, index: number): object {
  const name = nameOf(group, index);
  const selector = { "app.kubernetes.io/name": group.name, "app.kubernetes.io/instance": name };
  return {
    metadata: {
      name,
      labels: {
        ...selector,
        "app.kubernetes.io/managed-by": "Helm",
        "app.kubernetes.io/version": "1.16.0",
        "helm.sh/chart": `${group.name}-0.1.0`,
      },
      annotations: {
        "meta.helm.sh/release-name": name,
        "meta.helm.sh/release-namespace": teamOf(index),
        ...(group === NEW_SERVICES ? { "metallb.io/address-pool": group.name } : {}),
      },
    },
    spec: {
      type: group.type,
      selector,
      ports: [{ name: "http", port: PORT, targetPort: "http" }],
      ...(group.isLocal === true && { externalTrafficPolicy: "Local" }),
    },
  };
}

function sliceMetadata({ metadata }: ApiObject, group: ServiceGroup, index: number): object {
  const { name, uid, labels } = metadata;
  const owner = { apiVersion: "v1", kind: "Service", name, uid };
  return {
    name: sliceName(group, index),
    generateName: `${name}-`,
    labels: {
      ...labels,
      "kubernetes.io/service-name": name,
      "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io",
    },
    annotations: changeTime(),
    ownerReferences: [{ ...owner, controller: true, blockOwnerDeletion: true }],
  };
}

/** The endpoints of a Service after its first pod was replaced this many times. */
function endpoints(
  { nodes }: Pick<Testbed, "nodes">,
  group: ServiceGroup,
  index: number,
  replaced: number,
): object[] {
  return indexes(0, PODS_PER_SERVICE).map((replica) => {
    const serial = index * PODS_PER_SERVICE + replica;
    const generation = replica === 0 ? replaced : 0;
    const name = `${podPrefixOf(group, index)}${replica}x${generation}`;
    const uid = generation === 0 ? stableUid(serial) : randomUUID();
    return {
      addresses: [podIpOf(serial, generation)],
      conditions: { ready: true, serving: true, terminating: false },
      nodeName: nodes[(index + replica + generation) % nodes.length]?.name,
      targetRef: { kind: "Pod", namespace: teamOf(index), name, uid },
    };
  });
}

function podPrefixOf(group: ServiceGroup, index: number): string {
  return `${nameOf(group, index)}-7d9c6b5f48-`;
}

function podIpOf(serial: number, generation: number): string {
  return `10.${128 + generation}.${serial >> 8}.${serial & 255}`;
}

function stableUid(serial: number): string {
  return `00000000-0000-4000-8000-${String(serial).padStart(12, "0")}`;
}

function changeTime(): object {
  return { "endpoints.kubernetes.io/last-change-trigger-time": new Date().toISOString() };
}

function nameOf(group: ServiceGroup, index: number): string {
  return `${group.name}-${String(index).padStart(5, "0")}`;
}

function sliceName(group: ServiceGroup, index: number): string {
  return `${nameOf(group, index)}-x7k2p`;
}

/** The namespace of a Service. */
function teamOf(index: number): string {
  return `team-${index % NAMESPACES}`;
}

function slicesPath(index: number): string {
  return `/apis/discovery.k8s.io/v1/namespaces/${teamOf(index)}/endpointslices`;
}

function indexes(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, offset) => from + offset);
}

async function inParallel<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  const limit = pLimit(IN_FLIGHT);
  await limit.map(items, (item) => work(item));
}
