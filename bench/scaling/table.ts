/** The results in Markdown. Pure. */
import type { Figure } from "../figure.ts";
import {
  type FigureKey,
  QUANTITIES,
  type Quantity,
  PRODUCTS,
  type Role,
  ROLES,
  sizesOf,
  valueOf,
} from "./figures.ts";
import { goalFigures } from "./goals.ts";

const HEADINGS: Readonly<Record<Role, string>> = {
  speaker: "Speaker",
  controller: "Controller",
  standby: "Standby controller",
};

/** The benchmark's section in Markdown: the plot, the goals, and a table for each program. */
export function scalingTables(figures: readonly Figure[]): string {
  return [
    "![Memory and CPU time against the number of Services](../images/scaling.svg)",
    goalTable(figures),
    "CPU time has no goal. Herald needs more than MetalLB while it's idle, to start a speaker, " +
      "and to follow endpoints in the controller. Each cell shows the medians of Herald / MetalLB.",
    ...ROLES.map((role) => roleTable(figures, role)),
  ].join("\n\n");
}

function goalTable(figures: readonly Figure[]): string {
  const rows = goalFigures(figures).map((figure) => [
    figure.case,
    figure.note ?? "",
    figure.value.toFixed(2),
    figure.goal ?? "",
  ]);
  return markdown(["Case", "Herald / MetalLB", "Ratio", "Goal"], rows);
}

function roleTable(figures: readonly Figure[], role: Role): string {
  const sizes = sizesOf(figures);
  const rows = (Object.keys(QUANTITIES) as Quantity[]).flatMap((quantity) => {
    const { title, unit } = QUANTITIES[quantity];
    const cells = sizes.map((size) => cellOf(figures, { size, role, quantity }));
    const isMeasured = cells.some((cell) => cell !== "");
    return isMeasured ? [[unit === "" ? title : `${title} (${unit})`, ...cells]] : [];
  });
  const columns = sizes.map((size) => `${size.toLocaleString("en")} Services`);
  return markdown([HEADINGS[role], ...columns], rows);
}

/** A cell with the values of both products, such as "90 / 75". Empty if neither was measured. */
function cellOf(figures: readonly Figure[], key: Omit<FigureKey, "product">): string {
  const values = PRODUCTS.map((product) => valueOf(figures, { ...key, product }));
  if (values.every((value) => value === undefined)) return "";
  return values.map((value) => (value === undefined ? "-" : round(value))).join(" / ");
}

function round(value: number): string {
  return value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 2 : 0 });
}

function markdown(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  return [line(header), `${"|---".repeat(header.length)}|`, ...rows.map(line)].join("\n");
}
