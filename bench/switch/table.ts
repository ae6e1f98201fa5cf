/** The results of the benchmark `switch` in Markdown. Pure. */
import type { Figure } from "../figure.ts";
import { markdownTable } from "../markdown.ts";

/** A table with a column for each way to switch, and a row for each metric. */
export function switchTable(figures: readonly Figure[]): string {
  const cases = [...new Set(figures.map((figure) => figure.case))];
  const rows = [...Map.groupBy(figures, ({ metric }) => metric)].map(([metric, ofMetric]) => [
    metric,
    ...cases.map((name) => cell(ofMetric.find((figure) => figure.case === name))),
  ]);
  return markdownTable(["", ...cases], rows);
}

function cell(figure: Figure | undefined): string {
  if (figure === undefined) return "-";
  const value = Number(figure.value.toPrecision(2));
  return figure.unit === "ms" ? `${value / 1000} s` : `${value}${figure.unit}`;
}
