import { expect, test } from "vitest";
import { clipMessage, type NewCondition, withCondition } from "./conditions.ts";

const VALID: NewCondition = {
  type: "Valid",
  status: "True",
  reason: "Accepted",
  message: "",
  observedGeneration: 1,
};

test.each<[Partial<NewCondition>, string]>([
  [{ status: "False" }, "now"],
  [{ reason: "Other" }, "earlier"],
  [{ message: "Other" }, "earlier"],
  [{ observedGeneration: 2 }, "earlier"],
])("a condition shows the change %o, and its last transition is %s", (change, time) => {
  const before = [{ ...VALID, lastTransitionTime: "earlier" }];
  expect(withCondition(before, { ...VALID, ...change }, "now")).toEqual([
    { ...VALID, ...change, lastTransitionTime: time },
  ]);
});

test("the condition of another program stays when Herald adds or changes its own", () => {
  const other = { ...VALID, type: "example.com/Ready", lastTransitionTime: "earlier" };
  const added = withCondition([other], VALID, "earlier");
  const changed = withCondition(added, { ...VALID, status: "False" }, "now");
  expect(changed).toMatchObject([other, { type: "Valid", status: "False" }]);
});

test("no message is longer than the API server accepts", () => {
  expect(clipMessage("x".repeat(100_000)).length).toBeLessThan(32_768);
});
