/**
 * The tables for users, in the README and in docs/benchmarks.md. A page marks the place of a table
 * with the comments `<!-- figures: NAME -->` and `<!-- end -->`.
 */
import { comparisonTable, drainingTable, shortComparisonTable, tally } from "./comparison.ts";
import type { Figure } from "./figure.ts";
import * as footprint from "./footprint/cases.ts";
import { markdownTable } from "./markdown.ts";
import type { Published } from "./results.ts";
import { isCost, isTime, scalingTable, speedTable } from "./scaling/table.ts";
import { sizeTable } from "./size/figures.ts";
import { switchTable } from "./switch/table.ts";

/** The pages with such tables, from the root of the repository. */
export const SUMMARY_PAGES = ["README.md", "docs/benchmarks.md"] as const;

const MARKED_TABLE = /<!-- figures: (\w+) -->\n[^]*?<!-- end -->/g;

/** The time of a failover depends on chance, so a median of fewer runs isn't shown. */
const MIN_FAILOVERS = 3;
const NOT_MEASURED = "Not measured";

interface Column {
  readonly title: string;
  /** The product's name in the figures of each benchmark that measures it. */
  readonly names: Readonly<Partial<Record<string, string>>>;
}

interface Row {
  readonly title: string;
  readonly bench: string;
  /** Identifies the figure of the product with this name. */
  readonly keyOf: (name: string) => Pick<Figure, "case" | "metric">;
  readonly format: (value: number) => string;
  /** With fewer runs, the figure counts as not measured. The default is 1. */
  readonly minRuns?: number;
}

const COLUMNS: readonly Column[] = [
  {
    title: "Herald",
    names: { footprint: footprint.HERALD, "failover-kind": "Herald", situations: "Herald" },
  },
  { title: "MetalLB 0.15, default (with FRR)", names: { footprint: footprint.METALLB_DEFAULT } },
  {
    title: "MetalLB 0.15 without FRR",
    names: {
      footprint: footprint.METALLB_WITHOUT_FRR,
      "failover-kind": "MetalLB",
      situations: "MetalLB",
    },
  },
];

const seconds = (ms: number): string => `${(ms / 1000).toFixed(ms < 10_000 ? 1 : 0)} s`;
const megabytes = (mb: number): string => `${mb.toFixed(0)} MB`;
const percent = (millicores: number): string => `${(millicores / 10).toFixed(1)}%`;
const roughly = (count: number): string => Number(count.toPrecision(2)).toLocaleString("en-US");

function cost(title: string, quantity: string, format: Row["format"]): Row {
  const keyOf: Row["keyOf"] = (name) => ({ case: `${name}: ${quantity}`, metric: "sum" });
  return { title, bench: "footprint", keyOf, format };
}

function outage(title: string, quantity: string, role = "a plain node"): Row {
  const keyOf: Row["keyOf"] = (name) => ({ case: `${name}, ${role}: ${quantity}`, metric: "p50" });
  return { title, bench: "failover-kind", keyOf, format: seconds, minRuns: MIN_FAILOVERS };
}

const CPU_TITLE = "CPU on three idle nodes (share of one core)";

const COSTS: readonly Row[] = [
  cost("Memory on three nodes (PSS)", footprint.PSS, megabytes),
  cost("Of that, anonymous memory", footprint.ANONYMOUS, megabytes),
  cost(`${CPU_TITLE}, in the first minutes`, footprint.CPU, percent),
  cost(`${CPU_TITLE}, after 15 minutes`, footprint.LASTING_CPU, percent),
  cost("API requests per day, while idle", footprint.REQUESTS, roughly),
  cost("Of those, writes", footprint.WRITES, roughly),
];

const FAILOVER: readonly Row[] = [
  outage("Complete outage when a node dies", "all requests fail for"),
  outage("Time until no more requests fail", "the last failed request begins"),
  outage(
    "The same, if the node led etcd and kube-controller-manager",
    "the last failed request begins",
    "etcd's leader and the active kube-controller-manager",
  ),
];

const BGP_UPGRADE = "BGP with FRR: a rolling update replaces the speakers";

const BGP_UPGRADE_CUTS: Row = {
  title: "Connections cut by an upgrade with BGP",
  bench: "situations",
  keyOf: (name) => ({ case: BGP_UPGRADE, metric: `${name}, cuts` }),
  format: String,
};

/** The situations that the short table shows even if Herald doesn't lose them. */
const COMMON_SITUATIONS = [
  "The leader loses power",
  "The leader loses power, and returns",
  "A node with one of two pods loses power",
  "The leader's speaker crashes and restarts",
  "A rolling update replaces the speakers",
  BGP_UPGRADE,
  `${BGP_UPGRADE}, and a \`Local\` Service has one pod`,
  "BGP with FRR: a speaker crashes and restarts",
  "BGP with a hold time of 9 s: a node loses power",
];

/** The situations that show what connection draining gains, and what it costs. */
const DRAINING_SITUATIONS = [
  "A node with one of two pods pauses for 2 s",
  "The leader pauses for 10 s, while its connections are idle",
  "The leader loses power",
  "The leader loses power, until the last reset",
];

/** The README repeats these figures of other tables. */
const HEADLINE: readonly Row[] = [...FAILOVER.slice(0, 2), BGP_UPGRADE_CUTS, ...COSTS.slice(0, 1)];

/** How a table is formatted, and which figures it shows. */
type Table = readonly [
  format: (figures: readonly Published[]) => string,
  shows: (figure: Figure) => boolean,
];

function of(...benches: string[]): Table[1] {
  return ({ bench }) => benches.includes(bench);
}

/** The tables that the benchmarks print. */
const PRINTED: Readonly<Record<string, Table>> = {
  failover: [(figures) => comparison(FAILOVER, figures), of("failover-kind")],
  costs: [(figures) => comparison(COSTS, figures), of("footprint")],
  all: [comparisonTable, of("situations")],
  allDraining: [drainingTable, of("situations")],
  speed: [speedTable, (figure) => figure.bench === "scaling" && isTime(figure)],
  scaling: [scalingTable, (figure) => figure.bench === "scaling" && isCost(figure)],
  size: [sizeTable, of("size")],
  switch: [switchTable, of("switch")],
};

/** The tables that a page can show. */
const TABLES: Readonly<Record<string, Table>> = {
  ...PRINTED,
  headline: [headlineTable, of("failover-kind", "situations", "footprint")],
  situations: [
    (figures) => `${tally(figures)}\n\n${shortComparisonTable(figures, COMMON_SITUATIONS)}`,
    of("situations"),
  ],
  draining: [
    (figures) => drainingTable(figures, DRAINING_SITUATIONS),
    (figure) => figure.bench === "situations" && !figure.case.startsWith("BGP"),
  ],
};

/** The tables of one benchmark, whether or not a page shows them. */
export function tablesOf(name: string, published: readonly Published[]): string[] {
  return Object.values(PRINTED).flatMap(([table, shows]) => {
    const figures = published.filter((figure) => figure.bench === name && shows(figure));
    return figures.length === 0 ? [] : table(figures);
  });
}

/**
 * The page with all its marked tables written anew.
 *
 * @throws Error if the page names a table that doesn't exist
 */
export function withFigures(page: string, published: readonly Published[]): string {
  return page.replaceAll(MARKED_TABLE, (_, name: string) => {
    const known = TABLES[name];
    if (known === undefined) throw new Error(`bench/summary.ts has no table "${name}"`);
    const [table, shows] = known;
    const figures = published.filter(shows);
    const parts = [`<!-- figures: ${name} -->`, table(figures), originOf(figures), "<!-- end -->"];
    return parts.join("\n\n");
  });
}

function headlineTable(figures: readonly Published[]): string {
  const columns = COLUMNS.filter(({ names }) => HEADLINE.every(({ bench }) => bench in names));
  return `${comparison(HEADLINE, figures, columns)}\n\n${tally(figures)}`;
}

/** A sentence with the versions of Herald that were measured, and the hardware. */
function originOf(figures: readonly Published[]): string {
  const runs = figures.flatMap((figure) => figure.runs);
  const versions = new Set(runs.map(({ version }) => version).sort());
  const processors = runs.map(({ machine }) =>
    machine.replaceAll(/\(R\)| Processor.*|, Linux.*/g, "").replace(" x ", " cores of "),
  );
  return `Herald ${[...versions].join(" and ")}, on ${[...new Set(processors)].join(", or ")}.`;
}

function comparison(
  rows: readonly Row[],
  figures: readonly Figure[],
  columns = COLUMNS.filter(({ names }) => rows.some(({ bench }) => bench in names)),
): string {
  return markdownTable(
    ["", ...columns.map(({ title }) => title)],
    rows.map((row) => [row.title, ...columns.map((column) => cellOf(row, column, figures))]),
  );
}

function cellOf(row: Row, { names }: Column, figures: readonly Figure[]): string {
  const key = row.keyOf(names[row.bench] ?? "");
  const figure = figures.find((each) => each.case === key.case && each.metric === key.metric);
  const isMeasured = figure !== undefined && (figure.samples ?? 0) >= (row.minRuns ?? 1);
  return isMeasured ? row.format(figure.value) : NOT_MEASURED;
}
