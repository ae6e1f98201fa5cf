/**
 * Whether the network delivers anything to this node. If it doesn't, the silence of other nodes
 * proves nothing. Otherwise, a switch that forwards nothing for a while would look like the death
 * of all nodes.
 */

import type { Instant } from "../../machine.ts";
import type { DetectionProfile } from "./failure-detector-protocol.ts";

/**
 * Number of heartbeat intervals without any frame after which the others get as many intervals to
 * send something.
 */
const PATIENCE_BEATS = 2;
/**
 * After a silence of this length, one frame from another host is enough, because there may be few
 * others in the network.
 */
export const SURE_AFTER_MS = 10_000;

export class Reception {
  readonly #askAfterMs: number;
  readonly #patienceMs: number;
  #lastAt: Instant = -Infinity;
  /**
   * Before this time, the others haven't had a chance to send something since the network works
   * again.
   */
  #reliableFrom: Instant = -Infinity;

  constructor({ askAfterMs, beatIntervalMs }: DetectionProfile) {
    this.#askAfterMs = askAfterMs;
    this.#patienceMs = PATIENCE_BEATS * beatIntervalMs;
  }

  /** Something arrived from another host. */
  received(now: Instant): void {
    if (now - this.#lastAt > this.#patienceMs) this.#reliableFrom = now + this.#patienceMs;
    this.#lastAt = now;
  }

  /**
   * True if a node that last gave a sign of life at this time is silent itself, so this node isn't
   * the one that is cut off.
   */
  provesSilenceSince(lastSignAt: Instant, now: Instant): boolean {
    if (this.#lastAt <= lastSignAt + this.#askAfterMs || now < this.#reliableFrom) return false;
    const isSteady = now - this.#lastAt <= this.#patienceMs && this.#lastAt >= this.#reliableFrom;
    return isSteady || now >= lastSignAt + SURE_AFTER_MS;
  }
}
