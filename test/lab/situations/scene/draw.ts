/** Random choices that the same seed repeats. */
import assert from "node:assert/strict";
import type { Random } from "../../../../lib/runtime/random.ts";

/** This number of different items, in random order. */
export function pick<T>(random: Random, items: readonly T[], count: number): T[] {
  const drawn = items.map((item) => ({ item, position: random.next() }));
  drawn.sort((a, b) => a.position - b.position);
  return drawn.slice(0, count).map(({ item }) => item);
}

export function oneOf<T>(random: Random, items: readonly T[]): T {
  const [item] = pick(random, items, 1);
  assert.ok(item !== undefined);
  return item;
}
