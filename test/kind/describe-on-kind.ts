import { afterAll, beforeAll, beforeEach, describe } from "vitest";
import { CHECKOUT } from "../../lab/programs.ts";
import { addToSummary } from "../summary.ts";
import { KindLab } from "./kind-lab.ts";

/** Where the cluster's logs go if a test fails. */
const LOGS = `${CHECKOUT}/test-results/kind`;

/**
 * Declares a group of tests on the kind cluster that all files share. The group begins without the
 * Services, pools, and other resources of earlier tests.
 *
 * @param options `name` names the group's logs. With `herald: false`, neither Herald nor its CRDs
 *   are installed.
 * @param define declares the tests.
 */
export function describeOnKind(
  title: string,
  options: { readonly name: string; readonly herald?: false },
  define: (lab: KindLab) => void,
): void {
  describe(title, () => {
    const lab = KindLab.find();
    let failed = true;
    const start = async (): Promise<void> => {
      await lab.clear();
      if (options.herald !== false) await lab.startHerald();
      failed = false;
    };
    // Vitest retries a failed test, but not a failed hook, so this hook retries the start itself.
    beforeAll(() =>
      start().catch((error: unknown) => {
        console.error(error);
        addToSummary(`needed a retry: the start of "${title}": ${String(error)}`);
        return start();
      }),
    );
    beforeEach(({ onTestFailed }) => {
      onTestFailed(() => {
        failed = true;
      });
    });
    afterAll(async () => {
      if (failed) await lab.exportLogs(`${LOGS}/${options.name}`);
      await lab.keepTrail(options.name);
    });
    define(lab);
  });
}
