import fc from "fast-check";
import { expect, test } from "vitest";
import { servingPenaltiesOf } from "./serving-penalty.ts";

const NODES = ["a", "b", "c", "d"];
/** Generates the Services on one IP, oldest first, each as the list of the nodes that serve it. */
const services = fc.array(fc.subarray(NODES, { minLength: 1 }), { minLength: 1, maxLength: 80 });

function bestOf(nodesOfServices: readonly (readonly string[])[]): string[] {
  const sharers = nodesOfServices.map((nodes, age) => ({
    seniorityKey: String(age).padStart(2, "0"),
    nodes: new Set(nodes),
  }));
  const penalties = servingPenaltiesOf(NODES, sharers.toReversed());
  return NODES.filter((node) => penalties.get(node) === 0);
}

test("orders nodes by the oldest Service that tells them apart", () => {
  const penalties = servingPenaltiesOf(NODES, [
    { seniorityKey: "2", nodes: new Set(["b", "c"]) },
    { seniorityKey: "1", nodes: new Set(["a", "b"]) },
  ]);
  expect(Object.fromEntries(penalties)).toEqual({ b: 0, a: 1, c: 2, d: 3 });
});

test("a node that serves all Services wins, in whatever order they were created", () => {
  fc.assert(
    fc.property(services, fc.constantFrom(...NODES), (some, common) => {
      const all = some.map((nodes) => [...nodes, common]);
      expect(bestOf(all)).toEqual(NODES.filter((node) => all.every((each) => each.includes(node))));
    }),
  );
});

test("a new Service only chooses among the nodes that were best before", () => {
  fc.assert(
    fc.property(services, fc.subarray(NODES), (older, newcomer) => {
      expect(bestOf(older)).toEqual(expect.arrayContaining(bestOf([...older, newcomer])));
    }),
  );
});

test("a Service that deletes its sharing key doesn't draw the IP away", () => {
  const sharers = [{ nodes: new Set(["a"]) }, { seniorityKey: "2026", nodes: new Set(["b"]) }];
  expect(servingPenaltiesOf(["a", "b"], sharers).get("b")).toBe(0);
});
