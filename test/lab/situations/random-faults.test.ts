/** `HERALD_SEED` sets the first seed, and `HERALD_ROUNDS` the number of seeds. */
import { it } from "vitest";
import { NODES, randomSituation, RECOVERY_MS } from "./random-faults.ts";
import { describeOnTestbed } from "./scene/describe-on-testbed.ts";
import { expectRecovered, runSituation } from "./situation.ts";

/** The six seeds from 21 contain 13 of the 16 kinds of faults. */
const FIRST_SEED = Number(process.env["HERALD_SEED"] ?? 21);
const ROUNDS = Number(process.env["HERALD_ROUNDS"] ?? 6);

describeOnTestbed(
  "during and after random faults",
  { name: "random-faults", nodes: NODES },
  (testbed) => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + ROUNDS; seed += 1) {
      const situation = randomSituation(seed);
      it(`one node serves each VIP, ${situation.name}: ${situation.title}`, async () => {
        const outcome = await runSituation(testbed(), situation, { budgetMs: RECOVERY_MS });
        expectRecovered(outcome);
      });
    }
  },
);
