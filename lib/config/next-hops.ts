/**
 * Reads the next hops of an L2Advertisement: the IP addresses to which a router sends the pools'
 * traffic with ECMP.
 */
import {
  formatIpAddress,
  formatIpRange,
  type IpRange,
  parseIpAddress,
  rangeContains,
} from "../net/ip-address.ts";
import type { L2Advertisement, Pool } from "./config.ts";
import { type Field, type FieldErrors, readList } from "./field-errors.ts";
import { readRange } from "./ip-address-pool.ts";

/** Routers support at most this many ECMP paths, and most support fewer. */
const MAX_NEXT_HOPS = 64;

/** Canonical IP addresses, in the order of the spec. */
export function readNextHops(field: Field): string[] {
  const hops = new Set<string>();
  for (const entry of readList(field)) {
    const range = readRange(entry);
    if (range === undefined) continue;
    if (hops.size + Number(range.last - range.first) >= MAX_NEXT_HOPS) {
      entry.errors.add(
        entry.path,
        `${formatIpRange(range)} makes more than ${MAX_NEXT_HOPS} next hops, ` +
          "which exceeds the ECMP limit of routers. Use a smaller range",
      );
      return [];
    }
    for (const address of addressesOf(range)) hops.add(address);
  }
  return [...hops];
}

function addressesOf({ family, first, last }: IpRange): string[] {
  return Array.from({ length: Number(last - first) + 1 }, (_, index) =>
    formatIpAddress({ family, value: first + BigInt(index) }),
  );
}

/**
 * Adds an error if a pool has one of the next hops. They stay in use, because the traffic of whole
 * pools depends on them.
 */
export function checkNextHops(
  { nextHops = [] }: L2Advertisement,
  errors: FieldErrors,
  pools: Iterable<Pool>,
): void {
  for (const { name, ranges } of pools) {
    const taken = nextHops.find((address) =>
      ranges.some((range) => rangeContains(range, parseIpAddress(address))),
    );
    if (taken !== undefined) {
      errors.addConflict(
        "spec.nextHops",
        `${taken} is in the pool ${JSON.stringify(name)}, so a Service can get it. ` +
          "Use next hops outside of all pools",
      );
    }
  }
}
