/**
 * Tests that Herald reports the truth about users' mistakes, and that it recovers from random
 * faults. With `HERALD_ROUNDS`, only the random faults run, with that many seeds. `HERALD_SEED`
 * sets the first seed.
 */
import { test } from "vitest";
import { seeds } from "../../seed.ts";
import { expectAlertsAgree } from "../doctor/alerts.ts";
import { describeOnTestbed } from "./fixture/describe-on-testbed.ts";
import { MISTAKES } from "./mistakes.ts";
import { NODES, randomSituation, RECOVERY_MS } from "./random-faults.ts";
import { expectRecovered, runSituation } from "./situation.ts";

const ROUNDS = process.env["HERALD_ROUNDS"];
const BUDGET_MS = 40_000;

describeOnTestbed(
  "mistakes and random faults",
  { name: "mistakes", nodes: NODES },
  (testbed, checker) => {
    for (const situation of ROUNDS === undefined ? MISTAKES : []) {
      test(`the reported state is true, ${situation.name}: ${situation.title}`, async () => {
        const whenSettled = (): Promise<void> => expectAlertsAgree(testbed().lab);
        const options = { budgetMs: BUDGET_MS, checker: checker(), whenSettled };
        expectRecovered(await runSituation(testbed(), situation, options));
      });
    }

    for (const seed of seeds(Number(ROUNDS ?? 1))) {
      const situation = randomSituation(seed, checker);
      test(`the client is served again, ${situation.name}: ${situation.title}`, async () => {
        const outcome = await runSituation(testbed(), situation, { budgetMs: RECOVERY_MS });
        expectRecovered(outcome);
      });
    }
  },
);
