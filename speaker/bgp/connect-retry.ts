/** When a BGP session tries to connect again. */

import { type Instant, LONG_AGO } from "../state-machine/machine.ts";
import type { SessionSettings } from "./settings.ts";

/**
 * The shortest time from the router's close of a connection to the next attempt. A busy FRR can
 * lose a connection that follows sooner, and then refuses this node for minutes. FRR 8.4 lost 12 of
 * 399 without a pause, 9 of 582 after 20 ms, and none of 924 after 100 ms.
 */
export const RECONNECT_AFTER_CLOSE_MS = 100;
/**
 * The shortest time from a NOTIFICATION that this node sends to the next attempt to connect. It's
 * longer than `RECONNECT_AFTER_CLOSE_MS`, because the router must first process the message and
 * close its end.
 */
export const RECONNECT_AFTER_NOTIFICATION_MS = 500;
/**
 * The default ConnectRetryTime. It's short at first, for as many attempts as a router needs to
 * restart. Later it's longer, so that a wrong BGPPeer doesn't fill the router's log.
 */
const CONNECT_RETRY = { shortMs: 1_000, shortAttempts: 45, longMs: 5_000 } as const;
/**
 * How long a router is given to clean up after this node has reset a session. Meanwhile, the router
 * can refuse connections, and end or restart BFD. Neither says anything about the new session. So
 * during this time, attempts follow each other after `RECONNECT_AFTER_CLOSE_MS`, and a BFD failure
 * ends none of them.
 */
const CLEANUP_MS = 2_000;

/** Remembers the attempts of one session to connect, and plans the next one. */
export class ConnectRetry {
  /** When the last attempt to connect started. */
  #attemptAt: Instant = LONG_AGO;
  /** Until when the router may still be cleaning up the session that this one replaces. */
  #cleanupEndsAt: Instant = LONG_AGO;
  /** The ConnectRetryCounter: attempts since a session was established, except during a cleanup. */
  #counter = 0;

  /** This node has reset the previous session, and the router has just closed its connection. */
  startCleanup(now: Instant): void {
    this.#cleanupEndsAt = now + CLEANUP_MS;
  }

  endCleanup(): void {
    this.#cleanupEndsAt = LONG_AGO;
  }

  isCleaningUp(now: Instant): boolean {
    return now < this.#cleanupEndsAt;
  }

  /** An attempt to connect starts. */
  attempt(now: Instant): void {
    this.#attemptAt = now;
    if (!this.isCleaningUp(now)) this.#counter += 1;
  }

  established(): void {
    this.#counter = 0;
  }

  /**
   * The time of the next attempt to connect. Attempts are at least the retry time apart, even if
   * the router ends each session at once. They have no jitter, so that all nodes return to a
   * restarted router together. Each node that came later would change the next hops, and cut open
   * connections.
   */
  nextAttempt(earliest: Instant, settings: SessionSettings): Instant {
    return Math.max(earliest, this.#attemptAt + this.#retryMs(settings));
  }

  #retryMs({ connectTimeSeconds }: SessionSettings): number {
    const { shortMs, shortAttempts, longMs } = CONNECT_RETRY;
    if (this.isCleaningUp(this.#attemptAt)) return RECONNECT_AFTER_CLOSE_MS;
    if (this.#counter === 0) return shortMs;
    if (connectTimeSeconds !== undefined) return connectTimeSeconds * 1000;
    return this.#counter < shortAttempts ? shortMs : longMs;
  }
}
