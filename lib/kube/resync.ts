/**
 * The safety net of every reconciler: it computes its state again from the caches, in case it has
 * missed a change. A resync sends no request unless it finds a difference.
 */
import type { Clock, Timer } from "../runtime/clock.ts";

/**
 * Time between two resyncs (milliseconds). No other timer has this length, so tests can recognize
 * and suppress resyncs, and show that no reconciler depends on them.
 */
export const RESYNC_MS = 61_000;

/** Calls `resync` about once a minute, until the timer is canceled. */
export function startResync(clock: Clock, resync: () => void): Timer {
  const run = (): void => {
    timer = clock.after(RESYNC_MS, run);
    resync();
  };
  let timer = clock.after(RESYNC_MS, run);
  return { cancel: () => timer.cancel() };
}
