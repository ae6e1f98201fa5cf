/** A Service with its endpoints, its pool, and the nodes that announce it. */
import type { Pool } from "../../config/config.ts";
import { type EndpointSlice, type Service, splitKey } from "../../kube/objects.ts";
import { nonEmpty } from "../../non-empty.ts";
import {
  parseIngress,
  poolOf,
  type ServiceInfo,
  type Serving,
  servingOf,
} from "../../placement/eligibility.ts";
import { portsOf } from "../../placement/external-ips.ts";
import { endpointInfo, serviceInfo, tcpPortsOf } from "../../placement/object-info.ts";
import type { LeaderStatus, RouteStatus } from "../../status/parse-statuses.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import { listOf } from "../wording.ts";

/** A Service, and what the speakers report about it. */
export interface ServiceState {
  readonly info: ServiceInfo;
  /** For example "80/TCP". */
  readonly ports: readonly string[];
  readonly tcpPorts: readonly number[];
  readonly serving: Serving;
  /** The Service has pods, ready or not. */
  readonly hasPods: boolean;
  /** The pods have no port with the name in the Service's targetPort. */
  readonly lacksPort: boolean;
  /**
   * The Service's selector, in the syntax of kubectl's `--selector`. Undefined if the Service has
   * none.
   */
  readonly selector: string | undefined;
  readonly leader: Pick<LeaderStatus, "node" | "test"> | undefined;
  /** The nodes that plan to announce the Service over BGP, even if their sessions are down. */
  readonly routes: readonly Pick<RouteStatus, "node" | "peers">[];
}

/** Reads a Service and its EndpointSlices. */
export function backendsOf(
  service: Service,
  slices: readonly EndpointSlice[],
): Pick<
  ServiceState,
  "info" | "ports" | "tcpPorts" | "serving" | "hasPods" | "lacksPort" | "selector"
> {
  const endpoints = slices.flatMap(endpointInfo);
  const used = slices.filter((slice) => (slice.endpoints ?? []).length > 0);
  // Informers drop `ports` unless the list is empty, so an absent list doesn't mean "no ports".
  const lacksPort =
    used.length > 0 && used.every(({ ports }) => ports === null || ports?.length === 0);
  const selector = Object.entries(service.spec.selector ?? {})
    .map(([key, value]) => `${key}=${value}`)
    .join(",");
  return {
    info: serviceInfo(service),
    ports: portsOf(service),
    tcpPorts: tcpPortsOf(service),
    serving: servingOf(endpoints),
    hasPods: endpoints.length > 0,
    lacksPort,
    selector: nonEmpty(selector),
  };
}

/** The pool with the addresses of the Service. */
export function poolOfService(
  info: ServiceInfo,
  { parts: { config } }: ClusterInfo,
): Pool | undefined {
  const addresses = parseIngress(info.ingress) ?? [];
  return addresses.length === 0 ? undefined : poolOf(config, info, addresses);
}

export function addressesOf({ ingress }: Pick<ServiceInfo, "ingress">): string {
  return listOf(ingress.map((address) => address ?? "a host name"));
}

/** Splits the key of a Service. `service` has the arguments that name the Service for kubectl. */
export function named({ key }: Pick<ServiceInfo, "key">): {
  readonly namespace: string;
  readonly name: string;
  readonly service: string;
} {
  const { namespace, name } = splitKey(key);
  return { namespace, name, service: `${name} --namespace ${namespace}` };
}
