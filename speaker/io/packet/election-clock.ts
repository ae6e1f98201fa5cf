/**
 * The time of the leader election. It stands still while a timeout is due, but messages wait to be
 * read. So a speaker with too little CPU time doesn't act on old claims, and sends no probes that
 * would put the others further behind. All its waits grow alike, and keep their order. This has the
 * purpose of Lifeguard's local health multiplier (Dadgar, Phillips, and Currey, 2018).
 */

import type { Instant } from "../../machine.ts";

/** A longer pause of this process always counts, because the others may have declared it dead. */
export const LONG_PAUSE_MS = 500;

export class ElectionClock {
  readonly #clock: { now(): Instant };
  #readAt: Instant;
  #now: Instant;
  #isStopped = false;

  constructor(clock: { now(): Instant }) {
    this.#clock = clock;
    this.#readAt = clock.now();
    this.#now = this.#readAt;
  }

  /** Never goes back. */
  now(): Instant {
    const readAt = this.#clock.now();
    const elapsedMs = readAt - this.#readAt;
    this.#readAt = readAt;
    if (!this.#isStopped || elapsedMs > LONG_PAUSE_MS) this.#now += elapsedMs;
    return this.#now;
  }

  setStopped(isStopped: boolean): void {
    this.now();
    this.#isStopped = isStopped;
  }
}
