/**
 * Finds a flag that no command has, such as kubectl's `--as`. The parser can't know whether such a
 * flag takes a value, so it would report that value as a wrong command or argument.
 */
import type { Application } from "@stricli/core";
import type { CliContext } from "../context.ts";
import { flagNames } from "./words.ts";

type Target = Application<CliContext>["root"];

/** The flags that Stricli, the command-line library, adds. */
const BUILT_IN = ["--help", "-h", "--help-all", "-H", "--version", "-v"];
/**
 * How many leading characters a known flag must share with an unknown one to be suggested instead:
 * the two dashes and three letters.
 */
const SAME_START = 5;

/** A sentence about the first unknown flag. Undefined if there is none. */
export function describeUnknownFlag(words: readonly string[], root: Target): string | undefined {
  const known = [...flagsOf(root), ...BUILT_IN];
  const unknown = flagNames(words).find((name) => !known.includes(name));
  if (unknown === undefined) return undefined;
  const similar = known.find((name) => name.slice(0, SAME_START) === unknown.slice(0, SAME_START));
  const guess = similar === undefined ? "" : ` Did you mean ${similar}?`;
  return `There is no flag ${unknown}.${guess}`;
}

function flagsOf(target: Target): string[] {
  if ("getAllEntries" in target) {
    return target.getAllEntries().flatMap((entry) => flagsOf(entry.target));
  }
  const { flags = {}, aliases = {} } = target.parameters;
  return [
    ...Object.keys(flags).map((name) => `--${name.replaceAll(/[A-Z]/g, "-$&").toLowerCase()}`),
    ...Object.keys(aliases).map((letter) => `-${letter}`),
  ];
}
