import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { HANDOVER_MS } from "./election/claims/group-keeper.ts";
import { STOP_MS, STOP_STEPS_MS } from "./stop-times.ts";

test("a graceful shutdown fits in the grace period, and leaves time for the handover", () => {
  const chart = readFileSync(
    new URL("../charts/herald/templates/speaker/daemonset.yaml", import.meta.url),
    "utf8",
  );
  const seconds = Number(/terminationGracePeriodSeconds: (\d+)/.exec(chart)?.[1]);
  expect(STOP_MS).toBeLessThan(seconds * 1000);
  expect(HANDOVER_MS).toBeLessThan(STOP_STEPS_MS.leave);
});
