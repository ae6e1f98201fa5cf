/**
 * The endurance check: the built speakers and controllers must not grow while they do three hours
 * of their periodic work. It prints how small a leak it can see, and exits with 1 after a failure.
 *
 * Usage, as root: `node test/endurance/main.ts [LAB_NAME]`
 */

import assert from "node:assert/strict";
import { activeController } from "../../lab/cluster/herald-processes.ts";
import { Lab } from "../../lab/lab.ts";
import { downAndCheckLogs } from "../lab/logged-errors.ts";
import { judge, type Reading } from "./growth.ts";
import { install } from "./installation.ts";
import { REQUIRED_WORK, Workload } from "./workload.ts";

const ROUNDS = 24;
/** These rounds cover the first hour, after which some code runs for the first time. */
const WARM_UP_ROUNDS = 8;
const READINGS_PER_ROUND = 3;
/** The time before each reading, in which work in progress ends, such as a connection test. */
const BETWEEN_READINGS_MS = 1_000;

type Result = "passed" | "failed" | "interrupted";

const interruption = new Promise<Result>((resolve) => {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
    process.on(signal, () => resolve("interrupted"));
  }
});
const lab = await Lab.up({ name: process.argv[2] ?? "endurance", nodes: 2, nodeGraceSeconds: 50 });
const result = await Promise.race([interruption, check()]).catch((error: unknown) => {
  console.error(error);
  return "failed";
});
await downAndCheckLogs(lab, { failed: result === "failed" });
console.log(`endurance: ${result} after ${process.uptime().toFixed(0)} s`);
process.exit(result === "passed" ? 0 : 1);

async function check(): Promise<Result> {
  const processes = await install(lab);
  const active = await activeController(lab);
  assert.ok(active, "no controller is active");
  const workload = new Workload(lab, active.node, processes);
  await workload.start();

  const history = new Map(processes.map((each) => [each, [] as Reading[][]]));
  for (let round = 1; round <= ROUNDS; round++) {
    const counted = await workload.round();
    for (const [observed, rounds] of history) {
      const readings: Reading[] = [];
      while (readings.length < READINGS_PER_ROUND) {
        await observed.ask({ kind: "skip", ms: BETWEEN_READINGS_MS });
        const { used, work } = (await observed.ask({ kind: "read" })) as Reading;
        readings.push({ used, work: { ...counted, ...work } });
        console.log(`round ${round}, ${observed.name}: ${JSON.stringify(used)}`);
      }
      if (round > WARM_UP_ROUNDS) rounds.push(readings);
    }
  }

  const required = new Map(
    Object.entries(REQUIRED_WORK).map(([program, work]) => [`${program}-${active.node}`, work]),
  );
  let hasFailed = false;
  for (const [{ name }, rounds] of history) {
    console.log(`\n${name}, after the warm-up:`);
    for (const { text, isFailure } of judge(rounds, required.get(name) ?? {})) {
      console.log(`  ${isFailure ? "FAILED: " : ""}${text}`);
      hasFailed ||= isFailure;
    }
  }
  return hasFailed ? "failed" : "passed";
}
