/**
 * Reads command-line flags with the rules of Go's `flag` package: `-port 1`, `--port=1`, `--quiet`,
 * `--quiet=false`. The keys of a table and of its values are the names of the flags ("log-level").
 * Pure: arguments and environment in, a result out.
 */
import { nonEmpty } from "../non-empty.ts";

interface FlagBase {
  /** One sentence for `--help`. */
  readonly help: string;
  /** Name of an environment variable with the default. An empty variable counts as absent. */
  readonly env?: string;
  /** Accepted only so that MetalLB's manifests work, and reported in `ignored`. */
  readonly notInEffect?: boolean;
  /**
   * Whether the value must not be absent, empty, or only white space. It's for string flags without
   * a default.
   */
  readonly required?: boolean;
}

/** A flag whose value is any text. */
export interface StringFlag extends FlagBase {
  readonly kind: "string";
  /** Without a default, the value is undefined if the flag is absent or empty. */
  readonly default?: string;
}

/** A flag whose value is a decimal integer. `min` and `max` are inclusive. */
export interface IntFlag extends FlagBase {
  readonly kind: "int";
  readonly default: number;
  readonly min?: number;
  readonly max?: number;
}

/** A flag that is true or false. Without a value, as in `--quiet`, it's true. */
export interface BoolFlag extends FlagBase {
  readonly kind: "bool";
  readonly default: boolean;
}

/** A flag whose value is one of `choices`. */
export interface EnumFlag<Choice extends string = string> extends FlagBase {
  readonly kind: "enum";
  readonly default: Choice;
  readonly choices: readonly Choice[];
}

/** The definition of one command-line flag. */
export type Flag = StringFlag | IntFlag | BoolFlag | EnumFlag;
/** All flags of a program, by their names without dashes. */
export type FlagTable = Readonly<Record<string, Flag>>;

type StringValue<F> = F extends { default: string } | { required: true }
  ? string
  : string | undefined;

/** The type of one flag's value. */
export type FlagValue<F extends Flag> = F extends { kind: "enum"; choices: readonly (infer C)[] }
  ? C
  : F extends { kind: "string" }
    ? StringValue<F>
    : F extends { kind: "bool" }
      ? boolean
      : number;

/** The values of a table, by the names of the flags. */
export type FlagValues<T extends FlagTable> = { readonly [Name in keyof T]: FlagValue<T[Name]> };

/**
 * What a command line asks for: to run with these values, or to print the help, the version, or an
 * error.
 */
export type ParsedFlags<T extends FlagTable> =
  | {
      readonly kind: "run";
      readonly values: FlagValues<T>;
      /** The flags without effect that were set, in the order of the table. */
      readonly ignored: readonly string[];
    }
  | { readonly kind: "help"; readonly text: string }
  | { readonly kind: "version" }
  | { readonly kind: "error"; readonly message: string };

/**
 * Returns the table unchanged. It only keeps the table's exact type, so that each flag's value has
 * a type.
 */
export function defineFlags<const T extends FlagTable>(table: T): T {
  return table;
}

/**
 * Reads a command line. The last setting of a flag wins. If there is none, the environment counts,
 * and then the default. Never throws.
 */
export function parseFlags<T extends FlagTable>(
  table: T,
  argv: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): ParsedFlags<T> {
  const given = readArguments(table, argv);
  if (given.kind !== "given") return given;
  const values: Record<string, Value> = {};
  const ignored: string[] = [];
  for (const [name, flag] of Object.entries(table)) {
    const source = sourceOf({ name, flag, given: given.texts.get(name), env });
    const value =
      source === undefined
        ? { ok: true as const, value: flag.default }
        : readValue(flag, source.text);
    if (!value.ok) return error(`${source?.label ?? `--${name}`}: ${value.problem}`);
    if (flag.required === true && String(value.value ?? "").trim() === "") {
      const alternative =
        flag.env === undefined ? "" : ` (or the environment variable ${flag.env})`;
      return error(`--${name} is required${alternative}`);
    }
    if (source !== undefined && flag.notInEffect === true) ignored.push(name);
    values[name] = value.value;
  }
  // The loop has set a value of the right type for every name in the table.
  return { kind: "run", values: values as FlagValues<T>, ignored };
}

type Given = { readonly kind: "given"; readonly texts: ReadonlyMap<string, string> };

function readArguments(
  table: FlagTable,
  argv: readonly string[],
): Given | Exclude<ParsedFlags<FlagTable>, { kind: "run" }> {
  const texts = new Map<string, string>();
  for (let index = 0; index < argv.length; index += 1) {
    const argument = argv[index] ?? "";
    if (argument === "--") {
      const rest = argv[index + 1];
      if (rest !== undefined) return error(`unexpected argument ${JSON.stringify(rest)}`);
      break;
    }
    const match = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(argument);
    const name = match?.[1];
    if (name === undefined) {
      return error(
        argument.startsWith("-")
          ? `bad flag syntax: ${argument}`
          : `unexpected argument ${JSON.stringify(argument)}`,
      );
    }
    const flag = Object.hasOwn(table, name) ? table[name] : undefined;
    if (flag === undefined) {
      if (name === "help" || name === "h") return { kind: "help", text: helpText(table) };
      if (name === "version") return { kind: "version" };
      return error(`unknown flag --${name}. --help lists all flags`);
    }
    const inline = match?.[2];
    if (inline !== undefined) {
      texts.set(name, inline);
    } else if (flag.kind === "bool") {
      texts.set(name, "true");
    } else {
      index += 1;
      const next = argv[index];
      if (next === undefined) return error(`--${name} needs a value`);
      texts.set(name, next);
    }
  }
  return { kind: "given", texts };
}

function sourceOf(options: {
  name: string;
  flag: Flag;
  given: string | undefined;
  env: Readonly<Record<string, string | undefined>>;
}): { text: string; label: string } | undefined {
  const { name, flag, given, env } = options;
  if (given !== undefined) return { text: given, label: `--${name}` };
  const fromEnv = flag.env === undefined ? undefined : nonEmpty(env[flag.env]);
  if (fromEnv === undefined) return undefined;
  return { text: fromEnv, label: `--${name} (from the environment variable ${flag.env})` };
}

type Value = string | number | boolean | undefined;
type Read = { ok: true; value: Value } | { ok: false; problem: string };

function readValue(flag: Flag, text: string): Read {
  const quoted = JSON.stringify(text);
  switch (flag.kind) {
    case "string":
      return { ok: true, value: flag.default === undefined ? nonEmpty(text) : text };
    case "enum":
      return flag.choices.includes(text)
        ? { ok: true, value: text }
        : { ok: false, problem: `${quoted} must be one of ${flag.choices.join(", ")}` };
    case "bool": {
      if (["1", "t", "T", "true", "TRUE", "True"].includes(text)) return { ok: true, value: true };
      if (["0", "f", "F", "false", "FALSE", "False"].includes(text)) {
        return { ok: true, value: false };
      }
      return { ok: false, problem: `${quoted} is neither true nor false` };
    }
    case "int": {
      const value = /^[+-]?\d+$/.test(text) ? Number(text) : Number.NaN;
      if (!Number.isSafeInteger(value)) {
        return { ok: false, problem: `${quoted} is not an integer` };
      }
      if (flag.min !== undefined && value < flag.min) {
        return { ok: false, problem: `${value} is less than ${flag.min}` };
      }
      if (flag.max !== undefined && value > flag.max) {
        return { ok: false, problem: `${value} is greater than ${flag.max}` };
      }
      return { ok: true, value };
    }
  }
}

function error(message: string): { kind: "error"; message: string } {
  return { kind: "error", message };
}

/** The text of `--help`: two lines per flag, in the order of the table. */
export function helpText(table: FlagTable): string {
  const lines: string[] = [];
  for (const [name, flag] of Object.entries(table)) {
    const shape = flag.kind === "enum" ? flag.choices.join("|") : flag.kind;
    const notes = [
      flag.default === undefined ? "" : `default ${String(flag.default)}`,
      flag.env === undefined ? "" : `environment ${flag.env}`,
      flag.required === true ? "required" : "",
      flag.notInEffect === true ? "no effect, accepted for compatibility with MetalLB" : "",
    ].filter((note) => note !== "");
    lines.push(
      `  --${name} ${shape}`,
      `        ${flag.help}${notes.length === 0 ? "" : ` (${notes.join("; ")})`}`,
    );
  }
  lines.push(
    "  --help",
    "        Print this text and exit",
    "  --version",
    "        Print the version and exit",
  );
  return `Flags:\n${lines.join("\n")}\n`;
}
