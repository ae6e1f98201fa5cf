/**
 * Parses IPAddressPools and L2Advertisements into a Config and a list of errors. Unknown
 * fields are ignored. Pure, and never throws.
 */
import type { CustomResource } from "../kube/objects.ts";
import { checkEach } from "./check-each.ts";
import type { Config, Pool, ParseResult } from "./config.ts";
import { readIpAddressPool, withoutOverlaps } from "./ip-address-pool.ts";
import { readL2Advertisement } from "./l2-advertisement.ts";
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
  const l2Advertisements = checkEach({
    kind: "L2Advertisement",
    objects: resources.l2Advertisements,
    previous: new Map(
      previous?.l2Advertisements.map((advertisement) => [advertisement.name, advertisement]),
    ),
    read: (object, errors) => readL2Advertisement(object, errors, selectable),
    resolveConflicts: (advertisement) =>
      withDeletedPools(advertisement, previous?.l2Advertisements, resources.pools),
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
export function withDeletedPools<
  T extends { readonly name: string; readonly pools: readonly string[] },
>(advertisement: T, previous: readonly T[] = [], pools: readonly CustomResource[] = []): T {
  const former = previous.find(({ name }) => name === advertisement.name)?.pools ?? [];
  const deleted = former.filter(
    (name) =>
      pools.every(({ metadata }) => metadata.name !== name) && !advertisement.pools.includes(name),
  );
  return deleted.length === 0
    ? advertisement
    : { ...advertisement, pools: [...advertisement.pools, ...deleted].sort() };
}
