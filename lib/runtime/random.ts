/**
 * The source of random numbers that code gets as an argument, so that tests can replace it. Only
 * this file calls Math.random.
 */

import { randomFillSync } from "node:crypto";

/** A generator of random numbers. `next` returns a float from 0 to below 1. */
export interface Random {
  next(): number;
}

/** The runtime's own generator. Good for jitter, not for secrets. */
export const systemRandom: Random = { next: () => Math.random() };

/** Number of values to read from the kernel at a time. */
const POOL_NUMBERS = 1024;

/** A cryptographic generator with 32 bits per number, for nonces. */
export function cryptoRandom(): Random {
  const pool = new Uint32Array(POOL_NUMBERS);
  let used = POOL_NUMBERS;
  return {
    next(): number {
      if (used === POOL_NUMBERS) {
        randomFillSync(pool);
        used = 0;
      }
      const bits = pool[used] ?? 0;
      used += 1;
      return bits / 0x1_0000_0000;
    },
  };
}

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
