import fc from "fast-check";
import { expect, test } from "vitest";
import { tiersOf } from "./tiers.ts";

const NODES = ["a", "b", "c", "d"];
/** The nodes of each Service, oldest Service first. */
const services = fc.array(fc.subarray(NODES, { minLength: 1 }), { minLength: 1, maxLength: 80 });

function bestOf(nodesOfServices: readonly (readonly string[])[]): string[] {
  const sharers = nodesOfServices.map((nodes, age) => ({
    seniority: String(age).padStart(2, "0"),
    nodes: new Set(nodes),
  }));
  const tiers = tiersOf(NODES, sharers.toReversed());
  return NODES.filter((node) => tiers.get(node) === 0);
}

test("ranks nodes by the oldest Service that tells them apart", () => {
  const tiers = tiersOf(NODES, [
    { seniority: "2", nodes: new Set(["b", "c"]) },
    { seniority: "1", nodes: new Set(["a", "b"]) },
  ]);
  expect(Object.fromEntries(tiers)).toEqual({ b: 0, a: 1, c: 2, d: 3 });
});

test("a node that serves all Services wins, in whatever order they were created", () => {
  fc.assert(
    fc.property(services, fc.constantFrom(...NODES), (some, common) => {
      const all = some.map((nodes) => [...nodes, common]);
      expect(bestOf(all)).toEqual(NODES.filter((node) => all.every((each) => each.includes(node))));
    }),
  );
});

test("a newcomer only chooses among the nodes that were best before", () => {
  fc.assert(
    fc.property(services, fc.subarray(NODES), (older, newcomer) => {
      expect(bestOf(older)).toEqual(expect.arrayContaining(bestOf([...older, newcomer])));
    }),
  );
});
