import { expect, test } from "vitest";
import { type Condition, membershipOf } from "../context-fake.ts";
import { Membership } from "./membership.ts";
import { reachesMajority } from "./quorum.ts";

/** @param observed indexes of the others that this node observes. The default is all. */
function hasMajority(others: readonly Condition[], observed = [...others.keys()]): boolean {
  const membership = membershipOf("self", Object.fromEntries(others.entries()));
  return reachesMajority(membership, new Set(observed.map(String)));
}

test.each<[string, boolean, Condition[]]>([
  ["a single node", true, []],
  ["two of three", true, ["alive", "dead"]],
  ["three of four", true, ["alive", "alive", "dead"]],
  ["exactly half: one of two", false, ["dead"]],
  ["exactly half: two of four", false, ["alive", "dead", "dead"]],
  ["one of three, while the others are suspect", false, ["suspect", "suspect"]],
  ["one of three, while the others were never seen", false, ["unseen", "unseen"]],
  ["one of three, after the others have left", true, ["left", "left"]],
])("%s is a majority: %s", (_, expected, others) => {
  expect(hasMajority(others)).toBe(expected);
});

test("a node has no majority before the API server has listed the speakers", () => {
  const membership = new Membership("self", 1, { changed: () => {}, forgotten: () => {} });
  expect(reachesMajority(membership, new Set())).toBe(false);
});

test("a node of a large cluster has no majority while it suspects those that it observes", () => {
  const alive = Array.from({ length: 20 }, () => "alive" as const);
  expect(hasMajority(["suspect", "suspect", ...alive], [0, 1])).toBe(false);
  expect(hasMajority(["dead", "dead", ...alive], [0, 1, 2])).toBe(true);
});
