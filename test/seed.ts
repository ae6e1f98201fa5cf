/**
 * The seed of all random tests: property tests, the fuzzer, the simulation, and random faults in
 * the lab. It's fixed, so that a commit always gives the same result. `make soak` sets
 * `HERALD_SEED` to a new number. If a seed finds a fault, fix the fault, and keep the seed.
 */
export const SEED = Number(process.env["HERALD_SEED"] ?? 1);

if (!Number.isInteger(SEED) || SEED < 1 || SEED > 2 ** 30) {
  throw new Error("HERALD_SEED isn't a valid seed. Use a whole number from 1 to 2^30.");
}

/**
 * Returns the options of `fc.assert` for a property test of random sequences of steps. The test
 * tries `sample` sequences, or as many as the variable `HERALD_HISTORIES` says.
 */
export function histories(sample: number): { readonly numRuns: number } {
  return { numRuns: Number(process.env["HERALD_HISTORIES"] ?? sample) };
}

/** Returns `count` consecutive seeds, for a test that runs once with each. */
export function seeds(count: number, first = SEED): number[] {
  return Array.from({ length: count }, (_, index) => first + index);
}
