import assert from "node:assert/strict";
import { afterAll, beforeEach, describe } from "vitest";
import { whyNoLab } from "../../../../lab/lab.ts";
import { downAndCheckLogs } from "../../logged-errors.ts";
import { HERALD, Testbed, type TestbedOptions } from "./testbed.ts";

/** As `describeOnLab`, for tests that share a testbed with Herald. */
export function describeOnTestbed(
  title: string,
  options: Omit<TestbedOptions, "loadBalancer">,
  define: (testbed: () => Testbed) => void,
): void {
  const reason = whyNoLab();
  const fullTitle = reason === undefined ? title : `${title} (${reason})`;
  describe.skipIf(reason !== undefined)(fullTitle, () => {
    let testbed: Testbed | undefined;
    let failed = false;
    // Unlike `beforeAll`, this hook is repeated with a failed test.
    beforeEach(async ({ onTestFailed }) => {
      onTestFailed(() => {
        failed = true;
      });
      testbed ??= await Testbed.up({ ...options, loadBalancer: HERALD });
    });
    afterAll(() => downAndCheckLogs(testbed?.lab, { failed }));
    define(() => {
      assert.ok(testbed, "the testbed runs");
      return testbed;
    });
  });
}
