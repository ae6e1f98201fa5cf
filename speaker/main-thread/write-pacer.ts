/**
 * Gives the election priority over the statuses and events of Services. A write costs CPU time in
 * the API server and in all that watch it. While many VIPs are getting a leader, as at a start or
 * when many Services are created, their clients wait for that same time.
 */
import { type Clock, sleep } from "../../lib/runtime/clock.ts";
import type { FromPacketThread } from "../both-threads/thread-protocol.ts";

/**
 * The longest wait of one write (milliseconds). Writes never stop, so that the controller sees that
 * the speakers make progress. With a shorter time, many new VIPs answer later.
 */
export const PACE_MS = 500;

/** Delays writes while the packet thread reports an election. */
export class WritePacer {
  readonly #clock: Clock;
  /** Resolves at the end of the election that is running. Undefined if none is. */
  #election: PromiseWithResolvers<void> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  onThreadMessage(message: FromPacketThread): void {
    if (message.kind !== "electing") return;
    this.#election?.resolve();
    this.#election = message.isElecting ? Promise.withResolvers() : undefined;
  }

  /** Resolves as soon as no election runs, and after `longestMs` at the latest. */
  async turn(longestMs = PACE_MS): Promise<void> {
    if (this.#election === undefined) return;
    const waiting = new AbortController();
    await Promise.race([this.#election.promise, sleep(this.#clock, longestMs, waiting.signal)]);
    waiting.abort();
  }
}
