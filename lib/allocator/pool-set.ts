/** The pools of one configuration, with a lookup from an address to its pool. */
import type { Pool } from "../config/config.ts";
import { RangeSet } from "../config/range-set.ts";
import { includesAddress, type IpAddress, type IpFamily } from "../net/ip-address.ts";
import type { Allocation } from "./allocation.ts";
import { PoolRange } from "./pool-range.ts";

/** Largest count that a status field can carry (int64). */
export const MAX_COUNT = 2n ** 63n - 1n;

/** The numbers of addresses of one pool and IP family. None is higher than 2^63-1. */
export interface AddressCount {
  readonly total: bigint;
  readonly inUse: bigint;
  readonly available: bigint;
}

/** The configured address pools, with their ranges and the number of addresses in use. */
export class PoolSet {
  /** The pools by name, in alphabetical order. */
  readonly byName: ReadonlyMap<string, Pool>;
  /** The ranges of each pool, in the order of its spec. */
  readonly #rangesOf = new Map<string, readonly PoolRange[]>();
  /** The ranges of all pools. They never overlap, which lib/config/ checks. */
  readonly #all = new RangeSet<PoolRange>();

  constructor(pools: ReadonlyMap<string, Pool>) {
    this.byName = pools;
    for (const pool of pools.values()) {
      const ranges = pool.ranges.map((range) => {
        const own = new PoolRange(pool, range);
        this.#all.add(range, own);
        return own;
      });
      this.#rangesOf.set(pool.name, ranges);
    }
  }

  /** The range that has the address, or undefined. */
  rangeOf(address: IpAddress): PoolRange | undefined {
    const range = this.#all.noteAt(address);
    return range?.owns(address) === true ? range : undefined;
  }

  /**
   * The pool that contains all these addresses, or undefined. A pool whose spec has an error still
   * counts as containing the addresses of `allocation`, if that was made from this pool.
   */
  poolOfAll(addresses: readonly IpAddress[], allocation?: Allocation): Pool | undefined {
    const [first, ...others] = addresses.map((address) => this.rangeOf(address)?.pool);
    if (first !== undefined && others.every((pool) => pool === first)) return first;
    const former = allocation && this.byName.get(allocation.pool);
    if (allocation === undefined || former?.hasError !== true) return undefined;
    return addresses.every((each) => includesAddress(allocation.addresses, each))
      ? former
      : undefined;
  }

  /** The pool's ranges of the family, in the order of its spec. */
  rangesIn(pool: string, family: IpFamily): readonly PoolRange[] {
    return (this.#rangesOf.get(pool) ?? []).filter((range) => range.family === family);
  }

  /**
   * The pools with autoAssign that admit a Service, in the order in which it tries them. The first
   * group has those with a serviceAllocation, by priority. The second group has the rest, by name.
   */
  automatic(admits: (pool: Pool) => boolean): readonly (readonly Pool[])[] {
    const pools = [...this.byName.values()].filter((pool) => pool.autoAssign && admits(pool));
    // The sort is stable: pools with the same priority stay in the order of their names.
    const restricted = pools
      .filter(({ serviceAllocation }) => serviceAllocation !== undefined)
      .sort((a, b) => priorityOf(a) - priorityOf(b));
    return [restricted, pools.filter(({ serviceAllocation }) => serviceAllocation === undefined)];
  }

  /** Counts the pool's addresses of one family. All numbers are zero if there is no such pool. */
  count(pool: string, family: IpFamily): AddressCount {
    const ranges = this.rangesIn(pool, family);
    const usable = ranges.reduce((sum, range) => sum + range.usable, 0n);
    const inUse = ranges.reduce((sum, range) => sum + range.inUse, 0n);
    const total = usable > MAX_COUNT ? MAX_COUNT : usable;
    return { total, inUse, available: total - inUse };
  }
}

/** The sort key of a pool: its priority, the lowest first. 0 means no priority, and comes last. */
function priorityOf({ serviceAllocation }: Pool): number {
  const priority = serviceAllocation?.priority ?? 0;
  return priority === 0 ? Number.MAX_SAFE_INTEGER : priority;
}
