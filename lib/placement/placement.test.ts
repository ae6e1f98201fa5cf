import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { capOf, positionOf, successorOf, type Suitable } from "./placement.ts";

const NODES = ["a", "b", "c", "d"];
/** Four suitable nodes. The first ones are preferred. */
const suitable = (preferred = 0): Suitable => ({
  nodes: NODES,
  scores: new Map(NODES.map((node, at) => [node, at < preferred ? 5 : 0])),
});

describe("positionOf", () => {
  test.each([
    ["by rank", "c", false, 0, 2],
    ["at its cap, a node lets its equals go first", "a", true, 0, 4],
    ["when all are at their cap, rank decides", "c", true, 0, 6],
    ["but no node with a lower score", "a", true, 2, 2],
    ["which comes after all preferred nodes", "c", false, 2, 4],
  ])("%s", (_, node, isAtCap, preferred, position) => {
    expect(positionOf(node, isAtCap, suitable(preferred))).toBe(position);
  });

  test("no two nodes have the same position, whichever are at their cap", () => {
    fc.assert(
      fc.property(fc.subarray(NODES), fc.nat(NODES.length), (full, preferred) => {
        const positions = NODES.map((node) =>
          positionOf(node, full.includes(node), suitable(preferred)),
        );
        expect(new Set(positions).size).toBe(NODES.length);
      }),
    );
  });
});

test.each([
  ["the first in rank", 0, [], "a"],
  ["a preferred node, even at its cap", 1, ["a"], "a"],
  ["a node below its cap before rank", 0, ["a"], "b"],
  ["the first in rank if all are at their cap", 0, NODES, "a"],
])("successorOf: %s", (_, preferred, full, expected) => {
  expect(successorOf(suitable(preferred), (node) => full.includes(node))).toBe(expected);
});

test("successorOf: no node if none is suitable", () => {
  expect(successorOf({ nodes: [], scores: new Map() }, () => false)).toBeUndefined();
});

test.each([
  [0, 3, 0],
  [1, 3, 1],
  [3, 3, 2],
  [300, 3, 125],
  [5, 0, 7],
])("the cap for %i groups on %i nodes is %i", (groups, nodes, cap) => {
  expect(capOf(groups, nodes)).toBe(cap);
});
