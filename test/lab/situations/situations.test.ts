import { test } from "vitest";
import { BGP_SITUATIONS } from "./bgp/bgp-situations.ts";
import { describeOnTestbed } from "./scene/describe-on-testbed.ts";
import { expectRecovered, runSituation } from "./situation.ts";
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
const RUNS_ALL = process.env["HERALD_SITUATIONS"] === "all";
const TESTED = [
  ...SITUATIONS.filter(({ name }) => RUNS_ALL || !TESTED_ELSEWHERE.includes(name)),
  ...BGP_SITUATIONS.filter(({ name }) => RUNS_ALL || TESTED_WITH_BGP.includes(name)),
];

describeOnTestbed(
  "the client is served",
  { name: "situations", nodes: NODES },
  (testbed, checker) => {
    for (const situation of TESTED) {
      test(`${situation.name}: ${situation.title}`, async () => {
        const options = { budgetMs: BUDGET_MS, checker: checker() };
        expectRecovered(await runSituation(testbed(), situation, options));
      });
    }
  },
);
