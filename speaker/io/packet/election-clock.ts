/**
 * The time of the leader election. It stands still while a timeout is due, but datagrams wait to be
 * read. So a speaker with too little CPU time doesn't act on old claims, and sends no probes that
 * would put the others further behind. All its waits grow alike, and keep their order. This has the
 * purpose of Lifeguard's local health multiplier (Dadgar, Phillips, and Currey, 2018).
 */

import type { Instant } from "../../machine.ts";

/** Most turns for which a flood of datagrams delays one timeout. */
export const MAX_STOPPED_TURNS = 64;

export class ElectionClock {
  readonly #clock: { now(): Instant };
  /** The sum of all earlier stops. */
  #behindMs = 0;
  #stop: { readonly since: Instant; turns: number } | undefined;

  constructor(clock: { now(): Instant }) {
    this.#clock = clock;
  }

  /** Never goes back. */
  now(): Instant {
    return (this.#stop?.since ?? this.#clock.now()) - this.#behindMs;
  }

  /**
   * The time until `mayTimeOut` must be called. 0 during a stop, because a datagram can cancel the
   * deadline, and nothing else would end the stop.
   */
  msUntil(deadline: Instant | undefined): number {
    return this.#stop === undefined ? (deadline ?? Infinity) - this.now() : 0;
  }

  /** False if the timeout must wait for another turn. */
  mayTimeOut(hasDatagrams: boolean): boolean {
    if (hasDatagrams) {
      this.#stop ??= { since: this.#clock.now(), turns: 0 };
      this.#stop.turns += 1;
      if (this.#stop.turns <= MAX_STOPPED_TURNS) return false;
    }
    if (this.#stop !== undefined) this.#behindMs += this.#clock.now() - this.#stop.since;
    this.#stop = undefined;
    return true;
  }
}
