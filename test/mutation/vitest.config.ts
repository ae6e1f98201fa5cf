/** The tests that `make mutation` runs against the mutants of one directory. */

import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

const directory = process.env["HERALD_MUTATION_DIR"] ?? "";
/** These directories assign addresses together, and share their tests. */
const ASSIGNMENT = ["allocator", "assignment", "reconcile", "scenarios"].map(
  (name) => `controller/${name}`,
);
const directories = ASSIGNMENT.includes(directory) ? ASSIGNMENT : [directory];
/** More tests for a part of the speaker's main thread, most of whose tests run a whole speaker. */
const SPEAKERS = directory.startsWith("speaker/main-thread/")
  ? ["speaker/main-thread/{speaker,scenarios/*}.test.ts"]
  : [];

/**
 * Runs the test files that failed last time first, and then the shortest. A mutant's run ends at
 * its first failure, and one file often fails for many neighboring mutants.
 */
class FailedThenShortestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const costOf = (file: TestSpecification): number => {
      const { failed, duration = 0 } = this.ctx.cache.getTestSpecificationResult(file) ?? {};
      return failed === true ? -1 : duration;
    };
    return files.toSorted((a, b) => costOf(a) - costOf(b));
  }
}

const config = defineConfig({
  test: {
    include: [...directories.map((each) => `${each}/**/*.test.ts`), ...SPEAKERS],
    // These property tests would add ten seconds to each mutant that survives.
    exclude: ["controller/scenarios/{change-steps,end-state,sequences}.test.ts"],
    setupFiles: ["test/seed-setup.ts"],
    isolate: false,
    sequence: { sequencer: FailedThenShortestFirst },
    testTimeout: 60_000,
  },
});
// vitest reads a default export.
export default config;
