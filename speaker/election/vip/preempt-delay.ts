/**
 * A change takes VIPs from a leader only after it has lasted for some time, as with keepalived's
 * `preempt_delay`. Each reason for a move has its own delay, and each subject, such as a node or an
 * interface, has its own deadline.
 */

import type { Instant } from "../../state-machine/machine.ts";
import { MAX_PREEMPT_DELAY_FACTOR } from "../timing.ts";

/**
 * The role in which a node is compared with others for a VIP. It decides how a change counts whose
 * delay is still running, so that the change alone moves no VIP.
 *
 * - `leader`: the node has the VIP. The better of its former and its present state counts.
 * - `successor`: the node would take the VIP from a working leader. The worse of the two counts.
 * - `backup`: the node would take the VIP because nobody has it. Its present state counts.
 */
export type Role = "leader" | "successor" | "backup";

interface Wait {
  readonly until: Instant;
  /** Further changes can't extend the wait beyond this time. */
  readonly latest: Instant;
}

/** One running delay for each subject that has changed recently. */
export class PreemptDelay<Subject> {
  readonly #delayMs: number;
  readonly #waits = new Map<Subject, Wait>();

  constructor(delayMs: number) {
    this.#delayMs = delayMs;
  }

  /** Whether the subject has changed so recently that the change doesn't count yet. */
  isPending(subject: Subject): boolean {
    return this.#waits.has(subject);
  }

  /** Starts the delay after a change, or extends a delay that is already running. */
  start(subject: Subject, now: Instant): void {
    const latest =
      this.#waits.get(subject)?.latest ?? now + MAX_PREEMPT_DELAY_FACTOR * this.#delayMs;
    this.#waits.set(subject, { until: Math.min(now + this.#delayMs, latest), latest });
  }

  cancel(subject: Subject): void {
    this.#waits.delete(subject);
  }

  /** When the next delay ends. */
  nextTimeout(): Instant | undefined {
    if (this.#waits.size === 0) return undefined;
    return Math.min(...this.#waits.values().map(({ until }) => until));
  }

  /** Ends the delays that are due. Returns true if there were any. */
  expire(now: Instant): boolean {
    const before = this.#waits.size;
    for (const [subject, { until }] of this.#waits) {
      if (until <= now) this.#waits.delete(subject);
    }
    return this.#waits.size < before;
  }
}
