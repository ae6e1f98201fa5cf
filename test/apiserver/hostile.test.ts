/**
 * A hostile user and a hostile pod attack a real controller on a real API server. Meanwhile an
 * ordinary user creates Services.
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import type { AttackReport } from "../netns/hostile-cluster.ts";
import { withSkipReason } from "../skip-reason.ts";
import { findApiServerBinaries } from "./binaries.ts";

const PROGRAM = join(import.meta.dirname, "../netns/hostile-cluster.ts");
/**
 * The most reads that the ordinary user may need until a Service has an address. The reads are at
 * least 50 ms apart, and nearly all Services need only a few.
 */
const LIMIT_READS = 300;
/** The timeout only ends a test that hangs. The test takes about a minute. */
const TIMEOUT_MS = 900_000;
const missing = whyNoAttack();

function whyNoAttack(): string | undefined {
  if (process.getuid?.() !== 0) return "needs root";
  return findApiServerBinaries().kind === "missing" ? "needs scripts/setup" : undefined;
}

test.skipIf(missing !== undefined)(
  withSkipReason("an ordinary user gets IPs during an attack, and the leader stays", missing),
  async () => {
    const { stdout, stderr } = await promisify(execFile)(
      "unshare",
      ["--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", process.execPath, PROGRAM],
      { timeout: TIMEOUT_MS },
    );
    const { attacks, problems } = JSON.parse(stdout) as AttackReport;
    console.table(attacks);
    expect(problems, stderr).toEqual([]);
    expect(attacks.filter(({ mostReads }) => mostReads > LIMIT_READS)).toEqual([]);
  },
  TIMEOUT_MS,
);
