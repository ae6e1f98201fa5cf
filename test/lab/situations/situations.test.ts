/**
 * `HERALD_SITUATIONS` selects other situations than those of `make test-e2e`: `all`, or those with
 * `cut-limits`. `HERALD_ROUNDS` sets how often each one runs.
 */
import assert from "node:assert/strict";
import { test } from "vitest";
import { BGP_SITUATIONS } from "./bgp/bgp-situations.ts";
import { limitsCuts } from "./client/cuts.ts";
import { describeOnTestbed } from "./fixture/describe-on-testbed.ts";
import { expectRecovered, runSituation, type Situation } from "./situation.ts";
import { NODES, SITUATIONS } from "./situations.ts";

/** Twice the longest wait that Herald allows itself: the hold during an announced restart. */
const BUDGET_MS = 40_000;
/** The benchmark runs all situations. test/lab/leadership/ and harmless events test these. */
const TESTED_ELSEWHERE = [
  "power-loss",
  "pod-power-loss",
  "upgrade-then-power-loss",
  "node-returns",
  "reboot",
  "not-ready",
  "crash",
  "clean-stop",
  "upgrade",
];
/** A reboot starts with a power loss. test/lab/bgp/ has tests of BFD, restarts, and upgrades. */
const TESTED_WITH_BGP = ["bgp-reboot", "bgp-stopped-agent"];
const ALL = [...SITUATIONS, ...BGP_SITUATIONS];
const SELECTIONS: Readonly<Record<string, readonly Situation[]>> = {
  e2e: [
    ...SITUATIONS.filter(({ name }) => !TESTED_ELSEWHERE.includes(name)),
    ...BGP_SITUATIONS.filter(({ name }) => TESTED_WITH_BGP.includes(name)),
  ],
  all: ALL,
  "cut-limits": ALL.filter((each) => limitsCuts(each, each.services?.mode ?? "layer2")),
};
const TESTED =
  SELECTIONS[process.env["HERALD_SITUATIONS"] ?? "e2e"] ??
  assert.fail(`Set HERALD_SITUATIONS to one of: ${Object.keys(SELECTIONS).join(", ")}`);
const ROUNDS = Number(process.env["HERALD_ROUNDS"] ?? 1);

describeOnTestbed(
  "the client is served",
  { name: "situations", nodes: NODES },
  (testbed, checker) => {
    for (const situation of Array.from({ length: ROUNDS }, () => TESTED).flat()) {
      test(`${situation.name}: ${situation.title}`, async () => {
        const options = { budgetMs: BUDGET_MS, checker: checker() };
        const outcome = await runSituation(testbed(), situation, options);
        console.log(`${situation.name}: ${outcome.cuts} cuts`);
        expectRecovered(outcome);
      });
    }
  },
);
