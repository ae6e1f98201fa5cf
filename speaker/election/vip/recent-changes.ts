/** The nodes on which something has just changed. That doesn't count against a leader yet. */

import type { Instant } from "../../machine.ts";
import { MAX_DELAYS } from "../timing.ts";

export class RecentChanges {
  readonly #delayMs: number;
  /** By node: when its change counts, and how far more changes can delay that. */
  readonly #nodes = new Map<string, { readonly until: Instant; readonly latest: Instant }>();

  constructor(delayMs: number) {
    this.#delayMs = delayMs;
  }

  has(node: string): boolean {
    return this.#nodes.has(node);
  }

  add(node: string, now: Instant): void {
    const latest = this.#nodes.get(node)?.latest ?? now + MAX_DELAYS * this.#delayMs;
    this.#nodes.set(node, { until: Math.min(now + this.#delayMs, latest), latest });
  }

  /** Lets the changes count that are due at this time. Returns true if there were any. */
  settle(now: Instant): boolean {
    const before = this.#nodes.size;
    for (const [node, { until }] of this.#nodes) if (until <= now) this.#nodes.delete(node);
    return this.#nodes.size < before;
  }
}
