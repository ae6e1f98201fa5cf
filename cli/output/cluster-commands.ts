/**
 * Makes the commands that the plugin prints act on the cluster that it has read: if the user passed
 * --kubeconfig or --context, each kubectl in them gets these flags too.
 */
import { quotedExactly } from "../../lib/shell-command.ts";
import type { ConnectionFlags } from "../context.ts";
import { type Block, paragraph } from "./blocks.ts";

/**
 * Matches a quoted value, so that nothing inside it matches, or else captures the start of a
 * kubectl command. kubectl takes no flags before the name of a plugin.
 */
const QUOTED_OR_KUBECTL = /'[^']*'|(?<=^|[|&;] )(kubectl(?: herald)?)(?= )/g;

const NO_COMMAND =
  "The command isn't shown, because your --kubeconfig or --context can't be quoted safely. " +
  "To see it, choose the cluster with KUBECONFIG and 'kubectl config use-context' instead.";

/** Adds the flags to each kubectl in a command. Undefined if they can't be quoted safely. */
export function commandFor(flags: ConnectionFlags, command: string): string | undefined {
  const words = (["kubeconfig", "context"] as const).flatMap((name) =>
    flags[name] ? [`--${name}`, quotedExactly(flags[name])] : [],
  );
  const result = command.replaceAll(QUOTED_OR_KUBECTL, (match, kubectl?: string) =>
    kubectl === undefined ? match : [kubectl, ...words].join(" "),
  );
  return result !== command && words.includes(undefined) ? undefined : result;
}

/** Adds the flags to each command of a message, or says why it isn't shown. */
export function commandLinesFor(flags: ConnectionFlags, commands: readonly string[]): string[] {
  return commands.map((command) => commandFor(flags, command) ?? NO_COMMAND);
}

/** Adds the flags to each command among the blocks, or says why it isn't shown. */
export function blocksFor(flags: ConnectionFlags, blocks: readonly Block[]): Block[] {
  return blocks.map((block) => {
    if (block.kind !== "command") return block;
    const text = commandFor(flags, block.text);
    return text === undefined ? paragraph(NO_COMMAND, block.label) : { ...block, text };
  });
}

/** Converts data to JSON, in which each property `command` has the flags, or else is left out. */
export function jsonFor(flags: ConnectionFlags, data: object | null, indent?: number): string {
  const withFlags = (key: string, value: unknown): unknown =>
    key === "command" && typeof value === "string" ? commandFor(flags, value) : value;
  return JSON.stringify(data, withFlags, indent);
}
