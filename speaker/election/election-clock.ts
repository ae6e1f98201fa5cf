/**
 * The clock of all the election's timers. It runs slower while the speaker is overloaded, in the
 * spirit of Lifeguard's local health multiplier (Dadgar, Phillips, and Currey, 2018).
 *
 * Probes, retries, and takeovers all begin with a timer, and each makes work for other speakers. On
 * the real clock, late answers cause more of them, and those cause more late answers. On this
 * clock, an overloaded speaker sends less, and gives the others more time to answer.
 *
 * The load is the time that the election's timeouts take. Reading packets doesn't count, or else
 * any host could delay a failover with a flood. Idle time counts against the load: a speaker that
 * is slow but keeps up, as beside a busy pod, would only fail over later.
 *
 * A member's kernel answers however busy its speaker is. So a silent kernel is no effect of the
 * overload, and the clock runs at full speed until the verdict.
 */

import type { Instant } from "../state-machine/machine.ts";
import { MAX_SLOWDOWN } from "./timing.ts";

/** The share of its time that even a speaker without idle time can spend on timeouts. */
const SUSTAINABLE_LOAD = 0.05;
/** Each idle millisecond makes up for this much work. With more, storms take longer to end. */
const IDLE_CREDIT = 0.25;
/** This much work above that share slows nothing down. A failover of many VIPs fits into it. */
const BURST_MS = 500;
/** Beyond the burst, this much work adds 1 to the slowdown. */
const STEP_MS = 25;
const MAX_EXCESS_MS = BURST_MS + (MAX_SLOWDOWN - 1) * STEP_MS;

interface Iteration {
  readonly idleMs: number;
  readonly busyMs: number;
  readonly isKernelSilent: boolean;
}

/** In all methods, `now` is the real time. */
export class ElectionClock {
  /** A leaky bucket with the work above the sustainable load. */
  #excessMs = 0;
  #lostMs = 0;
  #isKernelSilent = false;
  /** Both times at the end of the last turn. */
  #realTime: Instant = 0;
  #electionTime: Instant = 0;

  /** How far the present overload has set this clock back. */
  get lostMs(): number {
    return this.#lostMs;
  }

  /** The election's time. */
  read(now: Instant): Instant {
    return this.#electionTime + (now - this.#realTime) / this.#slowdown;
  }

  /** The real time until a deadline of the election. Negative if it has passed. */
  msUntil(deadline: Instant, now: Instant): number {
    return (deadline - this.read(now)) * this.#slowdown;
  }

  /**
   * Ends a turn of the packet thread, which has waited `idleMs` for work, and in which the
   * election's timeout has taken `busyMs`.
   */
  endIteration({ idleMs, busyMs, isKernelSilent }: Iteration, now: Instant): void {
    const passedMs = now - this.#realTime;
    this.#lostMs += passedMs - passedMs / this.#slowdown;
    this.#electionTime = this.read(now);
    this.#realTime = now;
    this.#isKernelSilent = isKernelSilent;

    const drainedMs = (passedMs - busyMs) * SUSTAINABLE_LOAD + idleMs * IDLE_CREDIT;
    const leftMs = Math.max(0, this.#excessMs - drainedMs);
    if (leftMs === 0) this.#lostMs = 0;
    // A single pause of the process isn't overload, however long it was.
    const addedMs = Math.min(busyMs, BURST_MS) * (1 - SUSTAINABLE_LOAD);
    this.#excessMs = Math.min(leftMs + addedMs, MAX_EXCESS_MS);
  }

  /** How many times longer each timer takes, from 1 to `MAX_SLOWDOWN`. */
  get #slowdown(): number {
    if (this.#isKernelSilent) return 1;
    return 1 + Math.max(0, this.#excessMs - BURST_MS) / STEP_MS;
  }
}
