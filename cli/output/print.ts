/** All output of commands goes through here: blocks for people, and JSON or YAML for programs. */
import { dump } from "js-yaml";
import type { CliContext, ConnectionFlags, Stream } from "../context.ts";
import type { Output, WatchFlag } from "../input/cluster-flags.ts";
import { type Block, paragraph, type Text } from "./blocks.ts";
import { blocksFor, jsonFor } from "./cluster-commands.ts";
import { escapeUnprintable, render, type Screen } from "./render.ts";

/** The result of a command in two forms: `data` for JSON and YAML, and `blocks` for text. */
export interface Result {
  readonly data: object;
  readonly blocks: readonly Block[];
  /** The exit code of the process. 0 by default. */
  readonly exitCode?: number;
}

/** The flags that affect how a result is printed. */
export interface PrintFlags extends ConnectionFlags, Partial<WatchFlag> {
  readonly output: Output;
}

/** Writes the result to standard output, and sets the exit code. */
export function print(context: CliContext, flags: PrintFlags, result: Result): void {
  const { stdout } = context.process;
  if (isForPrograms(flags)) stdout.write(serialize(flags, result.data));
  else stdout.write(renderFor(context, stdout, blocksFor(flags, result.blocks)));
  context.process.exitCode = result.exitCode ?? 0;
}

/** Whether the output is JSON or YAML. */
export function isForPrograms({ output }: PrintFlags): boolean {
  return output === "json" || output === "yaml";
}

/** Writes a remark for the user to standard error, so that it isn't part of the result. */
export function note(context: CliContext, text: Text): void {
  const { stderr } = context.process;
  stderr.write(renderFor(context, stderr, [paragraph(text)]));
}

/** Shows a spinner in a terminal while `work` runs. `work` can change the text with `show`. */
export async function withProgress<T>(
  context: CliContext,
  text: string,
  work: (show: (text: string) => void) => Promise<T>,
): Promise<T> {
  const show = (line: string): void => context.progress(escapeUnprintable(line));
  show(text);
  try {
    return await work(show);
  } finally {
    context.progress(undefined);
  }
}

/** Renders blocks as text with the width and the colors that this stream supports. */
export function renderFor(context: CliContext, stream: Stream, blocks: readonly Block[]): string {
  return render(blocks, screenOf(context, stream));
}

/**
 * The width and the colors of a stream. `getColorDepth` takes NO_COLOR and TERM into account. A
 * terminal without a size reports 0 columns.
 */
function screenOf({ process: { env } }: CliContext, stream: Stream): Screen {
  const { columns = 0 } = stream;
  return {
    columns: columns > 0 ? columns : Infinity,
    hasColors: (stream.getColorDepth?.(env) ?? 1) > 1,
  };
}

/** JSON and YAML allow some unprintable characters in strings, so this escapes them afterwards. */
function serialize(flags: PrintFlags, data: object): string {
  const json = `${jsonFor(flags, data, 2)}\n`;
  // Each result of a watch is a YAML document of its own.
  const start = flags.watch === true ? "---\n" : "";
  const text = flags.output === "json" ? json : start + dump(JSON.parse(json), { lineWidth: -1 });
  return text.split("\n").map(escapeUnprintable).join("\n");
}
