/**
 * The tables of docs/reference/helm-values.md, from the comments and defaults of
 * charts/herald/values.yaml.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { CHART } from "../chart-render.ts";

export const VALUES_FILE = join(CHART, "values.yaml");

/** One line of a table. */
export interface ValueRow {
  /** e.g. "speaker.layer2.election" */
  readonly path: string;
  /** As the file writes it; "..." for a list that follows. */
  readonly default: string;
  /** The comment above it; empty when there is none. */
  readonly text: string;
}

/**
 * The values that have a default, in the file's order. A comment above a section belongs to the
 * section's first value.
 *
 * @param yaml block mappings with two spaces per level, and comments on lines of their own.
 */
export function valueRows(yaml: string): ValueRow[] {
  const rows: ValueRow[] = [];
  const path: string[] = [];
  let comment: string[] = [];
  const lines = yaml.split("\n");
  for (const [index, line] of lines.entries()) {
    const note = /^ *# ?(.*)$/.exec(line)?.[1];
    if (note !== undefined) comment.push(note);
    // A blank line ends a comment about the whole file.
    else if (line.trim() === "") comment = [];
    const entry = /^( *)([\w-]+):(?: (.*))?$/.exec(line);
    if (entry === null || isInList(lines, index)) continue;
    const [, indent = "", key = "", value] = entry;
    path.length = indent.length / 2;
    path.push(key);
    const listFollows = /^ *- /.test(lines[index + 1] ?? "");
    if (value === undefined && !listFollows) continue;
    rows.push({ path: path.join("."), default: value ?? "...", text: comment.join(" ") });
    comment = [];
  }
  return rows;
}

/** Whether the line is part of a list's entry. */
function isInList(lines: readonly string[], index: number): boolean {
  const indentOf = (line: string): number => /^ */.exec(line)?.[0].length ?? 0;
  let indent = indentOf(lines[index] ?? "");
  for (let above = index; above >= 0 && indent > 0; above -= 1) {
    const line = lines[above] ?? "";
    if (
      line.trim() === "" ||
      line.trim().startsWith("#") ||
      (above < index && indentOf(line) >= indent)
    ) {
      continue;
    }
    if (line.trim().startsWith("- ")) return true;
    indent = indentOf(line);
  }
  return false;
}

/** One table for the values at the top of the file, and one per section. */
export function valueTables(): string {
  const sections = Map.groupBy(valueRows(readFileSync(VALUES_FILE, "utf8")), ({ path }) =>
    path.includes(".") ? path.replace(/\..*/, "") : "general",
  );
  return [...sections]
    .map(([name, rows]) =>
      [
        `### ${name === "general" ? "General" : `\`${name}\``}`,
        "",
        "| Value | Default | Meaning |",
        "|---|---|---|",
        ...rows.map(
          ({ path, default: value, text }) =>
            `| \`${path}\` | \`${value}\` | ${text.replaceAll("|", "\\|").replace(/\bdocs\/(\S+\.md)/g, "[$&](../$1)")} |`,
        ),
      ].join("\n"),
    )
    .join("\n\n");
}
