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
 * A member's kernel answers probes however busy its speaker is. So a silent kernel is no effect of
 * the overload, and the clock runs at full speed until that node answers or is declared down.
 *
 * "When a speaker is slow" in docs/contributing/leadership.md shows how this relates to the other
 * rules for slow speakers.
 */

import type { Instant } from "../state-machine/machine.ts";
import { MAX_SLOWDOWN } from "./timing.ts";

/**
 * The share of its time that a speaker can spend on timeouts without counting as overloaded, even
 * if it's never idle. With a higher share, speakers that share a core keep each other overloaded.
 * With a lower one, ordinary probing slows the failover down.
 */
const SUSTAINABLE_LOAD = 0.05;
/**
 * The milliseconds of work that each idle millisecond makes up for. With less, a speaker beside a
 * busy pod fails over late although it keeps up. With more, an overload takes longer to end.
 */
const IDLE_CREDIT = 0.25;
/**
 * How much work above `SUSTAINABLE_LOAD` can add up before the clock slows down. It's large enough
 * for a failover of many VIPs, which must not be delayed.
 */
const BURST_MS = 500;
/**
 * Beyond `BURST_MS`, each such amount of excess work adds 1 to the factor of the slowdown. With a
 * smaller step, a slight overload slows the election down to the limit. With a larger one, the
 * slowdown brings relief later.
 */
const STEP_MS = 25;
const MAX_EXCESS_MS = BURST_MS + (MAX_SLOWDOWN - 1) * STEP_MS;

/** What one iteration of the packet thread's loop has done. */
interface Iteration {
  /** How long the thread waited for work. */
  readonly idleMs: number;
  /** How long the election's timeout took. */
  readonly busyMs: number;
  /** The kernel of a member doesn't answer, and its node isn't declared down yet. */
  readonly isKernelSilent: boolean;
}

/** Converts the real monotonic time, `now` in all methods, to the election's time. */
export class ElectionClock {
  /** The work above `SUSTAINABLE_LOAD` that hasn't been made up for yet, as a leaky bucket. */
  #excessMs = 0;
  #lostMs = 0;
  #isKernelSilent = false;
  /** The real time and the election's time at the end of the last iteration. */
  #realTime: Instant = 0;
  #electionTime: Instant = 0;

  /** By how many milliseconds the present overload has delayed this clock. 0 without overload. */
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

  /** Records the load of one iteration of the packet thread's loop, and adjusts the speed. */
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
