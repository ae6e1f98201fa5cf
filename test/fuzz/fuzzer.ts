/** A small mutation fuzzer. The same seed gives the same inputs. */

import { seededRandom } from "../../lib/runtime/random-fake.ts";
import type { Random } from "../../lib/runtime/random.ts";
import { DecodeError } from "../../speaker/wire/decode-error.ts";
import type { FuzzTarget } from "./fuzz-target.ts";

/** The outcome of fuzzing one target. `runs` is the number of inputs that were tried. */
export interface FuzzResult {
  readonly runs: number;
  /** Number of inputs that the decoder accepted. If it rejects all, the fuzzer tests nothing. */
  readonly accepted: number;
  /** The first input that caused an error in the decoder. */
  readonly finding?: { readonly bytes: Uint8Array; readonly error: unknown };
}

/** The seed of the fuzzer's random numbers, and how long it runs. */
export interface FuzzOptions {
  readonly seed: number;
  /** Number of inputs to try. */
  readonly inputs: number;
}

/** The length to which an input is truncated after the fuzzer has repeated a part of it. */
const MAX_INPUT_BYTES = 512;
/** Bytes that often cause errors in decoders. */
const INTERESTING: readonly number[] = [0, 1, 3, 4, 5, 0x7f, 0x80, 0xfe, 0xff];

/** Runs the target on mutated copies of its valid inputs, until one finds a bug or all are done. */
export function fuzz(target: FuzzTarget, options: FuzzOptions): FuzzResult {
  const random = seededRandom(options.seed);
  const seeds = target.seeds();
  let accepted = 0;
  for (let runs = 1; runs <= options.inputs; runs++) {
    const bytes = mutate(pick(seeds, random) ?? new Uint8Array(0), random);
    try {
      target.run(bytes);
      accepted += 1;
    } catch (error) {
      if (!(error instanceof DecodeError)) return { runs, accepted, finding: { bytes, error } };
    }
  }
  return { runs: options.inputs, accepted };
}

function pick<T>(values: readonly T[], random: Random): T | undefined {
  return values[Math.floor(random.next() * values.length)];
}

function mutate(seed: Uint8Array, random: Random): Uint8Array {
  let bytes = seed.slice();
  const steps = Math.floor(random.next() * 4);
  for (let step = 0; step < steps; step++) {
    const at = Math.floor(random.next() * bytes.length);
    switch (Math.floor(random.next() * 5)) {
      case 0:
        bytes[at] = Math.floor(random.next() * 256);
        break;
      case 1:
        bytes[at] = pick(INTERESTING, random) ?? 0;
        break;
      case 2:
        bytes = bytes.slice(0, at);
        break;
      case 3:
        bytes = Uint8Array.of(
          ...bytes.subarray(0, at),
          ...bytes.subarray(at),
          ...bytes.subarray(at),
        ).slice(0, MAX_INPUT_BYTES);
        break;
      case 4:
        bytes[at] = (bytes[at] ?? 0) ^ (1 << Math.floor(random.next() * 8));
        break;
    }
  }
  return bytes;
}
