/**
 * The clocks of one simulated node. Both are a little too fast or too slow, and the wall clock can
 * be set.
 */

import type { Instant } from "../../speaker/state-machine/machine.ts";

/** Wall clock time at the start of a run, Unix ms. */
export const START_UNIX_MS = 1_790_000_000_000;

/** Converts between the virtual time of the run and the monotonic and wall clocks of one node. */
export class LocalClock {
  readonly #origin: Instant;
  readonly #rate: number;
  /** How long the clocks have been stopped in all, in milliseconds of the run. */
  #stoodMs = 0;
  /** How far the wall clock is ahead, in ms. */
  wallOffsetMs: number;

  /**
   * Creates clocks that run too fast by `ratePpm` parts per million. `origin` is the monotonic time
   * at the start of the run.
   */
  constructor({
    origin,
    ratePpm,
    wallOffsetMs,
  }: {
    readonly origin: Instant;
    readonly ratePpm: number;
    readonly wallOffsetMs: number;
  }) {
    this.#origin = origin;
    this.#rate = 1 + ratePpm / 1e6;
    this.wallOffsetMs = wallOffsetMs;
  }

  /**
   * Records that the clocks were stopped for the last `ms`, as a hypervisor can stop those of a
   * guest that it pauses.
   */
  standStill(ms: number): void {
    this.#stoodMs += ms;
  }

  /** The node's monotonic time at a time of the run. */
  local(at: Instant): Instant {
    return this.#origin + (at - this.#stoodMs) * this.#rate;
  }

  /** The time of the run at which the node's monotonic clock has this value. */
  real(local: Instant): Instant {
    return (local - this.#origin) / this.#rate + this.#stoodMs;
  }

  /** Unix ms when the monotonic clock shows `local`. */
  wallMs(local: Instant): number {
    return Math.floor(START_UNIX_MS + this.wallOffsetMs + local - this.#origin);
  }
}
