/** Fetches the counters of the packet thread. Concurrent callers share one request. */
import { type Clock, sleep } from "../../../lib/runtime/clock.ts";
import type { FromPacketThread } from "../../both-threads/thread-protocol.ts";
import type { PacketCounters } from "./metrics.ts";

/**
 * How long a scrape waits for the packet thread, before it uses the last known counters. It must
 * stay well below Prometheus' scrape timeout, or a stuck thread would cost all metrics of the
 * speaker.
 */
const TIMEOUT_MS = 1_000;

/**
 * Asks the packet thread for its packet counters when the metrics are scraped. It sends the request
 * with `send`, and receives the response in `onThreadMessage`.
 */
export class CountersRequest {
  readonly #clock: Clock;
  readonly #send: () => void;
  #last: PacketCounters | undefined;
  #pending: PromiseWithResolvers<void> | undefined;

  constructor(clock: Clock, send: () => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /**
   * The thread's counters, or the last known ones if it doesn't answer in time. Undefined if it has
   * never answered.
   */
  async fetch(): Promise<PacketCounters | undefined> {
    if (this.#pending === undefined) {
      this.#pending = Promise.withResolvers();
      this.#send();
    }
    await Promise.race([this.#pending.promise, sleep(this.#clock, TIMEOUT_MS)]);
    return this.#last;
  }

  onThreadMessage(message: FromPacketThread): void {
    if (message.kind !== "counters") return;
    this.#last = message;
    this.#pending?.resolve();
    this.#pending = undefined;
  }
}
