import { type Clock, sleep } from "./clock.ts";

/** How long Services may be processed before the rest of the program gets a turn (milliseconds). */
const TIME_SLICE_MS = 20;

/**
 * Divides the work on thousands of Services into turns. Between them, the event loop runs, for
 * example to renew the Lease.
 */
export class TimeSlicer {
  readonly #clock: Clock;
  #pause: Promise<void> | undefined;
  /** Time spent since the last pause (milliseconds). */
  #busyMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Set while the rest of the program has its turn. Wait until it's undefined before you `run`. */
  get pause(): Promise<void> | undefined {
    return this.#pause;
  }

  /** Runs `work`, and starts a pause if the turn is over. */
  run<T>(work: () => T): T {
    const start = this.#clock.now();
    const result = work();
    this.#busyMs += this.#clock.now() - start;
    if (this.#busyMs >= TIME_SLICE_MS) {
      this.#busyMs = 0;
      this.#pause ??= sleep(this.#clock, 0).then(() => {
        this.#pause = undefined;
      });
    }
    return result;
  }
}
