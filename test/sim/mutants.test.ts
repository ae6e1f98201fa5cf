import { describe, expect, test } from "vitest";
import { runMutant } from "./mutant-run.ts";
import { mutants } from "./mutants.ts";

describe("the mutant", () => {
  test.each(mutants)("$name is detected: $defect", (mutant) => {
    expect(runMutant(mutant).seed).toBeDefined();
  });
});
