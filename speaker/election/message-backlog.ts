/**
 * A speaker that is behind reads its messages before it acts. While messages from its peers are
 * waiting, the election's timeout is deferred, so the speaker doesn't act on old claims. After a
 * pause of the process, the speaker also answers no ARP until it has read them, because other nodes
 * may lead its VIPs by now.
 *
 * Both waits have a deadline, because a speaker with too little CPU time is always behind.
 */

import { type Instant, LONG_AGO } from "../state-machine/machine.ts";
import { MAX_DEFERRAL_MS, PAUSE_MS } from "./timing.ts";

/** Decides in each iteration of the packet thread's loop what must wait for unread messages. */
export class MessageBacklog {
  readonly #timeout = new Deferral();
  readonly #frames = new Deferral();
  #wasPaused = false;

  /** Whether the election's timeout is deferred. If so, the next iteration must start at once. */
  get isBehind(): boolean {
    return this.#timeout.isActive;
  }

  /** Whether the speaker may answer ARP and NDP now. */
  get mayAnswer(): boolean {
    return !this.#frames.isActive;
  }

  /** Begins an iteration, which reads the sockets `delayMs` later than it was planned to. */
  beginIteration(delayMs: number): void {
    this.#wasPaused = delayMs >= PAUSE_MS || !this.mayAnswer;
  }

  /** Whether a timeout that is due must wait, because more messages may follow those just read. */
  defersTimeout(hasReadMessages: boolean, now: Instant): boolean {
    return this.#timeout.continues(hasReadMessages, now);
  }

  /**
   * Whether ARP and NDP frames must wait, because the process was paused before or during this
   * iteration. The iteration has taken `iterationMs` so far.
   */
  defersFrames(iterationMs: number, now: Instant): boolean {
    return this.#frames.continues(
      (this.#wasPaused && this.isBehind) || iterationMs >= PAUSE_MS,
      now,
    );
  }
}

/**
 * A wait that lasts while it has a reason, but at most `MAX_DEFERRAL_MS`. If a pause of the process
 * takes all of that time, the wait starts again, because nothing was read meanwhile. It does so
 * only once until the reason ends, so that a speaker that is always behind doesn't wait longer.
 */
class Deferral {
  #since: Instant | undefined;
  #checkedAt: Instant = LONG_AGO;
  #hasRestarted = false;

  get isActive(): boolean {
    return this.#since !== undefined;
  }

  continues(hasReason: boolean, now: Instant): boolean {
    const wasPaused = this.isActive && now - this.#checkedAt >= MAX_DEFERRAL_MS;
    const restarts = wasPaused && !this.#hasRestarted;
    const since = restarts ? now : (this.#since ?? now);
    this.#hasRestarted = hasReason && (this.#hasRestarted || restarts);
    this.#checkedAt = now;
    this.#since = hasReason && now - since < MAX_DEFERRAL_MS ? since : undefined;
    return this.isActive;
  }
}
