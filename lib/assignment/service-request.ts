/** What a Service requests, read from its spec and annotations. Pure. */

import type { AllocationRequest, AddressConstraints } from "../allocator/allocation.ts";
import { addressList } from "../allocator/refusals.ts";
import { compareText } from "../compare-text.ts";
import {
  ANNOTATION_PREFIX,
  LOAD_BALANCER_IPS,
  readServiceAnnotations,
} from "../config/annotations.ts";
import type { Labels } from "../config/config.ts";
import { messageOf } from "../error-message.ts";
import { keyOf, namespacedNameOf, type Service } from "../kube/objects.ts";
import { familyOf, type IpAddress, type IpFamily, parseIpAddress } from "../net/ip-address.ts";
import { nonEmpty } from "../non-empty.ts";
import { poolAdmits } from "./pool-access.ts";

/** Whether a Service wants addresses from Herald, and if so, which ones. */
export type ServiceRequest =
  /** The Service belongs to another load balancer. */
  | { readonly kind: "foreign" }
  /** The Service isn't of type LoadBalancer, so it gets no address. */
  | { readonly kind: "none" }
  /** With this spec, the Service can't have any address, including its current one. */
  | {
      readonly kind: "impossible";
      readonly reason: "NoClusterIp" | "NotEnoughClusterIps";
      readonly message: string;
    }
  /** The requested IPs are malformed. The Service keeps its current addresses. */
  | { readonly kind: "unreadable"; readonly message: string; readonly request: AddressConstraints }
  | { readonly kind: "wanted"; readonly request: AllocationRequest };

/**
 * Parses what a Service requests from its spec and annotations. `lbClass` is the loadBalancerClass
 * that Herald serves, or undefined if it serves the Services without a class.
 */
export function readServiceRequest(
  service: Service,
  lbClass: string | undefined,
  namespaceLabels: Labels,
): ServiceRequest {
  if (service.spec.type !== "LoadBalancer") return { kind: "none" };
  if (nonEmpty(service.spec.loadBalancerClass) !== lbClass) return { kind: "foreign" };
  const families = familiesOf(service);
  if (families.length === 0) {
    return {
      kind: "impossible",
      reason: "NoClusterIp",
      message:
        "The Service has no cluster IP yet. Herald assigns an address as soon as it has one.",
    };
  }
  const policy = service.spec.ipFamilyPolicy ?? "SingleStack";
  if (policy === "RequireDualStack" && families.length < 2) {
    return {
      kind: "impossible",
      reason: "NotEnoughClusterIps",
      message:
        "The ipFamilyPolicy is RequireDualStack, but the Service has a cluster IP of one " +
        "family only. Change the policy, or turn on dual-stack networking in the cluster.",
    };
  }
  const annotations = readServiceAnnotations(service.metadata);
  const client = {
    namespace: namespacedNameOf(service.metadata).namespace,
    namespaceLabels,
    labels: service.metadata.labels,
  };
  const specIp = nonEmpty(service.spec.loadBalancerIP);
  const annotatedIps = nonEmpty(annotations.loadBalancerIps);
  const isRequested = specIp !== undefined || annotatedIps !== undefined;
  const keep: AddressConstraints = {
    service: keyOf(service),
    families,
    preferDualStack: policy === "PreferDualStack",
    admits: (pool) => poolAdmits(pool, client),
    ...readSharing(service, nonEmpty(annotations.allowSharedIp), isRequested),
  };
  try {
    const addresses = readAddresses(specIp, annotatedIps);
    const pool = nonEmpty(annotations.addressPool);
    return { kind: "wanted", request: { ...keep, addresses, pool } };
  } catch (error) {
    const reason = messageOf(error);
    return {
      kind: "unreadable",
      message: `Herald can't use the requested address: ${reason}. Correct the request.`,
      request: keep,
    };
  }
}

/** Whether the Service offers to share its address. */
export function hasSharingKey({ metadata }: Service): boolean {
  return nonEmpty(readServiceAnnotations(metadata).allowSharedIp) !== undefined;
}

/**
 * The sharing config of a Service with a sharing key. With the traffic policy Local, the pods that
 * the Service selects decide which nodes take its traffic, so the selector is part of the config.
 */
function readSharing(
  { spec }: Service,
  key: string | undefined,
  isRequested: boolean,
): Pick<AddressConstraints, "sharing"> {
  if (key === undefined) return {};
  const isLocal = spec.externalTrafficPolicy === "Local";
  const selector = isLocal
    ? Object.entries(spec.selector ?? {}).sort(([a], [b]) => compareText(a, b))
    : [];
  const ports = (spec.ports ?? []).map(({ protocol, port }) => `${protocol ?? "TCP"}/${port}`);
  const backend = selector.length === 0 ? "" : JSON.stringify(selector);
  return { sharing: { key, backend, ports: new Set(ports), isRequested } };
}

/** The families of the cluster IPs. Kubernetes lists the primary one first. */
function familiesOf(service: Service): IpFamily[] {
  const texts = service.spec.clusterIPs ?? [];
  const families = new Set<IpFamily>();
  for (const text of texts.map(nonEmpty)) {
    if (text !== undefined && text !== "None") families.add(familyOf(text));
  }
  return [...families];
}

/**
 * Parses the IPs that a Service requests in `spec.loadBalancerIP` or in the annotation.
 *
 * @throws Error whose message is a clause for the user.
 */
function readAddresses(specIp: string | undefined, annotation: string | undefined): IpAddress[] {
  const hasSpecIp = specIp !== undefined;
  if (annotation === undefined) {
    return hasSpecIp ? [parseIpAddress(specIp)] : [];
  }
  if (hasSpecIp) {
    throw new Error(
      "the Service has both spec.loadBalancerIP and the annotation " +
        `${ANNOTATION_PREFIX}${LOAD_BALANCER_IPS}, and only one is allowed`,
    );
  }
  // Three addresses are too many already, and the annotation may have thousands.
  const entries = annotation.split(",", 3).map((text) => text.trim());
  if (entries.includes("")) {
    throw new Error(`${ANNOTATION_PREFIX}${LOAD_BALANCER_IPS} ${whyEmptyEntry(annotation.trim())}`);
  }
  const addresses = entries.map(parseIpAddress);
  if (new Set(addresses.map(({ family }) => family)).size !== addresses.length) {
    throw new Error(
      `${ANNOTATION_PREFIX}${LOAD_BALANCER_IPS} takes one address, ` +
        `or one IPv4 and one IPv6 address, not ${addressList(addresses)}`,
    );
  }
  return addresses;
}

/** Why a list has an empty entry, as a predicate. Spaces around its entries are no mistake. */
function whyEmptyEntry(list: string): string {
  if (list === "") return "has only spaces or line breaks";
  if (list.endsWith(",")) return "ends with a comma";
  return list.startsWith(",") ? "starts with a comma" : "has two commas in a row";
}
