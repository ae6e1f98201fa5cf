/**
 * The users' objects: pools, Services as Helm installs them, and EndpointSlices as the controller
 * manager writes them, with three pods each.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { ApiObject } from "../../lab/kubelet/api.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { RequestLimiter } from "../../lib/kube/transport/request-limiter.ts";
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

/** Creates the IPAddressPool for a group of Services. */
export async function createPool(testbed: Testbed, group: ServiceGroup): Promise<void> {
  const vips = vipsOf(group);
  await createResource(testbed, "IPAddressPool", "ipaddresspools", {
    name: group.name,
    spec: { addresses: [`${vips[0]}-${vips.at(-1)}`], autoAssign: group !== NEW_SERVICES },
  });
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
    const path = `${slicesPath(index)}/${sliceName(group, index)}?${AS_CONTROLLER_MANAGER}`;
    await testbed.api.call("PATCH", path, {
      metadata: { annotations: changeTime() },
      endpoints: endpoints(testbed, group, index, replaced),
    });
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
      metadata: { annotations: { "metallb.io/ip-allocated-from-pool": group.name } },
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
  const apiVersion = "metallb.io/v1beta1";
  const path = `/apis/${apiVersion}/namespaces/${HERALD_NAMESPACE}/${plural}`;
  await api.call("POST", path, { apiVersion, kind, metadata: { name }, spec });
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
    spec: { type: group.type, selector, ports: [{ name: "http", port: PORT, targetPort: "http" }] },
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
  { nodes }: Testbed,
  group: ServiceGroup,
  index: number,
  replaced: number,
): object[] {
  return indexes(0, PODS_PER_SERVICE).map((replica) => {
    const serial = index * PODS_PER_SERVICE + replica;
    const generation = replica === 0 ? replaced : 0;
    const name = `${nameOf(group, index)}-7d9c6b5f48-${replica}x${generation}`;
    const uid = generation === 0 ? stableUid(serial) : randomUUID();
    return {
      addresses: [`10.${128 + generation}.${serial >> 8}.${serial & 255}`],
      conditions: { ready: true, serving: true, terminating: false },
      nodeName: nodes[(index + replica + generation) % nodes.length]?.name,
      targetRef: { kind: "Pod", namespace: teamOf(index), name, uid },
    };
  });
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
  const limiter = new RequestLimiter(IN_FLIGHT);
  await Promise.all(items.map((item) => limiter.run(() => work(item))));
}
