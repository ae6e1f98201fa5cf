/** The tests that `make mutation` runs against the mutants of one directory. */

import { defineConfig } from "vitest/config";

const directory = process.env["HERALD_MUTATION_DIR"] ?? "";
/** These directories assign addresses together, and share their tests. */
const ASSIGNMENT = ["allocator", "assignment", "reconcile", "scenarios"].map(
  (name) => `controller/${name}`,
);
const directories = ASSIGNMENT.includes(directory) ? ASSIGNMENT : [directory];

const config = defineConfig({
  test: {
    include: directories.map((each) => `${each}/**/*.test.ts`),
    // These property tests would add ten seconds to each mutant that survives.
    exclude: ["controller/scenarios/{change-steps,end-state,sequences}.test.ts"],
    setupFiles: ["test/seed-setup.ts"],
    isolate: false,
    testTimeout: 60_000,
  },
});
// vitest reads a default export.
export default config;
