import type { Figure } from "../figure.ts";

/** Ends the case of a figure that the simulation predicts. */
export const SIMULATED = ", simulated";

/** One column per size of the cluster. Predictions are in parentheses. */
export function sizeTable(figures: readonly Figure[]): string {
  const measured = figures.filter((figure) => !figure.case.endsWith(SIMULATED));
  const sizes = [...new Set(measured.map((figure) => figure.case))];
  sizes.sort((a, b) => Number.parseInt(a) - Number.parseInt(b));
  const find = (size: string, metric: string): string | undefined => {
    const figure = figures.find((each) => each.case === size && each.metric === metric);
    return figure && `${Number(figure.value.toPrecision(3))} ${figure.unit}`.trim();
  };
  const cell = (size: string, metric: string): string => {
    const [real = "", predicted] = [find(size, metric), find(size + SIMULATED, metric)];
    return predicted === undefined ? real : `${real} (${predicted})`;
  };
  const largestFirst = measured.toSorted((a, b) => sizes.indexOf(b.case) - sizes.indexOf(a.case));
  const metrics = [...new Set(largestFirst.map(({ metric }) => metric))];
  const rows = [
    ["", ...sizes],
    ["---", ...sizes.map(() => "---")],
    ...metrics.map((metric) => [metric, ...sizes.map((size) => cell(size, metric))]),
  ];
  return rows.map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}
