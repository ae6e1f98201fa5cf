/** The tables of reasons in docs/reference/conditions-and-events.md. */
import type { ConditionRow, DescribedRow, EffectRow, Rows } from "../../lib/reasons/row.ts";

/** The reasons of one condition, in Markdown. */
export function conditionTable(rows: Rows<ConditionRow>): string {
  return tableOf(["Status", "Reason"], rows, (reason, { status }) => [status, reason]);
}

/** The reasons of the plugin's findings, in Markdown. */
export function findingTable(rows: Rows<DescribedRow>): string {
  return tableOf(["Reason"], rows, (reason) => [reason]);
}

/** The reasons of predicted effects, in Markdown. */
export function effectTable(rows: Rows<EffectRow>): string {
  return tableOf(["Reason", "Severity"], rows, (reason, { severity }) => [reason, severity]);
}

function tableOf<T extends DescribedRow>(
  headings: readonly string[],
  rows: Rows<T>,
  cellsOf: (reason: string, row: T) => readonly string[],
): string {
  const lineOf = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  const lines = Object.entries(rows).map(([reason, row]) =>
    lineOf([...cellsOf(`\`${reason}\``, row), row.meaning]),
  );
  const rule = `|${"---|".repeat(headings.length + 1)}`;
  return [lineOf([...headings, "Meaning"]), rule, ...lines].join("\n");
}
