/** Wraps the help and the errors of Stricli, the command-line library, at the terminal's width. */
import type { CliContext, Stream } from "../context.ts";
import { type Block, command, paragraph } from "./blocks.ts";
import { renderFor } from "./print.ts";

/**
 * Splits a line of help into a label and the rest. The label is the name of a command or a flag
 * with the spaces after it, or else the line's indent.
 */
const LABEL = /^( +(?:-\w +)?\S+ {2,}| *)(.*)$/;
/**
 * Matches the section USAGE in the help of a group of commands. It has a line for each command, and
 * then lines for the group's own flags.
 */
const GROUP_USAGE = /^USAGE\n(?: {2}.*\n)*? {2}(.*) --help\n(?: {2}.*\n)*(?=[^]*\nCOMMANDS\n)/;

/** A stream that writes to `stream`, and wraps each line with a hanging indent. */
export function lineWrappingStream(context: CliContext, stream: Stream): Stream {
  return {
    write(text) {
      // Shorten the usage of a group, because the section COMMANDS lists its commands too.
      const short = text.replace(GROUP_USAGE, "USAGE\n  $1 COMMAND [ARGUMENTS] [FLAGS]\n");
      const lines = short.replace(/\n$/, "").split("\n");
      stream.write(renderFor(context, stream, lines.map(blockOf)));
    },
  };
}

function blockOf(line: string): Block {
  const [, label = "", rest = line] = LABEL.exec(line) ?? [];
  if (rest.startsWith("kubectl ")) return command(rest, label);
  // Stricli puts defaults into a third column, for which a terminal has no room.
  const text = rest.replace(/ +\[default = false\]$/, "").replaceAll(/ {2,}/g, " ");
  return paragraph(text, label);
}
