/**
 * Finds a flag that no command has, such as kubectl's `--as`. The parser can't know whether such a
 * flag takes a value, so it would report that value as a wrong command or argument.
 */
import type { KnownFlags } from "./known-flags.ts";
import { flagNames } from "./words.ts";

/**
 * How many leading characters a known flag must share with an unknown one to be suggested instead:
 * the two dashes and three letters.
 */
const SAME_START = 5;

/** A sentence about the first unknown flag. Undefined if there is none. */
export function describeUnknownFlag(
  words: readonly string[],
  flags: KnownFlags,
): string | undefined {
  const known = flags.all;
  const unknown = flagNames(words, flags).find((name) => !known.includes(name));
  if (unknown === undefined) return undefined;
  const similar = known.find((name) => name.slice(0, SAME_START) === unknown.slice(0, SAME_START));
  const guess = similar === undefined ? "" : ` Did you mean ${similar}?`;
  return `There is no flag ${unknown}.${guess}`;
}
