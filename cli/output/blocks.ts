/**
 * What a command shows, as data. Commands never write text themselves. Only `render.ts` makes line
 * breaks and colors, so text from a Kubernetes object can't inject any.
 */

/** The meaning of a piece of text, which decides its color and weight in a terminal. */
export type Tone = "good" | "warning" | "error" | "strong" | "faint";

/** One line of text. Control characters in it are shown as escapes, such as \n. */
export type Text = string | { readonly tone: Tone; readonly text: string } | readonly Text[];

/** One element of a command's text output. */
export type Block = Paragraph | Command | Table;

/**
 * A text that wraps at the width of the terminal. All of its lines begin in the column after
 * `label`.
 */
export interface Paragraph {
  readonly kind: "paragraph";
  readonly label: string;
  readonly text: Text;
}

/** A shell command. It never wraps, so that you can copy it. */
export interface Command {
  readonly kind: "command";
  readonly label: string;
  readonly text: string;
}

/** The cells of one row of a table. */
export type Row = readonly Text[];

/** A table in the style of kubectl. Sentences in the last column wrap. */
export interface Table {
  readonly kind: "table";
  readonly header: readonly string[];
  readonly rows: readonly Row[];
  /**
   * If this table continues an earlier one: the earlier rows, so that the columns line up. The
   * header isn't repeated.
   */
  readonly above?: readonly Row[];
}

/** An empty line. */
export const BLANK: Block = paragraph("");

/** Makes a block of text that wraps. `label`, such as "Reason: " or an indent, precedes it. */
export function paragraph(text: Text, label = ""): Paragraph {
  return { kind: "paragraph", label, text };
}

/** Makes a block with a shell command for the user to copy. `label` precedes it. */
export function command(text: string, label = ""): Command {
  return { kind: "command", label, text };
}

/** Makes a table with these column titles and rows. */
export function table(header: readonly string[], rows: readonly Row[]): Table {
  return { kind: "table", header, rows };
}

/** Gives a text a tone, which a terminal shows as a color or as bold or dim type. */
export function toned(tone: Tone, text: string): Text {
  return { tone, text };
}

/** Joins the parts of an output, with a blank line between those that aren't empty. */
export function sections(...parts: readonly (Block | readonly Block[])[]): Block[] {
  return parts
    .map((part) => [part].flat())
    .filter((blocks) => blocks.length > 0)
    .flatMap((blocks, index) => (index === 0 ? blocks : [BLANK, ...blocks]));
}
