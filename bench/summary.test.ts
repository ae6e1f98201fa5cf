import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { medianFigures, type Recorded } from "./results.ts";
import { SUMMARY_PAGES, withFigures } from "./summary.ts";

test.each(SUMMARY_PAGES)("%s shows the recorded figures", (path) => {
  const page = readFileSync(join(import.meta.dirname, "..", path), "utf8");
  expect(page).toContain("<!-- figures:");
  expect(page, "Run 'node bench/main.ts --report'").toBe(withFigures(page, medianFigures()));
});

function run(product: string, value: number, rest: Partial<Recorded> = {}): Recorded {
  const stamp = {
    date: "2026-01-01T00:00",
    version: "1.0.0",
    commit: "abc",
    machine: "2 x AMD EPYC, Linux 7.3",
  };
  const memory = { bench: "footprint", metric: "sum", unit: "MB", samples: 1 };
  return { ...stamp, ...memory, case: `${product}: memory (PSS)`, value, ...rest };
}

test("a table shows the median of all runs", () => {
  const runs = [
    ...[300, 900, 310, 100].map((value) => run("Herald", value)),
    run("MetalLB without FRR", 200),
  ];
  const page = withFigures("<!-- figures: costs -->\nold\n<!-- end -->", medianFigures(runs));
  expect(page).toContain("| Memory on three nodes (PSS) | 305 MB | Not measured | 200 MB |");
  expect(page).toContain("Herald 1.0.0, on 2 cores of AMD EPYC.");
  expect(page).not.toContain("old");
});

test("a failover needs three runs", () => {
  const outage = (product: string, samples: number): Recorded =>
    run("", 1_200, {
      bench: "failover-kind",
      case: `${product}, a plain node: all requests fail for`,
      metric: "p50",
      samples,
    });
  const figures = medianFigures([outage("Herald", 3), outage("MetalLB", 2)]);
  expect(withFigures("<!-- figures: failover -->\n<!-- end -->", figures)).toContain(
    "| Complete outage when a node dies | 1.2 s | Not measured |",
  );
});

test("a run that gave up counts as the longest, and the goal is the newest", () => {
  const runs = [
    run("Herald", 9, { gaveUp: true, goal: "old" }),
    run("Herald", 20, { goal: "new" }),
  ];
  expect(medianFigures(runs)).toMatchObject([{ value: 9, gaveUp: true, goal: "new" }]);
});

test.each([{ version: "1.1.0" }, { machine: "other" }])(
  "a run with %o replaces older ones",
  (stamp) => {
    const runs = [run("Herald", 1), run("Herald", 2), run("Herald", 9, stamp)];
    expect(medianFigures(runs)).toMatchObject([{ value: 9, samples: 1 }]);
  },
);

test("the short table of situations has the tally, and all that Herald loses beyond chance", () => {
  const situation = (title: string, ...values: number[]): Recorded[] =>
    ["Herald", "MetalLB", "Herald, cuts", "MetalLB, cuts"].map((metric, index) =>
      run("", values[index] ?? 0, { bench: "situations", case: title, metric }),
    );
  const runs = [
    ...situation("Won", 1, 5, 0, 9),
    ...situation("Equal", 1.2, 1, 3, 3),
    ...situation("Slower", 4, 1, 0, 0),
    ...situation("Slower, until its routes end", 4, 1).slice(0, 2),
    ...situation("By chance", 83, 80, 21, 17),
    ...situation("More cuts", 1, 5, 9, 2),
    ...situation("The leader loses power", 1, 5, 20, 20),
  ];
  const page = withFigures("<!-- figures: situations -->\n<!-- end -->", medianFigures(runs));
  expect(page).toContain(
    "In 6 difficult situations, Herald did better in 2, and MetalLB in 1. " +
      "They were equal in 2, and the result was mixed in 1.",
  );
  expect(page.split("\n").filter((line) => / s \|/.test(line))).toEqual([
    "| The leader loses power | 1.0 s | 5.0 s | 20/20 |",
    "| Slower | 4.0 s | **1.0 s** | 0/0 |",
    "| More cuts | 1.0 s | 5.0 s | 9/**2** |",
  ]);
});
