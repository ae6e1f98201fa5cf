/** `HERALD_SEED` sets the first seed, and `HERALD_ROUNDS` the number of seeds. */
import { test } from "vitest";
import { seeds } from "../../seed.ts";
import { NODES, randomSituation, RECOVERY_MS } from "./random-faults.ts";
import { describeOnTestbed } from "./scene/describe-on-testbed.ts";
import { expectRecovered, runSituation } from "./situation.ts";

const ROUNDS = Number(process.env["HERALD_ROUNDS"] ?? 3);

describeOnTestbed(
  "during and after random faults",
  { name: "random-faults", nodes: NODES },
  (testbed, checker) => {
    for (const seed of seeds(ROUNDS)) {
      const situation = randomSituation(seed, checker);
      test(`one node serves each VIP, ${situation.name}: ${situation.title}`, async () => {
        const outcome = await runSituation(testbed(), situation, { budgetMs: RECOVERY_MS });
        expectRecovered(outcome);
      });
    }
  },
);
