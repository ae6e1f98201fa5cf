import { expect, test } from "vitest";
import { comparisonTable, drainingTable } from "./comparison.ts";
import type { Figure } from "./figure.ts";

test.each<[Partial<Figure>, Partial<Figure>, string]>([
  [{ value: 1.2 }, { value: 5.6 }, "1.2 s | 5.6 s"],
  [{ value: 20 }, { value: 0 }, "20.0 s | **none**"],
  [{ value: 0.6 }, { value: 0.2 }, "0.6 s | 0.2 s"],
  [{ value: 30, gaveUp: true }, { value: 31 }, "over 30 s | **31.0 s**"],
  [{ value: 0 }, { value: 0, note: "5 closed" }, "none | none, but 5 closed"],
])("compares %o with %o", (herald, metalLb, cells) => {
  const common = { bench: "situations", case: "Fault", value: 0, unit: "s", samples: 4 };
  const table = comparisonTable([
    { ...common, metric: "MetalLB", ...metalLb },
    { ...common, metric: "Herald", ...herald },
    { ...common, metric: "MetalLB, cuts", value: 40, samples: 1 },
    { ...common, metric: "Herald, cuts", value: 20, samples: 2 },
  ]);
  expect(table.split("\n").at(-1)).toBe(`| Fault | ${cells} | 20/40 |`);
});

test("the table of draining has the chosen cases, and those in which draining does worse", () => {
  const situation = (title: string, herald: number, draining: number): Figure[] =>
    Object.entries({ Herald: herald, Draining: draining }).map(([metric, value]) => {
      return { bench: "situations", case: title, metric, value, unit: "s" };
    });
  const figures = [situation("Worse", 1, 7), situation("Equal", 1, 1), situation("Chosen", 2, 1)];
  expect(drainingTable(figures.flat(), ["Chosen"]).split("\n").slice(2)).toEqual([
    "| Chosen | 2.0 s | 1.0 s | - | -/-/- |",
    "| Worse | 1.0 s | 7.0 s | - | -/-/- |",
  ]);
});
