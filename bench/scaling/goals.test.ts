import { expect, test } from "vitest";
import type { Figure } from "../figure.ts";
import { figureOf, type Product } from "./figures.ts";
import { goalFigures } from "./goals.ts";

function memory(product: Product, size: number, megabytes: number): Figure {
  return figureOf({ product, size, role: "speaker", quantity: "memory" }, megabytes);
}

test("compares the growth and the largest size with MetalLB's", () => {
  const goals = goalFigures([
    memory("Herald", 5000, 140),
    memory("Herald", 1000, 100),
    memory("MetalLB", 5000, 175),
    memory("MetalLB", 1000, 75),
  ]);
  expect(goals.map((figure) => [figure.case, figure.value, figure.note])).toStrictEqual([
    ["speaker: memory per additional Service", 0.4, "10 KB / 25 KB"],
    ["speaker: memory", 0.8, "140 MB / 175 MB"],
  ]);
});

test("leaves out the goals that need a missing figure", () => {
  expect(goalFigures([memory("Herald", 100, 90), memory("Herald", 1000, 100)])).toStrictEqual([]);
});
