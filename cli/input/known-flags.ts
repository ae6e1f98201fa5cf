/** Collects the flags of all commands from their definitions. */
import type { Application } from "@stricli/core";
import type { CliContext } from "../context.ts";

type Target = Application<CliContext>["root"];

/** The flags that Stricli, the command-line library, adds. */
const BUILT_IN = ["--help", "-h", "--help-all", "-H", "--version", "-v"];

/** The names of flags as a user types them, such as "--output" and "-o". */
export interface KnownFlags {
  readonly all: readonly string[];
  /** The flags that take a value. The word after one of them is never a command. */
  readonly withValue: ReadonlySet<string>;
}

/** The flags of all commands below `root`. */
export function knownFlagsOf(root: Target): KnownFlags {
  const flags = flagsOf(root);
  return {
    all: [...flags.map(({ name }) => name), ...BUILT_IN],
    withValue: new Set(flags.filter(({ kind }) => kind !== "boolean").map(({ name }) => name)),
  };
}

function flagsOf(target: Target): { name: string; kind: string | undefined }[] {
  if ("getAllEntries" in target) {
    return target.getAllEntries().flatMap((entry) => flagsOf(entry.target));
  }
  const { flags = {}, aliases = {} } = target.parameters;
  const named = Object.entries(flags).map(([name, { kind }]) => ({
    name: `--${name.replaceAll(/[A-Z]/g, "-$&").toLowerCase()}`,
    kind,
  }));
  const letters = Object.entries(aliases).map(([letter, name]) => ({
    name: `-${letter}`,
    kind: flags[name]?.kind,
  }));
  return [...named, ...letters];
}
