import { type Clock, sleep } from "./clock.ts";

/**
 * How long the work may run before the event loop gets to run again (milliseconds). A longer slice
 * delays timers and responses, and a shorter one slows the work down with more pauses.
 */
const TIME_SLICE_MS = 20;

/**
 * Divides the work on thousands of Services into time slices. Between them, the event loop runs,
 * for example to renew the Lease.
 */
export class TimeSlicer {
  readonly #clock: Clock;
  #pause: Promise<void> | undefined;
  /** Time spent since the last pause (milliseconds). */
  #busyMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * A promise for the end of the pause between two time slices, or undefined outside a pause. Wait
   * until it's undefined before you call `run`.
   */
  get pause(): Promise<void> | undefined {
    return this.#pause;
  }

  /** Runs `work`, and starts a pause if that has used up the time slice. */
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
