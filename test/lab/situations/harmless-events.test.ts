/**
 * Tests that everyday changes in a cluster break no connection. `HERALD_ROUNDS` sets the number of
 * seeds to try in each mode, and `HERALD_SEED` the first seed.
 */
import assert from "node:assert/strict";
import { test } from "vitest";
import { seeds } from "../../seed.ts";
import { describeOnTestbed } from "./fixture/describe-on-testbed.ts";
import { harmlessSituation } from "./harmless-events.ts";
import { expectRecovered, runSituation } from "./situation.ts";
import { NODES } from "./situations.ts";

const ROUNDS = Number(process.env["HERALD_ROUNDS"] ?? 1);

describeOnTestbed(
  "no connection breaks or fails",
  { name: "harmless", nodes: NODES },
  (testbed) => {
    for (const mode of ["layer2", "bgp"] as const) {
      for (const seed of seeds(ROUNDS)) {
        const situation = harmlessSituation(seed, mode);
        test(`${situation.title}, ${situation.name}`, async () => {
          const outcome = await runSituation(testbed(), situation, { budgetMs: 0 });
          expectRecovered(outcome);
          assert.equal(outcome.outageMs, 0, `new connections failed for ${outcome.outageMs} ms`);
        });
      }
    }
  },
);
