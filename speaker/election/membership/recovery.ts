/**
 * The ports of a switch return one by one. So a node that has just got its network back _recovers_:
 * it waits for the members that are still missing, and learns their claims, before it takes a VIP.
 */

import { type Instant, isDue, isWithin, LONG_AGO } from "../../state-machine/machine.ts";
import { LEARN_CLAIMS_MS, type Profile, RECOVERY_MS } from "../timing.ts";

/**
 * While a node keeps losing and regaining its network, it waits for a missing member only as long
 * as this number of recoveries take. Otherwise, a bad cable would prevent a failover forever. With
 * fewer, a switch that fails twice in a row would move VIPs.
 */
const MAX_RECOVERIES = 2;

/** Decides for how long this node waits for the members after its network has returned. */
export class Recovery {
  /** The longest time of one recovery. */
  readonly #lengthMs: number;
  /** The longest time of all recoveries of a network that flaps. */
  readonly #limitMs: number;
  #beganAt: Instant | undefined;
  #endsAt: Instant | undefined;
  /** When this node last missed a member during the recovery. */
  #missedAt: Instant | undefined;
  /** How long the recent recoveries have waited while frames arrived, up to `#countedAt`. */
  #waitedMs = 0;
  #countedAt: Instant = LONG_AGO;

  constructor({ probeIntervalMs }: Profile) {
    // A member whose port returns in time is heard up to one probe interval later.
    this.#lengthMs = RECOVERY_MS + probeIntervalMs;
    this.#limitMs = MAX_RECOVERIES * this.#lengthMs;
  }

  /** When this node last got its network back. */
  get beganAt(): Instant | undefined {
    return this.#beganAt;
  }

  /** When the recovery ends at the latest. Undefined after that time. */
  get endsAt(): Instant | undefined {
    return this.#endsAt;
  }

  /** Whether this node still waits for a member, or for the claims of one that has returned. */
  isWaiting(now: Instant): boolean {
    return isWithin(LEARN_CLAIMS_MS, this.#missedAt, now);
  }

  /** Records that this node has got its network back. */
  begin(now: Instant): void {
    this.#beganAt = now;
    if (this.#waitedMs >= this.#limitMs) return;
    this.#endsAt = now + Math.min(this.#lengthMs, this.#limitMs - this.#waitedMs);
    this.#missedAt = now;
  }

  /**
   * Ends the recovery if its time is over. Call it at least once in each probe interval.
   *
   * @param isReceiving frames arrive. Otherwise, no member can return, so the time doesn't count
   *   toward the limit.
   */
  update(areAllAlive: boolean, isReceiving: boolean, now: Instant): void {
    if (this.#endsAt !== undefined && isReceiving) this.#waitedMs += now - this.#countedAt;
    this.#countedAt = now;
    const isStable = isReceiving && !isWithin(this.#limitMs, this.#beganAt, now);
    if (areAllAlive || isStable) this.#waitedMs = 0;
    if (isDue(this.#endsAt, now)) {
      this.#endsAt = undefined;
      this.#missedAt = undefined;
    }
    if (!areAllAlive && this.#endsAt !== undefined) this.#missedAt = now;
  }
}
