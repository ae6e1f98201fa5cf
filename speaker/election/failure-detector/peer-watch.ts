/**
 * The observations of this node about one other node.
 *
 * | silence of its speaker                          |                                                      |
 * | ----------------------------------------------- | ---------------------------------------------------- |
 * | up to `askAfterMs`                              | no problem                                           |
 * | from then on                                    | suspected: its kernel is asked every `askIntervalMs` |
 * | no answer of the kernel for `kernelSilentForMs` | dead                                                 |
 *
 * A node whose kernel answers isn't dead, however long its speaker is silent, because the kernel
 * forwards traffic without the speaker.
 */

import { type Instant, isDue } from "../../machine.ts";
import type { DetectionProfile } from "./failure-detector-protocol.ts";

export class PeerWatch {
  readonly #profile: DetectionProfile;
  #silentSince: Instant;
  #suspectedSince: Instant | undefined;
  /** When its kernel last answered during this suspicion. */
  #answeredAt: Instant | undefined;
  #nextAsk: Instant = 0;

  /** Counts as received now. */
  constructor(profile: DetectionProfile, now: Instant) {
    this.#profile = profile;
    this.#silentSince = now;
  }

  /** Time of its speaker's last message. */
  get silentSince(): Instant {
    return this.#silentSince;
  }

  get isSuspected(): boolean {
    return this.#suspectedSince !== undefined;
  }

  /** When the node last showed any sign of life. */
  get lastSignAt(): Instant {
    return this.#answeredAt ?? this.#silentSince;
  }

  /**
   * Its speaker sent something, or the silence wasn't the node's fault. Silence and suspicion start
   * again.
   */
  restart(now: Instant): void {
    this.#silentSince = now;
    this.#suspectedSince = undefined;
    this.#answeredAt = undefined;
  }

  /** This process was paused. The pause doesn't count as silence, but the time before it does. */
  skip(lagMs: number, now: Instant): void {
    if (this.#suspectedSince === undefined) return this.restart(now);
    const later = (at: Instant): Instant => Math.min(now, at + lagMs + this.#profile.askIntervalMs);
    this.#suspectedSince = later(this.#suspectedSince);
    if (this.#answeredAt !== undefined) this.#answeredAt = later(this.#answeredAt);
  }

  /** Its kernel answered. */
  answered(now: Instant): void {
    if (this.#suspectedSince !== undefined) this.#answeredAt = now;
  }

  /** Begins a suspicion if one is due, and says so. */
  suspect(now: Instant): boolean {
    if (this.#suspectedSince !== undefined || now < this.#silentSince + this.#profile.askAfterMs) {
      return false;
    }
    this.#suspectedSince = now;
    this.#nextAsk = now;
    return true;
  }

  /** Whether its kernel must be asked now. If so, the next time is an interval later. */
  takeAsk(now: Instant): boolean {
    if (this.#suspectedSince === undefined || now < this.#nextAsk) return false;
    this.#nextAsk = now + this.#profile.askIntervalMs;
    return true;
  }

  isDead(now: Instant): boolean {
    return isDue(this.#deadAt, now);
  }

  /** When to look again, given that `now` has been looked at. */
  nextLook(now: Instant): Instant {
    if (this.#suspectedSince === undefined) return this.#silentSince + this.#profile.askAfterMs;
    const deadAt = this.#deadAt ?? now;
    return deadAt > now ? Math.min(deadAt, this.#nextAsk) : this.#nextAsk;
  }

  get #deadAt(): Instant | undefined {
    if (this.#suspectedSince === undefined) return undefined;
    const { kernelSilentForMs, askIntervalMs } = this.#profile;
    // It may have died right after an answer, and was not asked again for an interval.
    return (
      (this.#answeredAt === undefined ? this.#suspectedSince : this.#answeredAt + askIntervalMs) +
      kernelSilentForMs
    );
  }
}
