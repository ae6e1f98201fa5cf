/**
 * The interface of every protocol. A state machine gets inputs, such as packets and the time, and
 * returns outputs, such as packets to send. It does no I/O, so a test of ninety seconds runs in
 * microseconds.
 */

/** A point in time, in milliseconds of a monotonic clock. It can have fractions. */
export type Instant = number;

/** A time before all others, for an event that never happened. As a deadline, it's always due. */
export const LONG_AGO: Instant = -Infinity;

/** The state machine of a protocol. Its caller does all I/O, and keeps the timer. */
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

/** The first of some deadlines. Undefined if none of them is set. */
export function earliest(...deadlines: (Instant | undefined)[]): Instant | undefined {
  let first: Instant | undefined;
  for (const deadline of deadlines) {
    if (deadline !== undefined && (first === undefined || deadline < first)) first = deadline;
  }
  return first;
}

/** Whether something happened less than `ms` ago. False if it never happened. */
export function isWithin(ms: number, since: Instant | undefined, now: Instant): boolean {
  return since !== undefined && now < since + ms;
}
