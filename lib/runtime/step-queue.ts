/** Spreads steps over the turns of the event loop, so that timers and sockets needn't wait. */
export class StepQueue {
  readonly #stepsPerTurn: number;
  readonly #waiting: (() => void)[] = [];

  constructor(stepsPerTurn: number) {
    this.#stepsPerTurn = stepsPerTurn;
  }

  /** Runs the step after all earlier ones, and never synchronously. */
  add(step: () => void): void {
    if (this.#waiting.push(step) === 1) setImmediate(() => this.#run());
  }

  #run(): void {
    const due = this.#waiting.splice(0, this.#stepsPerTurn);
    if (this.#waiting.length > 0) setImmediate(() => this.#run());
    for (const step of due) step();
  }
}
