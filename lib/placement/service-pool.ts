/** Finds the addresses of a Service, their pool, and the advertisements that apply to them. */
import type { Config, L2Advertisement, Labels, Pool } from "../config/config.ts";
import { matchesAny } from "../config/label-selector.ts";
import {
  compareIpAddresses,
  formatIpAddress,
  type IpAddress,
  rangeContains,
  tryParseIpAddress,
} from "../net/ip-address.ts";

/**
 * The addresses in a Service's status in a fixed order: IPv4 before IPv6. The order of the entries
 * can change while nothing else does. Undefined if an entry isn't an address.
 */
export function parseIngress(
  ingress: readonly (string | undefined)[],
): readonly IpAddress[] | undefined {
  const byText = new Map<string, IpAddress>();
  for (const text of ingress) {
    const address = text === undefined ? undefined : tryParseIpAddress(text);
    if (address === undefined) return undefined;
    byText.set(formatIpAddress(address), address);
  }
  return [...byText.values()].sort(compareIpAddresses);
}

/** A pool, and the names of the pools that declare the same addresses. */
export type PoolWithOverlaps = Pick<Pool, "name"> & { readonly overlapping?: readonly string[] };

/**
 * The advertisements that include the pool and match the labels of the Service, whatever nodes they
 * select. While the user splits or renames a pool, the pool can be without advertisements for a
 * moment. Then the advertisements of an overlapping pool apply, or those of the pool that the
 * address came from.
 */
export function advertisementsFor<T extends Pick<L2Advertisement, "pools" | "serviceSelectors">>(
  service: { readonly labels: Labels; readonly pool?: string | undefined },
  { name, overlapping = [] }: PoolWithOverlaps,
  advertisements: readonly T[],
): T[] {
  const isIncluded = advertisements.some(({ pools }) => pools.includes(name));
  const former = service.pool === undefined ? [] : [service.pool];
  for (const each of [name, ...(isIncluded ? [] : overlapping), ...former]) {
    const found = advertisements.filter(
      ({ pools, serviceSelectors }) =>
        pools.includes(each) && matchesAny(serviceSelectors, service.labels),
    );
    if (found.length > 0) return found;
  }
  return [];
}

/**
 * The pool that contains all the addresses of the Service. If there is none, returns the pool that
 * the controller took them from, but only if that pool has an error, or if the addresses are in
 * different pools now.
 */
export function poolOf(
  config: Config,
  service: { readonly pool?: string | undefined },
  addresses: readonly IpAddress[],
): (Pool & PoolWithOverlaps) | undefined {
  const pools = [...config.pools.values()];
  const has = (ranges: Pool["ranges"], address: IpAddress): boolean =>
    ranges.some((range) => rangeContains(range, address));
  const pool = pools.find(({ ranges }) => addresses.every((address) => has(ranges, address)));
  if (pool === undefined) {
    const former = service.pool === undefined ? undefined : config.pools.get(service.pool);
    const isInSomePool = (address: IpAddress): boolean =>
      pools.some(({ ranges }) => has(ranges, address));
    return former?.hasError === true || addresses.every(isInSomePool) ? former : undefined;
  }
  const overlapping = pools
    .filter(
      ({ declared }) =>
        declared !== undefined && addresses.every((address) => has(declared, address)),
    )
    .map(({ name }) => name);
  return { ...pool, overlapping };
}
