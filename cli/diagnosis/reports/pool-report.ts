/** How full a pool is, and what announces it. */
import type { CustomResource } from "../../../lib/kube/objects.ts";
import { fieldsOf, numberOf, textOf } from "../../../lib/status/parse-statuses.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** The size, the usage, and the advertisements of one IPAddressPool. */
export interface PoolReport {
  readonly name: string;
  /** The pool's ranges as the user wrote them, for example "10.0.0.0/24". */
  readonly addresses: readonly string[];
  readonly ipv4: PoolUse;
  readonly ipv6: PoolUse;
  /** Names of the advertisements that include the pool. */
  readonly l2Advertisements: readonly string[];
  readonly bgpAdvertisements: readonly string[];
}

/**
 * How many of a pool's addresses in one IP family are used and free. For a large IPv6 pool, `free`
 * is inexact, because a JSON number has too few digits.
 */
export interface PoolUse {
  readonly used: number;
  readonly free: number;
}

/** Builds the report of an IPAddressPool from its spec and the counters in its status. */
export function poolReport(
  { metadata: { name }, spec, status }: CustomResource,
  { cluster }: ClusterView,
): PoolReport {
  const { config, bgp } = cluster.parts;
  const { addresses } = fieldsOf(spec);
  const counters = fieldsOf(status);
  const including = (
    advertisements: readonly { readonly name: string; readonly pools: readonly string[] }[],
  ): string[] =>
    advertisements
      .filter(({ pools }) => pools.includes(name))
      .map((advertisement) => advertisement.name);
  return {
    name,
    addresses: Array.isArray(addresses) ? addresses.map(textOf) : [],
    ipv4: { used: numberOf(counters["assignedIPv4"]), free: numberOf(counters["availableIPv4"]) },
    ipv6: { used: numberOf(counters["assignedIPv6"]), free: numberOf(counters["availableIPv6"]) },
    l2Advertisements: including(config.l2Advertisements),
    bgpAdvertisements: including(bgp.advertisements),
  };
}
