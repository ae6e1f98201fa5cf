/** Turns blocks into text for a terminal or a pipe. */

import { styleText } from "node:util";
import stringWidth from "string-width";
import wrapAnsi from "wrap-ansi";
import { shorten } from "../../lib/shorten.ts";
import type { Block, Table, Text, Tone } from "./blocks.ts";

/** The width of the output device, and whether it shows colors. */
export interface Screen {
  /**
   * The width at which text wraps. Infinity if the output isn't a terminal, so that `grep` finds
   * whole sentences.
   */
  readonly columns: number;
  readonly hasColors: boolean;
}

/** The `Screen` for output to a pipe or a file: no wrapping, and no colors. */
export const PIPE: Screen = { columns: Infinity, hasColors: false };

type Format = Parameters<typeof styleText>[0];

const FORMATS: Readonly<Record<Tone | "command", Format>> = {
  good: "green",
  warning: ["yellow", "bold"],
  error: ["red", "bold"],
  strong: "bold",
  faint: "dim",
  command: "cyan",
};

/** Spaces between two columns. */
const GAP = 3;
/** The least width for the last column of a table. Sentences are hard to read in less room. */
const MIN_TEXT_COLUMNS = 30;
/**
 * The maximum number of characters that are shown of one piece of text. Without a limit, a message
 * that quotes an annotation could have 256 KB.
 */
const MAX_TEXT_LENGTH = 2_000;

/**
 * Matches control characters, line and paragraph separators, and invisible marks such as those that
 * reverse the direction of text.
 */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Replaces the characters that a terminal would act on with their escapes in JSON. */
export function escapeUnprintable(text: string): string {
  const escape = (unit: string): string =>
    unit === "\n" ? "\\n" : `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return text.replaceAll(UNPRINTABLE, (character) => character.split("").map(escape).join(""));
}

/** Renders the blocks as text for this screen. Each line ends with a line break. */
export function render(blocks: readonly Block[], screen: Screen): string {
  return blocks
    .flatMap((block) => linesOf(block, screen))
    .map((line) => `${line.trimEnd()}\n`)
    .join("");
}

function linesOf(block: Block, screen: Screen): string[] {
  if (block.kind === "table") return tableLines(block, screen);
  const label = escapeUnprintable(block.label);
  if (block.kind === "paragraph") return hang(label, inline(block.text, screen), screen);
  return [label + paint("command", escapeUnprintable(block.text), screen)];
}

function inline(text: Text, screen: Screen): string {
  if (typeof text === "string") return escapeUnprintable(clip(text));
  if ("tone" in text) return paint(text.tone, inline(text.text, screen), screen);
  return text.map((part) => inline(part, screen)).join("");
}

function clip(text: string): string {
  return shorten(text, MAX_TEXT_LENGTH);
}

function paint(format: keyof typeof FORMATS, text: string, { hasColors }: Screen): string {
  if (!hasColors || text === "") return text;
  return styleText(FORMATS[format], text, { validateStream: false });
}

/** Wraps `text` between words, with a hanging indent as wide as `label`. */
function hang(label: string, text: string, { columns }: Screen): string[] {
  const indent = stringWidth(label);
  if (indent + stringWidth(text) <= columns) return [label + text];
  const room = Math.max(columns - indent, MIN_TEXT_COLUMNS / 2);
  // A URL with a line break can't be opened.
  const lines = wrapAnsi(text, room, { hard: !text.includes("https://") }).split("\n");
  return lines.map((line, index) => (index === 0 ? label : " ".repeat(indent)) + line);
}

function tableLines({ header, rows, above }: Table, screen: Screen): string[] {
  const titles = header.map((title) => paint("strong", title, screen));
  const cellsOf = (row: readonly Text[]): string[] => row.map((cell) => inline(cell, screen));
  const body = rows.map(cellsOf);
  const all = [titles, ...body, ...(above ?? []).map(cellsOf)];
  const widths = header
    .slice(0, -1)
    .map((_, column) => GAP + widestOf(all.map((cells) => cells[column] ?? "")));
  const room = screen.columns - widths.reduce((sum, width) => sum + width, 0);
  const needsWrapping = (cell = ""): boolean => cell.includes(" ") && stringWidth(cell) > room;
  // If the last column has too little room, each of its cells goes below the rest of its row.
  const isStacked = room < MIN_TEXT_COLUMNS && body.some((cells) => needsWrapping(cells.at(-1)));

  const rowLines = (cells: readonly string[]): string[] => {
    const start = widths.map((width, column) => pad(cells[column] ?? "", width)).join("");
    const last = cells.at(-1) ?? "";
    if (!isStacked) return needsWrapping(last) ? hang(start, last, screen) : [start + last];
    return cells === titles || last === "" ? [start] : [start, ...hang("  ", last, screen)];
  };
  return (above === undefined ? [titles, ...body] : body).flatMap(rowLines);
}

function widestOf(cells: readonly string[]): number {
  return cells.reduce((widest, cell) => Math.max(widest, stringWidth(cell)), 0);
}

function pad(cell: string, width: number): string {
  return cell + " ".repeat(width - stringWidth(cell));
}
