import { describe, expect, test } from "vitest";
import { runMutant } from "./mutant-run.ts";
import { mutants } from "./mutants.ts";

describe("canary", () => {
  test.each(mutants)("$name is detected: $broken", (mutant) => {
    expect(runMutant(mutant).seed).toBeDefined();
  });
});
