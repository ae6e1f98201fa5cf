/**
 * Rewrites the command line into the form that Stricli, the command-line library, reads. Users of
 * kubectl put flags before the command, write -ojson, and ask for `help`.
 */
import type { KnownFlags } from "./known-flags.ts";

const SERVICE_TYPES = new Set(["svc", "service", "services"]);
const TAKES_SERVICE = new Set(["explain", "describe", "test", "move"]);
const HELP_FLAGS = new Set(["-h", "--help"]);

interface Words {
  /** The command and its arguments. */
  readonly positionals: readonly string[];
  /** The flags and their values, each as an entry of its own: ["-o", "json"]. */
  readonly flags: readonly string[];
}

/**
 * Rewrites the command-line arguments for Stricli: the command and its arguments come first, and
 * then the flags. For example, "-ojson get svc" becomes "svc -o json".
 */
export function normalize(words: readonly string[], known: KnownFlags): string[] {
  const { positionals, flags } = split(words, known);
  const [command, ...rest] = positionals;
  if (command === "help") return [...rest, "--help"];
  if (flags.some((flag) => HELP_FLAGS.has(flag))) return [...positionals, "--help"];
  return [...withCommand(positionals), ...flags];
}

/** Like `normalize`, for a command line whose last word is incomplete. That word stays last. */
export function normalizePartial(words: readonly string[], known: KnownFlags): string[] {
  const last = words.at(-1) ?? "";
  const ending = last.includes("=") ? splitFlag(last, known) : [last];
  const { positionals, flags } = split([...words.slice(0, -1), ...ending.slice(0, -1)], known);
  const partial = ending.at(-1) ?? "";
  const [command, ...rest] = positionals;
  if (command === "help") return [...rest, partial];
  const isAboutFlag = partial.startsWith("-") || known.withValue.has(flags.at(-1) ?? "");
  if (!isAboutFlag) return [...positionals, partial];
  // Stricli completes flags only after a command. If the user hasn't typed one yet, propose the
  // flags of `status`, which can precede any command.
  const path = command === undefined ? ["status"] : withCommand(positionals);
  return [...path, ...flags, partial];
}

/** Returns the value of the last flag in the command line that has one of these names. */
export function flagValueOf(
  words: readonly string[],
  known: KnownFlags,
  ...names: readonly string[]
): string | undefined {
  const { flags } = split(words, known);
  return flags.findLast((_, index) => names.includes(flags[index - 1] ?? ""));
}

/**
 * Returns the name of each flag in the command line, such as "-o" and "--as". "-Aw" counts as "-A"
 * and "-w".
 */
export function flagNames(words: readonly string[], known: KnownFlags): string[] {
  const { flags } = split(words, known);
  return flags.flatMap((word, index) => {
    if (known.withValue.has(flags[index - 1] ?? "")) return [];
    const [name = ""] = word.split("=", 1);
    return /^-\w+$/.test(name) ? Array.from(name.slice(1), (letter) => `-${letter}`) : [name];
  });
}

function split(words: readonly string[], known: KnownFlags): Words {
  const positionals: string[] = [];
  const flags: string[] = [];
  for (const word of words) {
    if (known.withValue.has(flags.at(-1) ?? "")) flags.push(word);
    else if (word.startsWith("-")) flags.push(...splitFlag(word, known));
    else positionals.push(word);
  }
  return { positionals, flags };
}

/**
 * Separates a flag from its value: "-ojson", "-o=json", and "--output=json" each become two
 * entries.
 */
function splitFlag(word: string, known: KnownFlags): string[] {
  const [, name = "", value = ""] =
    /^(--[\w-]+)=(.*)$/s.exec(word) ?? /^(-\w)=?(.+|(?<==))$/s.exec(word) ?? [];
  return known.withValue.has(name) ? [name, value] : [word];
}

/**
 * Rewrites the forms that users know from kubectl: `get services` becomes `services`, and `explain
 * svc NAME` becomes `explain NAME`.
 */
function withCommand(positionals: readonly string[]): readonly string[] {
  const [command = "", next = "", ...rest] = positionals;
  if (command === "get" && SERVICE_TYPES.has(next)) return [next, ...rest];
  const hasName = rest.length > (command === "move" ? 1 : 0);
  if (TAKES_SERVICE.has(command) && SERVICE_TYPES.has(next) && hasName) return [command, ...rest];
  return positionals;
}
