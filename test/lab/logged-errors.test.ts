import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createLogger } from "../../lib/runtime/log.ts";
import { unexpectedErrors } from "./logged-errors.ts";

test("finds the errors that Herald's logger writes, except the expected ones", () => {
  const folder = mkdtempSync(join(tmpdir(), "herald-logs-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const write = (line: string): void => appendFileSync(join(folder, "speaker-node1.log"), line);
  const log = createLogger("info", { write });
  log.warn("watchFailed");
  log.error("configRefused");
  log.error("invariantViolated");

  expect(unexpectedErrors(folder, ["configRefused"])).toEqual([
    expect.stringMatching(/^speaker-node1\.log: .*invariantViolated/),
  ]);
});
