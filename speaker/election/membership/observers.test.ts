import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { ObserverRing } from "./observers.ts";

function names(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `worker-${index + 1}`);
}

/** The running nodes that probe each node. */
function observersOf(
  nodes: readonly string[],
  away: readonly string[] = [],
): Map<string, Set<string>> {
  const ring = new ObserverRing(nodes);
  const isRunning = (node: string): boolean => !away.includes(node);
  const observers = new Map(nodes.map((node) => [node, new Set<string>()]));
  for (const observer of nodes.filter(isRunning)) {
    for (const node of ring.observedBy(observer, isRunning)) observers.get(node)?.add(observer);
  }
  return observers;
}

describe("observers", () => {
  test.each([1, 2, 3, 16])("among %i nodes, each observes all others", (count) => {
    for (const [node, observers] of observersOf(names(count))) {
      expect(observers).toEqual(new Set(names(count).filter((other) => other !== node)));
    }
  });

  test.each([17, 100])("among %i nodes, the next 8 on the ring observe a node", (count) => {
    const ring = new ObserverRing(names(count));
    for (const [node, observers] of observersOf(names(count))) {
      expect(observers).toEqual(new Set(ring.after(node).take(8)));
      expect(observers).not.toContain(node);
    }
  });

  test("the ring doesn't depend on the order in which nodes become known", () => {
    const expected = [...new ObserverRing(names(40)).after("worker-1")];
    fc.assert(
      fc.property(fc.shuffledSubarray(names(40), { minLength: 40 }), (nodes) => {
        expect([...new ObserverRing(nodes).after("worker-1")]).toEqual(expected);
      }),
    );
  });

  test("nodes with consecutive names, as in one rack, don't stay side by side", () => {
    const ring = [...new ObserverRing(names(100)).after("worker-1")];
    const numbers = ring.map((node) => Number(node.slice("worker-".length)));
    const neighbors = numbers.filter((number, index) => numbers[index + 1] === number + 1);
    expect(neighbors.length).toBeLessThan(10);
  });

  test("when a node goes, only the 8 nodes that it observed get a new observer", () => {
    const before = observersOf(names(60));
    const after = observersOf(names(59));
    for (const [node, observers] of after) {
      const old = before.get(node) ?? new Set();
      const added = [...observers].filter((observer) => !old.has(observer));
      expect(added).toHaveLength(old.has("worker-60") ? 1 : 0);
    }
  });

  test("each node has 8 running observers, also if 15 neighbors have no speaker", () => {
    const away = new ObserverRing(names(40)).after("worker-1").take(15).toArray();
    for (const observers of observersOf(names(40), away).values()) expect(observers.size).toBe(8);
  });

  test("a node that isn't on the ring has no observers, and observes nobody", () => {
    const ring = new ObserverRing(names(20));
    expect([...ring.after("unknown")]).toEqual([]);
    expect(ring.observedBy("unknown", () => true)).toEqual([]);
  });
});
