import { expect, test } from "vitest";
import { EXCLUDE_LABEL, isExcluded } from "./exclusion-label.ts";

test.each([
  ["false", false],
  ["False", false],
  ["0", false],
  ["true", true],
  ["no", true],
  ["", true],
])("the value %j excludes a node: %s", (value, expected) => {
  expect(isExcluded({ [EXCLUDE_LABEL]: value }, { ignoreExcludeLb: false })).toBe(expected);
});
