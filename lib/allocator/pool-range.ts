/**
 * One range of a pool. It finds its lowest free address without walking the range, which may be a
 * /8 or a /64. With `avoidBuggyIPs`, it skips IPv4 addresses that end in .0 or .255.
 */
import type { Pool } from "../config/config.ts";
import { invariant } from "../invariant.ts";
import type { IpAddress, IpFamily, IpRange } from "../net/ip-address.ts";

/** One entry of a pool's `spec.addresses`, with the state to find its lowest free address. */
export class PoolRange {
  readonly pool: Pool;
  readonly family: IpFamily;
  /** How many addresses the range can assign. */
  readonly usable: bigint;
  /** How many addresses are in use. An address that several Services share counts once. */
  inUse = 0n;
  readonly #first: bigint;
  readonly #last: bigint;
  readonly #avoidsBuggyIps: boolean;
  /** Every usable address below this one is taken or in `#freed`. */
  #next: bigint;
  /** Addresses below `#next` that were freed, the highest first. Some may be in use again. */
  readonly #freed: bigint[] = [];

  constructor(pool: Pool, { family, first, last }: IpRange) {
    this.pool = pool;
    this.family = family;
    this.#first = first;
    this.#last = last;
    this.#next = first;
    this.#avoidsBuggyIps = pool.avoidBuggyIps && family === "IPv4";
    const buggy = this.#avoidsBuggyIps
      ? countEndingIn(0n, first, last) + countEndingIn(255n, first, last)
      : 0n;
    this.usable = last - first + 1n - buggy;
  }

  /** Whether the address is in the range and can be assigned. */
  owns({ family, value }: IpAddress): boolean {
    return (
      family === this.family && this.#first <= value && value <= this.#last && !this.#isBuggy(value)
    );
  }

  /** The lowest address that isn't taken, or undefined when the range is full. */
  lowestFree(isTaken: (address: IpAddress) => boolean): IpAddress | undefined {
    const { family } = this;
    for (let value = this.#freed.at(-1); value !== undefined; value = this.#freed.at(-1)) {
      if (!isTaken({ family, value })) return { family, value };
      this.#freed.pop();
    }
    while (
      this.#next <= this.#last &&
      (this.#isBuggy(this.#next) || isTaken({ family, value: this.#next }))
    ) {
      this.#next += 1n;
    }
    return this.#next <= this.#last ? { family, value: this.#next } : undefined;
  }

  /** Records that an address isn't in use any more. */
  free(value: bigint): void {
    invariant(this.inUse > 0n, "a pool frees only addresses that it counts as in use");
    this.inUse -= 1n;
    this.reconsider(value);
  }

  /** Makes `lowestFree` try an address again that it may have skipped. */
  reconsider(value: bigint): void {
    if (value >= this.#next) return;
    let low = 0;
    let high = this.#freed.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#freed[middle] ?? 0n) > value) low = middle + 1;
      else high = middle;
    }
    if (this.#freed[low] !== value) this.#freed.splice(low, 0, value);
  }

  /** Some old clients take addresses that end in .0 or .255 for network and broadcast addresses. */
  #isBuggy(value: bigint): boolean {
    const octet = value & 0xffn;
    return this.#avoidsBuggyIps && (octet === 0n || octet === 255n);
  }
}

function countEndingIn(octet: bigint, first: bigint, last: bigint): bigint {
  const below = (end: bigint): bigint => (end - octet + 255n) / 256n;
  return below(last + 1n) - below(first);
}
