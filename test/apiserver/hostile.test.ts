/**
 * A hostile user and a hostile pod attack a real controller on a real API server. Meanwhile an
 * ordinary user creates Services.
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import type { Report } from "../netns/hostile-cluster.ts";
import { withSkipReason } from "../skip-reason.ts";
import { findApiServerBinaries } from "./binaries.ts";

const PROGRAM = join(import.meta.dirname, "../netns/hostile-cluster.ts");
/**
 * On a quiet machine nearly every Service has its address within a second. On a busy one the API
 * server alone may need several.
 */
const LIMIT_MS = 15_000;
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
      { timeout: 290_000 },
    );
    const { attacks, p99Ms, problems } = JSON.parse(stdout) as Report;
    console.log(
      [
        ...attacks.map(
          ({ name, services, longestMs }) =>
            `${name}: ${services} Services, longest wait ${longestMs} ms`,
        ),
        `p99 of all assignments: ${p99Ms} ms`,
      ].join("\n"),
    );
    expect(problems, stderr).toEqual([]);
    expect(p99Ms).toBeLessThan(LIMIT_MS);
  },
  300_000,
);
