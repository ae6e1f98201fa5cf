import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { betterClaim, compareClaims, type NodeClaim } from "./claim-order.ts";
import type { ClaimEntry } from "./claims-protocol.ts";

function held(node: string, change: Partial<ClaimEntry> = {}, inMajority = true): NodeClaim {
  return {
    node,
    boot: 1,
    inMajority,
    entry: { address: "192.0.2.1", state: "claim", term: 10, successor: "", ...change },
  };
}

describe("compareClaims", () => {
  test.each([
    [
      "a claim comes before one that is being released, whatever the terms",
      held("a", { term: 1 }),
      held("b", { state: "releasing", term: 99 }),
    ],
    [
      "a claim of a node that reaches a majority wins over one of a node that was cut off, with any terms",
      held("a", { term: 1 }),
      held("b", { term: 99 }, false),
    ],
    ["otherwise the higher term wins", held("a", { term: 11 }), held("b")],
    ["among nodes that were cut off too", held("a", { term: 11 }, false), held("b", {}, false)],
  ])("%s", (_, better, worse) => {
    expect(compareClaims(better, worse)).toBeLessThan(0);
    expect(compareClaims(worse, better)).toBeGreaterThan(0);
    expect(betterClaim(worse, better)).toBe(better);
    expect(betterClaim(better, undefined)).toBe(better);
  });

  test("is a total order", () => {
    const any = fc.record({
      node: fc.constantFrom("a", "b", "c"),
      state: fc.constantFrom("claim", "releasing"),
      term: fc.integer({ min: 1, max: 3 }),
    });
    const claims = fc
      .array(any, { minLength: 3, maxLength: 3 })
      .map((list) => list.map(({ node, ...change }) => held(node, change as Partial<ClaimEntry>)));
    fc.assert(
      fc.property(claims, ([a = held("a"), b = held("b"), c = held("c")]) => {
        expect(Math.sign(compareClaims(a, b)) + Math.sign(compareClaims(b, a))).toBe(0);
        if (compareClaims(a, b) <= 0 && compareClaims(b, c) <= 0) {
          expect(compareClaims(a, c)).toBeLessThanOrEqual(0);
        }
        if (a.node !== b.node) expect(compareClaims(a, b)).not.toBe(0);
      }),
    );
  });
});
