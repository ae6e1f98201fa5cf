/** Finds the addresses of a Service, their pool, and the advertisements that apply to them. */
import type { Config, L2Advertisement, Labels, Pool } from "../config/config.ts";
import { matchesAny } from "../config/label-selector.ts";
import { RangeSet } from "../config/range-set.ts";
import { memoize } from "../memoize.ts";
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

type Advertisement = Pick<L2Advertisement, "pools" | "serviceSelectors">;

/** The advertisements that include each pool, by the pool's name. */
const advertisementsByPool = memoize((advertisements: readonly Advertisement[]) => {
  const byPool = new Map<string, Advertisement[]>();
  for (const advertisement of advertisements) {
    for (const name of advertisement.pools) {
      const known = byPool.get(name);
      if (known === undefined) byPool.set(name, [advertisement]);
      else known.push(advertisement);
    }
  }
  return byPool;
});

/** The first pool that has each address, and the pools that declare addresses of others. */
const poolIndexOf = memoize((pools: Config["pools"]) => {
  const byAddress = new RangeSet<Pool>();
  for (const pool of pools.values()) for (const range of pool.ranges) byAddress.add(range, pool);
  return { byAddress, declaring: [...pools.values()].filter((pool) => pool.declared) };
});

/**
 * The advertisements that include the pool and match the labels of the Service, whatever nodes they
 * select. While the user splits or renames a pool, the pool can be without advertisements for a
 * moment. Then the advertisements of an overlapping pool apply, or those of the pool that the
 * address came from.
 */
export function advertisementsFor<T extends Advertisement>(
  service: { readonly labels: Labels; readonly pool?: string | undefined },
  { name, overlapping = [] }: PoolWithOverlaps,
  advertisements: readonly T[],
): T[] {
  const byPool = advertisementsByPool(advertisements) as ReadonlyMap<string, readonly T[]>;
  const former = service.pool === undefined ? [] : [service.pool];
  for (const each of [name, ...(byPool.has(name) ? [] : overlapping), ...former]) {
    const found = (byPool.get(each) ?? []).filter(({ serviceSelectors }) =>
      matchesAny(serviceSelectors, service.labels),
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
  const { byAddress, declaring } = poolIndexOf(config.pools);
  const hasAll = (ranges: Pool["ranges"] = []): boolean =>
    addresses.every((address) => ranges.some((range) => rangeContains(range, address)));
  const owners = addresses.map((address) => byAddress.noteAt(address));
  const areInPools = !owners.includes(undefined);
  // A speaker can keep former pools beside the new ones, so a later pool may have all addresses.
  const candidates = new Set(owners).size === 1 ? owners : config.pools.values();
  const pool = areInPools ? [...candidates].find((each) => hasAll(each?.ranges)) : undefined;
  if (pool === undefined) {
    const former = service.pool === undefined ? undefined : config.pools.get(service.pool);
    return former?.hasError === true || areInPools ? former : undefined;
  }
  const overlapping = declaring.filter(({ declared }) => hasAll(declared)).map(({ name }) => name);
  return { ...pool, overlapping };
}
