/**
 * Runs queued functions, but only a few in each iteration of the event loop, so that timers and
 * sockets needn't wait for all of them.
 */
export class StepQueue {
  readonly #stepsPerIteration: number;
  readonly #waiting: (() => void)[] = [];

  constructor(stepsPerIteration: number) {
    this.#stepsPerIteration = stepsPerIteration;
  }

  /** Runs the step after all earlier ones, and never synchronously. */
  add(step: () => void): void {
    if (this.#waiting.push(step) === 1) setImmediate(() => this.#run());
  }

  #run(): void {
    const due = this.#waiting.splice(0, this.#stepsPerIteration);
    if (this.#waiting.length > 0) setImmediate(() => this.#run());
    for (const step of due) step();
  }
}
