/** Herald's results as ratios to MetalLB's. Pure. */
import type { Figure } from "../figure.ts";
import { type Product, QUANTITIES, type Quantity, type Role, sizesOf, valueOf } from "./figures.ts";

interface Goal {
  readonly role: Role;
  readonly quantity: Quantity;
  /**
   * What the goal compares: the value with the most Services ("largest"), or the slope from the
   * fewest to the most Services ("growth").
   */
  readonly at: "largest" | "growth";
  readonly goal: string;
}

const GOALS: readonly Goal[] = [
  { role: "speaker", quantity: "memory", at: "growth", goal: "<= 0.5" },
  { role: "controller", quantity: "memory", at: "growth", goal: "<= 0.5" },
  { role: "speaker", quantity: "memory", at: "largest", goal: "< 1" },
];

/** One figure for each goal whose values were measured. */
export function goalFigures(figures: readonly Figure[]): Figure[] {
  return GOALS.flatMap((goal) => {
    const herald = resultOf(figures, goal, "Herald");
    const metalLb = resultOf(figures, goal, "MetalLB");
    if (!Number.isFinite(herald) || !Number.isFinite(metalLb)) return [];
    const { title, unit } = QUANTITIES[goal.quantity];
    const isGrowth = goal.at === "growth";
    const show = (value: number): string =>
      `${Number(value.toPrecision(3))} ${isGrowth ? "KB" : unit}`;
    return {
      bench: "scaling",
      case: `${goal.role}: ${title}${isGrowth ? " per additional Service" : ""}`,
      metric: "Herald / MetalLB",
      value: Number((herald / metalLb).toPrecision(3)),
      unit: "",
      goal: goal.goal,
      note: `${show(herald)} / ${show(metalLb)}`,
    };
  });
}

/**
 * One product's value for a goal, or NaN if it wasn't measured. Growth is per 1,000 Services, so
 * that MB become KB per Service.
 */
function resultOf(figures: readonly Figure[], goal: Goal, product: Product): number {
  const { role, quantity, at } = goal;
  const sizes = sizesOf(figures);
  const smallest = Math.min(...sizes);
  const largest = Math.max(...sizes);
  const valueAt = (size: number): number =>
    valueOf(figures, { product, size, role, quantity }) ?? Number.NaN;
  if (at === "largest") return valueAt(largest);
  return (1000 * (valueAt(largest) - valueAt(smallest))) / (largest - smallest);
}
