/**
 * Makes a lab test fail if Herald has logged an unexpected error. Herald keeps running after an
 * error such as a violated invariant, so the test wouldn't notice it otherwise.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Lab } from "../../lab/lab.ts";

const expected = new WeakMap<Lab, readonly string[]>();

/**
 * Allows `error` lines with these events, such as "configRefused", in this lab's logs. Call it in
 * the test that provokes them.
 */
export function expectErrors(lab: Lab, ...events: readonly string[]): void {
  expected.set(lab, [...(expected.get(lab) ?? []), ...events]);
}

/**
 * Removes the lab. Its logs are kept if a test has `failed`, or if they have an unexpected error.
 *
 * @throws AssertionError with the `error` lines that `expectErrors` hasn't allowed
 */
export async function downAndCheckLogs(
  lab: Lab | undefined,
  { failed }: { readonly failed: boolean },
): Promise<void> {
  if (lab === undefined) return;
  const errors = unexpectedErrors(lab.logFolder, expected.get(lab) ?? []);
  await lab.down({ failed: failed || errors.length > 0 });
  const advice = "If a test provokes them, call expectErrors in it";
  assert.ok(errors.length === 0, `Herald logged errors. ${advice}:\n${errors.join("\n")}`);
}

/**
 * The `error` lines in the logs of speakers and controllers whose event isn't one of `events`. Each
 * line is prefixed with the name of its file.
 */
export function unexpectedErrors(logFolder: string, events: readonly string[]): string[] {
  return readdirSync(logFolder)
    .filter((file) => /^(speaker|controller)-.*\.log$/.test(file))
    .flatMap((file) =>
      readFileSync(join(logFolder, file), "utf8")
        .split("\n")
        .filter((line) => line.startsWith('{"level":"error"'))
        .filter((line) => !events.some((event) => line.includes(`"event":"${event}"`)))
        .map((line) => `${file}: ${line}`),
    );
}
