import { expect, test } from "vitest";
import { ElectionClock } from "./election-clock.ts";
import { MAX_SLOWDOWN } from "./timing.ts";

type Iterations = readonly [count: number, idleMs: number, busyMs: number];

const SATURATED: Iterations = [6_000, 0, 10];

test.each<[string, Iterations[], number]>([
  ["on an idle speaker", [[1_000, 299, 1]], 1],
  ["on one that is slow, but mostly idle", [[1_000, 240, 60]], 1],
  ["after a burst of half a second", [[50, 0, 10]], 1],
  ["after a pause of a minute", [[1, 0, 60_000]], 1],
  ["on one that is always busy", [SATURATED], MAX_SLOWDOWN],
  ["on one whose iterations each take a second", [[4, 0, 1_000]], MAX_SLOWDOWN],
  ["five seconds after an overload", [SATURATED, [10, 499, 1]], 1],
])("the length of a timer %s", (_, history, slowdown) => {
  const clock = new ElectionClock();
  let now = 0;
  for (const [count, idleMs, busyMs] of history) {
    for (let iteration = 0; iteration < count; iteration++) {
      now += idleMs + busyMs;
      clock.endIteration({ idleMs, busyMs, isKernelSilent: false }, now);
    }
  }
  const deadline = clock.read(now) + 100;
  expect(clock.msUntil(deadline, now)).toBeCloseTo(100 * slowdown);
  expect(clock.read(now + 100 * slowdown)).toBeCloseTo(deadline);
});
