import { expect, test } from "vitest";
import type * as Invariant from "./invariant.ts";

test("a violation throws until a program handles it, and is always counted", async () => {
  // Other tests must keep the handler that throws, so this one gets its own copy of the module.
  // `vi.resetModules` would also reset the modules of other test files in the same worker.
  const copy = "./invariant.ts?copy";
  const { handleViolations, invariant, violationCount }: typeof Invariant = await import(copy);
  expect(() => invariant(false, "one leader")).toThrow("one leader");

  const handled: string[] = [];
  handleViolations((statement) => handled.push(statement));
  invariant(true, "is true");
  invariant(false, "broken");
  expect(handled).toEqual(["broken"]);
  expect(violationCount()).toBe(2);
});
