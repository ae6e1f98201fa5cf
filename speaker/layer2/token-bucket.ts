/** A token bucket for an interface: at most `perSecond` frames in any second, `burst` at once. */

import { type Instant, LONG_AGO } from "../state-machine/machine.ts";

export interface RateLimit {
  readonly perSecond: number;
  readonly burst: number;
}

/**
 * The cost of a frame, minus a rounding error. Otherwise, a wake-up exactly at the refill could
 * find 0.9999 and wait again.
 */
const ONE_TOKEN = 1 - 1e-6;

export class TokenBucket {
  readonly #burst: number;
  readonly #perMs: number;
  #left: number;
  #filledAt: Instant = LONG_AGO;

  constructor({ perSecond, burst }: RateLimit) {
    this.#burst = burst;
    // A second that begins with a full budget must not exceed the maximum either.
    this.#perMs = (perSecond - burst) / 1000;
    this.#left = burst;
  }

  /** Whether a frame can be sent now. If so, it counts as sent. */
  trySpend(now: Instant): boolean {
    this.#left = Math.min(this.#burst, this.#left + (now - this.#filledAt) * this.#perMs);
    this.#filledAt = now;
    if (this.#left < ONE_TOKEN) return false;
    this.#left = Math.max(0, this.#left - 1);
    return true;
  }

  /**
   * When to send again, as of the latest `trySpend`. Once the budget is used up, the sender waits
   * until half a burst can be sent, because waking up for each frame costs more than sending it.
   */
  readyAt(): Instant {
    if (this.#left >= ONE_TOKEN) return this.#filledAt;
    return this.#filledAt + (Math.ceil(this.#burst / 2) - this.#left) / this.#perMs;
  }
}
