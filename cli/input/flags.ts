/** Builders for the two kinds of flags that most commands have. */
import type { TypedFlagParameter } from "@stricli/core";
import type { CliContext } from "../context.ts";
import type { Completer } from "./completions.ts";

/** A flag with a text value that you can leave out. `placeholder` names the value in the help. */
export function optionalText(
  placeholder: string,
  brief: string,
  proposeCompletions: Completer = () => Promise.resolve([]),
): TypedFlagParameter<string | undefined, CliContext> {
  return { kind: "parsed", parse: String, optional: true, placeholder, brief, proposeCompletions };
}

/** A flag without a value. It's off by default. */
export function toggle(brief: string): ToggleFlag {
  return { kind: "boolean", default: false, withNegated: false, brief };
}

interface ToggleFlag {
  readonly kind: "boolean";
  readonly default: false;
  readonly withNegated: false;
  readonly brief: string;
}
