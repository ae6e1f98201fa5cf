import { defineConfig } from "vitest/config";

/**
 * `unit` needs no root, `lab` runs Kubernetes in network namespaces, and `kind` a real cluster.
 * `rights` compares what the tests on kind have recorded. `npm test` runs the tests of `unit` that
 * are next to the code. Those in `test/` take longer.
 */
const config = defineConfig({
  test: {
    projects: [
      {
        test: {
          name: "unit",
          include: [
            "{controller,speaker,cli,lib,scripts}/**/*.test.ts",
            "test/{crds,apiserver,configurations,fuzz,dist,sim,image,chart,netns}/**/*.test.ts",
          ],
          // Long enough for a machine that is three times slower.
          testTimeout: 300_000,
          hookTimeout: 300_000,
          expect: { poll: { timeout: 30_000 } },
          pool: "forks",
          // Vitest leaves one CPU unused otherwise.
          maxWorkers: "100%",
        },
      },
      {
        test: {
          name: "lab",
          include: ["test/lab/**/*.test.ts"],
          // Long enough for a machine that is three times slower. Tests have their own, shorter
          // timeouts.
          testTimeout: 900_000,
          hookTimeout: 600_000,
          pool: "forks",
          // Lab tests mostly wait. Two labs and the kind cluster use two cores well.
          maxWorkers: 2,
        },
      },
      {
        test: {
          name: "kind",
          include: ["test/kind/**/*.test.ts"],
          globalSetup: "test/kind/global-setup.ts",
          testTimeout: 900_000,
          hookTimeout: 600_000,
          pool: "forks",
          // All files share one cluster.
          maxWorkers: 1,
        },
      },
      { test: { name: "rights", include: ["test/rights-of-run.test.ts"] } },
    ],
  },
});
// vitest reads a default export.
export default config;
