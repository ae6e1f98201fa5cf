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

/** Number of values to generate at a time, so that few nonces pay for a call into the generator. */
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
