/**
 * The tables of docs/reference/helm-values.md, from the comments and defaults of
 * charts/herald/values.yaml.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import {
  isMap,
  isNode,
  isScalar,
  isSeq,
  type Node,
  parseDocument,
  stringify,
  type YAMLMap,
} from "yaml";
import { CHART } from "../chart-render.ts";

/** The path of the chart's values.yaml. */
export const VALUES_FILE = join(CHART, "values.yaml");

/** One Helm value, as a row of the reference. */
export interface ValueRow {
  /** The full name of the value, such as "speaker.layer2.election". */
  readonly path: string;
  /** The default as values.yaml writes it, or "..." for a list with entries. */
  readonly default: string;
  /** The comment above the value in values.yaml. Empty when there is none. */
  readonly text: string;
}

/**
 * The values that have a default, in the file's order. A comment above a section belongs to the
 * section's first value.
 */
export function valueRows(yaml: string): ValueRow[] {
  const { contents, errors } = parseDocument(yaml);
  assert.deepEqual(errors, []);
  assert.ok(isMap(contents), "the values must be a mapping");
  return rowsOf(contents, [], []);
}

/**
 * The rows of all values in a section and in its subsections.
 *
 * @param sectionComments the comments above the section, which its first value inherits.
 */
function rowsOf(
  section: YAMLMap,
  sectionPath: readonly string[],
  sectionComments: readonly string[],
): ValueRow[] {
  return section.items.flatMap(({ key, value }, index) => {
    assert.ok(isScalar(key) && isNode(value));
    const path = [...sectionPath, String(key.value)];
    // The parser attaches the comment above the first key to the mapping.
    const inherited = index === 0 ? [...sectionComments, ...commentLines(section)] : [];
    const comments = [...inherited, ...commentLines(key)];
    if (isMap(value) && value.items.length > 0) return rowsOf(value, path, comments);
    return { path: path.join("."), default: defaultOf(value), text: comments.join(" ") };
  });
}

/** The comment directly above a node. What precedes a blank line is about something else. */
function commentLines(node: Node): string[] {
  const lastParagraph = node.commentBefore?.split("\n\n").at(-1);
  return lastParagraph?.split("\n").map((line) => line.trim()) ?? [];
}

function defaultOf(value: Node): string {
  const hasEntries = isSeq(value) && value.items.length > 0;
  return hasEntries ? "..." : stringify(value, { lineWidth: 0 }).trim();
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
        ...rows.map(({ path, default: value, text }) => {
          const escaped = text.replaceAll("|", "\\|");
          const linked = escaped.replace(/\bdocs\/(\S+\.md)/g, "[$&](../$1)");
          return `| \`${path}\` | \`${value}\` | ${linked} |`;
        }),
      ].join("\n"),
    )
    .join("\n\n");
}

/** The path of the generated file from which the chart's templates read the default values. */
export const DEFAULTS_FILE = join(CHART, "defaults.json");

/** The text of DEFAULTS_FILE: the values as JSON, because a template can't read values.yaml. */
export function defaults(): string {
  return `${JSON.stringify(parseDocument(readFileSync(VALUES_FILE, "utf8")), undefined, 2)}\n`;
}

/** The path of the generated file from which the chart's templates read the names of all values. */
export const VALUE_NAMES_FILE = join(CHART, "value-names.json");

interface Schema {
  readonly $ref?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly definitions?: Readonly<Record<string, Schema>>;
}

/**
 * The text of VALUE_NAMES_FILE: the names in each section of the schema, by the section's path with
 * a final dot. The chart warns about other names, but a template can't read the schema itself.
 */
export function valueNames(): string {
  const root = JSON.parse(readFileSync(join(CHART, "values.schema.json"), "utf8")) as Schema;
  const linesOf = (schema: Schema, path: string): string[] => {
    const definition = root.definitions?.[basename(schema.$ref ?? "")];
    const { properties } = definition ?? schema;
    if (properties === undefined) return [];
    return [
      `  ${JSON.stringify(path)}: ${JSON.stringify(Object.keys(properties))}`,
      ...Object.entries(properties).flatMap(([name, inner]) => linesOf(inner, `${path}${name}.`)),
    ];
  };
  return `{\n${linesOf(root, "").join(",\n")}\n}\n`;
}
