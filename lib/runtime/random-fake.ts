import type { Random } from "./random.ts";

/** A repeatable generator for tests: the same seed (modulo 2^32) gives the same numbers. */
export function seededRandom(seed: number): Random {
  // SplitMix in 32 bits (Steele, Lea, Flood 2014): a counter with a hash on top, so that similar
  // seeds give unrelated numbers.
  let state = seed >>> 0;
  return {
    next(): number {
      state = (state + 0x9e3779b9) >>> 0;
      let mixed = Math.imul(state ^ (state >>> 16), 0x21f0aaad);
      mixed = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97);
      return ((mixed ^ (mixed >>> 15)) >>> 0) / 0x1_0000_0000;
    },
  };
}
