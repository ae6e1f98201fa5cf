import assert from "node:assert/strict";
import { afterAll, beforeEach, describe } from "vitest";
import { whyNoLab } from "../../../../lab/lab.ts";
import { auditArgs } from "../../checker/api-traffic.ts";
import { Checker } from "../../checker/checker.ts";
import { downAndCheckLogs } from "../../logged-errors.ts";
import { HERALD, Testbed, type TestbedOptions } from "./testbed.ts";

/** As `describeOnLab`, for tests that share a testbed with Herald, and its checker. */
export function describeOnTestbed(
  title: string,
  options: Omit<TestbedOptions, "loadBalancer">,
  define: (testbed: () => Testbed, checker: () => Checker) => void,
): void {
  const reason = whyNoLab();
  const fullTitle = reason === undefined ? title : `${title} (${reason})`;
  describe.skipIf(reason !== undefined)(fullTitle, () => {
    let testbed: Testbed | undefined;
    let checker: Checker | undefined;
    let failed = false;
    // Unlike `beforeAll`, this hook is repeated with a failed test.
    beforeEach(async ({ onTestFailed }) => {
      onTestFailed(() => {
        failed = true;
      });
      const apiServerArgs = auditArgs(options.name);
      testbed ??= await Testbed.up({ ...options, apiServerArgs, loadBalancer: HERALD });
      checker ??= await Checker.start(testbed.lab);
    });
    afterAll(async () => {
      await checker?.stop();
      await downAndCheckLogs(testbed?.lab, { failed });
    });
    define(
      () => testbed ?? assert.fail("the testbed runs"),
      () => checker ?? assert.fail("the checker runs"),
    );
  });
}
