import { expect, onTestFinished, test, vi } from "vitest";

test("a violation throws until a program handles it, and is always counted", async () => {
  // Other tests must keep the handler that throws, so this one gets its own copy of the module.
  vi.resetModules();
  onTestFinished(() => void vi.resetModules());
  const { handleViolations, invariant, violationCount } = await import("./invariant.ts");
  expect(() => invariant(false, "one leader")).toThrow("one leader");

  const handled: string[] = [];
  handleViolations((statement) => handled.push(statement));
  invariant(true, "is true");
  invariant(false, "broken");
  expect(handled).toEqual(["broken"]);
  expect(violationCount()).toBe(2);
});
