/**
 * Runs the situations against Herald, and checks what the client and `doctor` see.
 * `HERALD_SITUATIONS` selects which: `e2e` (the default), `soak` for the rare ones and the others
 * that have a limit on cut connections, or `all`. `HERALD_ROUNDS` sets how often each one runs.
 */
import assert from "node:assert/strict";
import { test } from "vitest";
import { BGP_SITUATIONS } from "./bgp/bgp-situations.ts";
import { limitsCuts } from "./client/cuts.ts";
import { describeOnTestbed } from "./fixture/describe-on-testbed.ts";
import { expectRecovered, runSituation, type Situation } from "./situation.ts";
import { NODES, SITUATIONS } from "./situations.ts";

/** Time for Herald to serve the client again: twice its longest wait, the restart timeout. */
const BUDGET_MS = 40_000;
/** The layer 2 situations that `make test-e2e` leaves out, because others have their faults. */
const TESTED_ELSEWHERE = [
  // In test/lab/leadership/, or among the harmless events.
  "power-loss",
  "pod-power-loss",
  "upgrade-then-power-loss",
  "node-returns",
  "reboot",
  "not-ready",
  "crash",
  "clean-stop",
  "upgrade",
  "partition",
  // In test/lab/guest/, with real IPVS.
  "ipvs",
  // In the situations pauses-in-turn, spoofing-filter, and hundred-vips.
  "pause",
  "idle-pause",
  "stuck-upgrade",
  "stalling-survivors",
  // In the situations clients-switch and two-interfaces.
  "clients-switch-named",
];
/** Unusual networks and faults, for which only `make soak` has time. */
const RARE = [
  "receives-no-ip",
  "many-addresses",
  "hundred-vips",
  "speaker-removed",
  "slow-start",
  "foreign-status",
  "proxy-arp-restart",
  "spoofing-filter",
  "vlan-without-address",
  "two-interfaces",
  "vip-on-all-nodes",
  "balance-alb",
  "nodes-switch",
  "dhcp-switch",
  "healed-partition",
  "replay",
  "wifi-bridge",
  "bgp-reboot",
  "bgp-hold-time",
];
/**
 * The BGP situations of `make test-e2e`: a fault of a node, a reset by the router, and an upgrade
 * behind BIRD. test/lab/bgp/ has further tests of BFD, restarts, and upgrades.
 */
const TESTED_WITH_BGP = ["bgp-stopped-agent", "bgp-resets", "bgp-upgrade-bird"];
const ALL = [...SITUATIONS, ...BGP_SITUATIONS];
const IN_E2E = [
  ...SITUATIONS.filter(({ name }) => ![...TESTED_ELSEWHERE, ...RARE].includes(name)),
  ...BGP_SITUATIONS.filter(({ name }) => TESTED_WITH_BGP.includes(name)),
];
const IN_SOAK = ALL.filter(
  (each) => RARE.includes(each.name) || limitsCuts(each, each.services?.mode ?? "layer2"),
);
const SELECTIONS: Readonly<Record<string, readonly Situation[]>> = {
  e2e: IN_E2E,
  soak: IN_SOAK.filter((each) => !IN_E2E.includes(each)),
  all: ALL,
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
