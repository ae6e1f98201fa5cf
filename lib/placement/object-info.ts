/** Reads the few fields of Kubernetes objects that decide which node announces a Service. */
import { compareText } from "../compare-text.ts";
import {
  allocatedFromPoolOf,
  disablesConnectionTest,
  PREFERRED_NODE,
  readServiceAnnotations,
} from "../config/annotations.ts";
import {
  assignedAt,
  gainedAddressOf,
  hasReplaceableAddresses,
} from "../config/service-conditions.ts";
import {
  type EndpointSlice,
  keyOf,
  namespacedNameOf,
  type Node,
  type Pod,
  type Service,
  SLICE_SERVICE_LABEL,
} from "../kube/objects.ts";
import { nonEmpty } from "../non-empty.ts";
import { type ClientSample, sampleOn } from "./client-sample.ts";
import type { NodeInfo, ServiceInfo } from "./eligibility.ts";

/** The fields of a Service that placement depends on. */
export function serviceInfo(service: Service): ServiceInfo {
  const key = keyOf(service);
  const sharesAddress = readServiceAnnotations(service.metadata).allowSharedIp !== undefined;
  const gainedAddress = gainedAddressOf(service);
  const localTraffic = service.spec.externalTrafficPolicy === "Local";
  return {
    key,
    type: service.spec.type ?? "ClusterIP",
    loadBalancerClass: service.spec.loadBalancerClass,
    labels: service.metadata.labels ?? {},
    localTraffic,
    ...(localTraffic && { podsKey: podsKeyOf(service) }),
    sharesAddress,
    ...(sharesAddress && { seniorityKey: seniorityKeyOf(service) }),
    pool: allocatedFromPoolOf(service.metadata),
    preferredNode: service.metadata.annotations?.[PREFERRED_NODE],
    ...(disablesConnectionTest(service.metadata) && { disablesConnectionTest: true }),
    ingress: (service.status?.loadBalancer?.ingress ?? []).map((entry) => nonEmpty(entry.ip)),
    ...(gainedAddress !== undefined && { gainedAddress }),
    sample: sampleOf(service.spec),
    ...(hasReplaceableAddresses(service) && { isReplaceable: true }),
  };
}

function seniorityKeyOf(service: Service): string {
  const { creationTimestamp = "" } = service.metadata;
  return `${assignedAt(service) ?? creationTimestamp} ${creationTimestamp} ${keyOf(service)}`;
}

function podsKeyOf(service: Service): string {
  const selector = Object.entries(service.spec.selector ?? {});
  // Without a selector, each Service has endpoints of its own.
  if (selector.length === 0) return keyOf(service);
  const sorted = selector.sort(([a], [b]) => compareText(a, b));
  return JSON.stringify([service.metadata.namespace, sorted]);
}

function sampleOf({
  ports = [],
  loadBalancerSourceRanges = [],
}: Service["spec"]): ClientSample | undefined {
  // Each range's first address stands in for a client. Kubernetes allows spaces around a range, and
  // 0.0.0.0/0 and ::/0 begin with an address that no client can have.
  const clients = loadBalancerSourceRanges
    .map((range) => range.trim().split("/", 1).join())
    .filter((first) => first !== "0.0.0.0" && first !== "::");
  return sampleOn(ports, clients);
}

/** The ports that a connection test covers. */
export function tcpPortsOf({ spec: { ports = [] } }: Service): number[] {
  return ports.filter(({ protocol = "TCP" }) => protocol === "TCP").map(({ port }) => port);
}

/** The fields of a Node that placement depends on. */
export function nodeInfo(node: Node): NodeInfo {
  return {
    name: node.metadata.name,
    labels: node.metadata.labels ?? {},
    networkUnavailable: (node.status?.conditions ?? []).some(
      (condition) => condition.type === "NetworkUnavailable" && condition.status === "True",
    ),
    ...(node.spec?.unschedulable === true && { isCordoned: true }),
  };
}

/** Whether the condition Ready is False or Unknown. */
export function isNotReady({ status }: Node | Pod): boolean {
  return (status?.conditions ?? []).some(
    (condition) => condition.type === "Ready" && condition.status !== "True",
  );
}

/** "namespace/name" of the slice's Service. Undefined if the slice has no such label. */
export function serviceKeyOfSlice(slice: EndpointSlice): string | undefined {
  const name = nonEmpty(slice.metadata.labels?.[SLICE_SERVICE_LABEL]);
  return name === undefined ? undefined : `${namespacedNameOf(slice.metadata).namespace}/${name}`;
}

/** Whether the slice belongs to one of these Services ("namespace/name"). */
export function isSliceOfAny(slice: EndpointSlice, services: ReadonlySet<string>): boolean {
  const service = serviceKeyOfSlice(slice);
  return service !== undefined && services.has(service);
}
