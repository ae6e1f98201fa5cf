/**
 * The tables for users, in the README and in docs/benchmarks.md. A page marks the place of a table
 * with the comments `<!-- figures: NAME -->` and `<!-- end -->`.
 */
import type { Figure } from "./figure.ts";
import * as footprint from "./footprint/cases.ts";
import { sizeTable } from "./size/figures.ts";

/** The pages with such tables, from the root of the repository. */
export const SUMMARY_PAGES = ["README.md", "docs/benchmarks.md"] as const;

const MARKED_TABLE = /<!-- figures: (\w+) -->\n[^]*?<!-- end -->/g;

/** A median of fewer runs isn't shown. */
const MIN_RUNS = 3;
const NOT_MEASURED = "Not measured";

interface Column {
  readonly title: string;
  /** The product's name in the cases of each benchmark that measures it. */
  readonly names: { readonly footprint: string; readonly "failover-kind"?: string };
}

interface Row {
  readonly title: string;
  readonly bench: keyof Column["names"];
  /** The figure's case, after the name of the product. Several cases give a range. */
  readonly cases: readonly string[];
  readonly metric: string;
  readonly format: (value: number) => string;
}

const COLUMNS: readonly Column[] = [
  { title: "Herald", names: { footprint: footprint.HERALD, "failover-kind": "Herald" } },
  { title: "MetalLB 0.15, default (with FRR)", names: { footprint: footprint.METALLB_DEFAULT } },
  {
    title: "MetalLB 0.15 without FRR",
    names: { footprint: footprint.METALLB_WITHOUT_FRR, "failover-kind": "MetalLB" },
  },
];

const seconds = (ms: number): string => `${(ms / 1000).toFixed(ms < 10_000 ? 1 : 0)} s`;
const megabytes = (mb: number): string => `${mb.toFixed(0)} MB`;
const percent = (millicores: number): string => `${(millicores / 10).toFixed(1)}%`;
const roughly = (count: number): string => Number(count.toPrecision(2)).toLocaleString("en-US");

function cost(title: string, quantity: string, format: Row["format"]): Row {
  return { title, bench: "footprint", cases: [`: ${quantity}`], metric: "sum", format };
}

function outage(title: string, quantity: string, role = "a plain node"): Row {
  const what = `, ${role}: ${quantity}`;
  return { title, bench: "failover-kind", cases: [what], metric: "p50", format: seconds };
}

const CPU_TITLE = "CPU on three idle nodes (share of one core)";
const EARLY_CPU = cost(`${CPU_TITLE}, in the first minutes`, footprint.CPU, percent);
const LASTING_CPU = cost(`${CPU_TITLE}, after 15 minutes`, footprint.LASTING_CPU, percent);
const CPU_RANGE: Row = {
  ...EARLY_CPU,
  title: CPU_TITLE,
  cases: [...EARLY_CPU.cases, ...LASTING_CPU.cases],
};

function costs(cpu: readonly Row[]): Row[] {
  return [
    cost("Memory on three nodes (PSS)", footprint.PSS, megabytes),
    cost("Of that, anonymous memory", footprint.ANONYMOUS, megabytes),
    ...cpu,
    cost("API requests per day, while idle", footprint.REQUESTS, roughly),
    cost("Of those, writes", footprint.WRITES, roughly),
  ];
}

const FAILOVER: readonly Row[] = [
  outage("Complete outage when a node dies", "all requests fail for"),
  outage("Time until no more requests fail", "the last failed request begins"),
  outage(
    "The same, if the node led etcd and kube-controller-manager",
    "the last failed request begins",
    "etcd's leader and the active kube-controller-manager",
  ),
];

const TABLES: Readonly<Record<string, (figures: readonly Figure[]) => string>> = {
  failover: (figures) => comparison(FAILOVER, figures),
  costs: (figures) => comparison(costs([CPU_RANGE]), figures),
  allCosts: (figures) => comparison(costs([EARLY_CPU, LASTING_CPU]), figures),
  size: sizeTable,
};

/**
 * The page with all its marked tables written anew.
 *
 * @throws Error if the page names a table that doesn't exist
 */
export function withFigures(page: string, figures: readonly Figure[]): string {
  return page.replaceAll(MARKED_TABLE, (_, name: string) => {
    const table = TABLES[name];
    if (table === undefined) throw new Error(`bench/summary.ts has no table "${name}"`);
    return `<!-- figures: ${name} -->\n\n${table(figures)}\n\n<!-- end -->`;
  });
}

function comparison(rows: readonly Row[], figures: readonly Figure[]): string {
  const columns = COLUMNS.filter(({ names }) => rows.some(({ bench }) => bench in names));
  const lines = rows.map((row) => {
    const cells = columns.map((column) => cellOf(row, column, figures));
    return `| ${row.title} | ${cells.join(" | ")} |`;
  });
  const header = `| | ${columns.map(({ title }) => title).join(" | ")} |`;
  return [header, `|---|${"---|".repeat(columns.length)}`, ...lines].join("\n");
}

function cellOf(row: Row, { names }: Column, figures: readonly Figure[]): string {
  const wanted = row.cases.map((each) => `${names[row.bench]}${each}`);
  const values = figures
    .filter(({ bench, metric }) => bench === row.bench && metric === row.metric)
    .filter((each) => wanted.includes(each.case) && (each.samples ?? 0) >= MIN_RUNS)
    .map(({ value }) => value);
  if (values.length < wanted.length) return NOT_MEASURED;
  const lowest = row.format(Math.min(...values));
  const highest = row.format(Math.max(...values));
  return lowest === highest ? lowest : `${lowest} to ${highest}`;
}
