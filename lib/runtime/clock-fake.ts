/** A clock that a test moves. */
import type { Clock, Timer } from "./clock.ts";

interface Pending {
  readonly at: number;
  readonly order: number;
  readonly callback: () => void;
}

/**
 * How many iterations of the event loop `settle` waits for, so that promises can resolve between
 * two timers. This is enough for the chains of awaits in this repository.
 */
const SETTLE_ITERATIONS = 5;

/**
 * A virtual clock. Monotonic time starts at 0, and wall time at `wallMs` (by default
 * 2026-01-01T00:00:00Z).
 */
export class FakeClock implements Clock {
  #now = 0;
  #order = 0;
  readonly #wallOrigin: number;
  readonly #pending = new Set<Pending>();

  constructor(wallMs: number = Date.UTC(2026, 0, 1)) {
    this.#wallOrigin = wallMs;
  }

  now(): number {
    return this.#now;
  }

  wallMs(): number {
    return this.#wallOrigin + this.#now;
  }

  after(ms: number, callback: () => void): Timer {
    this.#order += 1;
    const pending: Pending = { at: this.#now + Math.max(ms, 0), order: this.#order, callback };
    this.#pending.add(pending);
    return { cancel: () => this.#pending.delete(pending) };
  }

  /** Number of timers waiting. */
  get timers(): number {
    return this.#pending.size;
  }

  /**
   * Moves time forward by `ms`, firing every timer on the way in order and letting promises settle
   * before, between and after them.
   */
  async advance(ms: number): Promise<void> {
    const end = this.#now + ms;
    await settle();
    for (;;) {
      const next = this.#earliest();
      if (next === undefined || next.at > end) break;
      this.#pending.delete(next);
      this.#now = Math.max(this.#now, next.at);
      next.callback();
      await settle();
    }
    this.#now = end;
    await settle();
  }

  /** Moves time forward by `ms`, as in a busy process: timers fire late, in the next `advance`. */
  stall(ms: number): void {
    this.#now += ms;
  }

  #earliest(): Pending | undefined {
    let best: Pending | undefined;
    for (const pending of this.#pending) {
      if (best === undefined || firesBefore(pending, best)) best = pending;
    }
    return best;
  }
}

function firesBefore(a: Pending, b: Pending): boolean {
  return a.at === b.at ? a.order < b.order : a.at < b.at;
}

/** Lets every promise that can make progress without I/O do so. */
export async function settle(): Promise<void> {
  for (let iteration = 0; iteration < SETTLE_ITERATIONS; iteration += 1) {
    await new Promise<void>((resolve) => {
      setImmediate(resolve);
    });
  }
}
