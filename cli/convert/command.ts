/**
 * `kubectl herald convert`: its flags and its output. Pure, except for the function that reads the
 * file.
 */

import { dump } from "js-yaml";
import { defineFlags, parseFlags } from "../../lib/runtime/flags.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { messageOf } from "../context.ts";
import { convertConfigMap } from "./config-map.ts";

const flags = defineFlags({
  source: {
    kind: "string",
    default: "./config.yaml",
    help: "File with the ConfigMap; - reads standard input",
  },
  "only-data": {
    kind: "bool",
    default: false,
    help: "The file contains only the configuration, without the ConfigMap around it",
  },
  stdout: {
    kind: "bool",
    default: true,
    help: "No effect; accepted for scripts that call MetalLB's converter",
  },
  namespace: {
    kind: "string",
    default: "",
    help: "Namespace of the resources. Defaults to that of the ConfigMap, or metallb-system",
  },
});

const HELP =
  "kubectl herald convert: converts the ConfigMap of MetalLB 0.12 or earlier to resources, " +
  "and prints them\n\n";

/** What a command prints and ends with. */
export interface CommandResult {
  readonly code: number;
  readonly output: string;
  /** Text for standard error: warnings, or the reason why there is no output. */
  readonly diagnostics: string;
}

/** Runs the command; `read` gives the text of a file and may throw. Never throws. */
export function convertCommand(
  argv: readonly string[],
  read: (path: string) => string,
): CommandResult {
  const parsed = parseFlags(flags, argv, {});
  if (parsed.kind === "help") return { code: 0, output: HELP + parsed.text, diagnostics: "" };
  if (parsed.kind === "version") {
    return { code: 0, output: `kubectl herald ${heraldVersion}\n`, diagnostics: "" };
  }
  if (parsed.kind === "error") return refusal([parsed.message]);
  const { source, namespace } = parsed.values;
  let text: string;
  try {
    text = read(source);
  } catch (error) {
    return refusal([messageOf(error)]);
  }
  const result = convertConfigMap(text, {
    onlyData: parsed.values["only-data"],
    ...(namespace === "" ? {} : { namespace }),
  });
  if (result.kind === "refused") return refusal(result.errors);
  const documents = result.resources.map(
    (resource) => `${dump(resource, { lineWidth: -1, noRefs: true })}---\n`,
  );
  const header = "# Converted from a ConfigMap of MetalLB by 'kubectl herald convert'.\n";
  return {
    code: 0,
    output: header + documents.join(""),
    diagnostics: result.warnings.map((warning) => `warning: ${warning}\n`).join(""),
  };
}

function refusal(errors: readonly string[]): CommandResult {
  return { code: 1, output: "", diagnostics: errors.map((error) => `error: ${error}\n`).join("") };
}
