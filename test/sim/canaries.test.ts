import { describe, expect, test } from "vitest";
import { runCanary } from "./canary-run.ts";
import { canaries } from "./sabotage.ts";

describe("canary", () => {
  test.each(canaries)("$name is detected: $broken", (canary) => {
    expect(runCanary(canary).seed).toBeDefined();
  });
});
