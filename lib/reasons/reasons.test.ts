import { expect, test } from "vitest";
import { causesOf, isOfClass, REASONS } from "./reasons.ts";

test("a reason has its classes and causes in all its uses", () => {
  expect(isOfClass("AddressNotInPool", "notAnnounced")).toBe(true);
  expect(isOfClass("ConnectionRefused", "notAnnounced")).toBe(false);
  expect(causesOf("NoBgpSession")).toEqual(["BgpSessionDown"]);
});

test("a reason of a newer version has no class", () => {
  expect(isOfClass("constructor", "notAnnounced")).toBe(false);
});

test("only one row of a reason has its classes and causes", () => {
  const classed = Object.values(REASONS)
    .flatMap((rows) => Object.entries(rows))
    .filter(([, row]) => "classes" in row || "causes" in row)
    .map(([reason]) => reason);
  expect(classed).toEqual([...new Set(classed)]);
});
