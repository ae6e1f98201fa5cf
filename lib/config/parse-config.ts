/**
 * Parses IPAddressPools and L2Advertisements into a Config and a list of errors. Unknown
 * fields are ignored. Pure, and never throws.
 */
import type { CustomResource } from "../kube/objects.ts";
import { checkEach } from "./check-each.ts";
import type { Config, Pool, ParseResult } from "./config.ts";
import { readIpAddressPool, withoutOverlaps } from "./ip-address-pool.ts";
import { poolsByName, readL2Advertisement, type SelectablePool } from "./l2-advertisement.ts";
import { RangeSet } from "./range-set.ts";

/** All resources in Herald's namespace that configure it, in any order. */
export interface ConfigResources {
  readonly pools: readonly CustomResource[];
  readonly l2Advertisements: readonly CustomResource[];
}

/**
 * Reads the configuration.
 *
 * @param previous The configuration in use. Its objects win conflicts.
 */
export function parseConfig(resources: ConfigResources, previous?: Config): ParseResult<Config> {
  const defined = new RangeSet<string>();
  const pools = checkEach({
    kind: "IPAddressPool",
    objects: resources.pools,
    previous: previous?.pools,
    read: readIpAddressPool,
    fallback: (name): Pool => ({
      name,
      ranges: [],
      autoAssign: false,
      avoidBuggyIps: false,
      hasError: true,
    }),
    conflictKey: ({ ranges }) => ranges,
    resolveConflicts: (pool, errors) => withoutOverlaps(pool, errors, defined),
  });
  const selectable = resources.pools.map(({ metadata }) => metadata);
  const former = new Map(previous?.l2Advertisements.map((each) => [each.name, each]));
  const l2Advertisements = checkEach({
    kind: "L2Advertisement",
    objects: resources.l2Advertisements,
    previous: former,
    read: (object, errors) => readL2Advertisement(object, errors, selectable),
    resolveConflicts: (advertisement) =>
      withDeletedPools(advertisement, former.get(advertisement.name), selectable),
  });
  return {
    config: { pools: pools.valid, l2Advertisements: [...l2Advertisements.valid.values()] },
    errors: [...pools.errors, ...l2Advertisements.errors],
  };
}

/**
 * Keeps deleted pools in the advertisement that included them, because Services keep their
 * addresses during a grace period.
 */
export function withDeletedPools<T extends { readonly pools: readonly string[] }>(
  advertisement: T,
  previous: T | undefined,
  pools: readonly SelectablePool[],
): T {
  const existing = poolsByName(pools);
  const deleted = (previous?.pools ?? []).filter(
    (name) => !existing.has(name) && !advertisement.pools.includes(name),
  );
  return deleted.length === 0
    ? advertisement
    : { ...advertisement, pools: [...advertisement.pools, ...deleted].sort() };
}
