/**
 * The safety net of every reconciler: it computes its state again from the caches, in case it has
 * missed a change. A resync sends no request unless it finds a difference. In a large cluster it's
 * rare, so no rule may depend on it.
 */
import type { Clock, Timer } from "../runtime/clock.ts";
import type { Service } from "./objects.ts";

/**
 * The shortest time between two resyncs (milliseconds). No other timer has this length, so tests
 * can recognize and suppress resyncs, and show that no reconciler depends on them.
 */
export const RESYNC_MS = 61_000;
/**
 * How many load balancers a resync may visit for each `RESYNC_MS` since the last one. Visiting
 * 1,000 each time takes two thirds of an idle controller's CPU time.
 */
const LOAD_BALANCERS_PER_PERIOD = 100;

/**
 * Calls `resync` until the timer is canceled: about once a minute with up to 100 load balancers,
 * and a minute later for each further 100. So its average cost doesn't grow with their number.
 */
export function startResync(
  clock: Clock,
  services: { list(): readonly Pick<Service, "spec">[] },
  resync: () => void,
): Timer {
  let periods = 0;
  const run = (): void => {
    timer = clock.after(RESYNC_MS, run);
    periods++;
    const loadBalancers = services.list().filter(({ spec }) => spec.type === "LoadBalancer");
    if (loadBalancers.length > periods * LOAD_BALANCERS_PER_PERIOD) return;
    periods = 0;
    resync();
  };
  let timer = clock.after(RESYNC_MS, run);
  return { cancel: () => timer.cancel() };
}
