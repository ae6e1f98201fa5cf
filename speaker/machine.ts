/**
 * The interface of every protocol. A machine gets inputs, such as packets and the time, and returns
 * outputs, such as packets to send. It does no I/O, so a test of ninety seconds runs in
 * microseconds.
 */

/** Milliseconds of a clock that never goes back. Can have fractions. */
export type Instant = number;

export interface Machine<Input, Output> {
  /** Processes an input at once. Never throws because of what a peer sent. */
  handle(input: Input, now: Instant): Output[];
  /**
   * When to call `handle` with a timeout input if nothing else happens first. The call can come
   * late, and then several things are due.
   */
  nextTimeout(): Instant | undefined;
}

/** A source of random numbers. `next` returns one from 0 up to, but not including, 1. */
export interface Random {
  next(): number;
}

/** Whether the deadline has passed. False without a deadline. */
export function isDue(deadline: Instant | undefined, now: Instant): boolean {
  return deadline !== undefined && deadline <= now;
}
