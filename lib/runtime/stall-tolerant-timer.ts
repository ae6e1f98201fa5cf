import type { Clock, Timer } from "./clock.ts";

/**
 * The number of steps of a timer. The event loop runs at least this many iterations before the
 * timer fires. With fewer, a stall uses up more of the timeout. Each further one wakes the process
 * once more.
 */
const STEPS = 10;

/**
 * A timer that waits in several steps, so that a stall of this process uses up only one of them.
 * Otherwise, a process with little CPU time would blame a server or a child process for answers
 * that it hasn't read yet.
 */
export function stallTolerantTimer(clock: Clock, ms: number, callback: () => void): Timer {
  const wait = (steps: number): Timer =>
    clock.after(ms / STEPS, () => {
      if (steps === 1) callback();
      else timer = wait(steps - 1);
    });
  let timer = wait(STEPS);
  return { cancel: () => timer.cancel() };
}
