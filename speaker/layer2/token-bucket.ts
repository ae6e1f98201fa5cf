/** A rate limiter for frames, route lookups, and reports. The caller passes the time. */

import { type Instant, LONG_AGO } from "../state-machine/machine.ts";

/** A limit of `perSecond` events in any second, of which at most `burst` can happen at once. */
export interface RateLimit {
  readonly perSecond: number;
  readonly burst: number;
}

/**
 * The cost of one event, minus a rounding error. Otherwise, a wake-up exactly at the refill could
 * find 0.9999 tokens and wait again.
 */
const ONE_TOKEN = 1 - 1e-6;

/** Enforces a `RateLimit`. The bucket starts with `burst` tokens, and each event takes one. */
export class TokenBucket {
  readonly #burst: number;
  readonly #perMs: number;
  #left: number;
  #filledAt: Instant = LONG_AGO;

  constructor({ perSecond, burst }: RateLimit) {
    this.#burst = burst;
    // Refill more slowly than `perSecond`, so that even a second that begins with a full bucket
    // stays within the limit.
    this.#perMs = (perSecond - burst) / 1000;
    this.#left = burst;
  }

  /** Takes a token if there is one, and returns whether there was. */
  trySpend(now: Instant): boolean {
    this.#left = Math.min(this.#burst, this.#left + (now - this.#filledAt) * this.#perMs);
    this.#filledAt = now;
    if (this.#left < ONE_TOKEN) return false;
    this.#left = Math.max(0, this.#left - 1);
    return true;
  }

  /**
   * When to call `trySpend` again. If the latest call left the bucket empty, that's when half a
   * burst is available, because waking up for each frame costs more than sending it.
   */
  readyAt(): Instant {
    if (this.#left >= ONE_TOKEN) return this.#filledAt;
    return this.#filledAt + (Math.ceil(this.#burst / 2) - this.#left) / this.#perMs;
  }
}
