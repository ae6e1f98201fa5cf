/** The cases and metrics of the benchmark `size`, and its table for users. */
import { type Figure, printFigure } from "../figure.ts";
import { markdownTable } from "../markdown.ts";

/** The size of a cluster in one case of the benchmark. */
export interface Size {
  readonly speakers: number;
  /** The number of Nodes. Those without a speaker exist only as objects in the API server. */
  readonly nodes: number;
  readonly services: number;
}

/** The case with many real speakers in a lab. */
export const MANY_SPEAKERS: Size = { speakers: 20, nodes: 20, services: 200 };
/** The case with few speakers, but many Node and Service objects. */
export const MANY_OBJECTS: Size = { speakers: 3, nodes: 1000, services: 1000 };
/** The cases that run in the simulation, where every node has a speaker. */
export const SIMULATED: readonly Size[] = [10, 100, 250].map((nodes) => {
  return { speakers: nodes, nodes, services: 200 };
});

const METRICS = {
  startMoves: { metric: "moves during the start", unit: "" },
  settle: { metric: "time to settle", unit: "s", goal: "< 30 s" },
  starvedMoves: { metric: "moves during CPU starvation", unit: "" },
  recover: { metric: "time to settle after CPU starvation", unit: "s", goal: "< 30 s" },
  unserved: { metric: "VIPs that fail a request after that time", unit: "", goal: "0" },
  failover: { metric: "failover of one node", unit: "s", goal: "< 2 s" },
  quarter: { metric: "failover of a quarter of the nodes", unit: "s", goal: "< 2 s" },
  needless: { metric: "needless moves", unit: "", goal: "0" },
  cpu: { metric: "CPU of an idle speaker", unit: "% of a core" },
  memory: { metric: "memory of a speaker (RSS)", unit: "MB" },
  packets: { metric: "datagrams that an idle speaker sends", unit: "packets/s" },
} as const;

/** The key of something that the benchmark measures, such as "failover". */
export type Metric = keyof typeof METRICS;
/** Prints one measured value of the current case. */
export type Report = (metric: Metric, value: number) => void;

const COLUMNS: Readonly<Record<string, readonly Metric[]>> = {
  "Moves at the start": ["startMoves"],
  "Time to settle": ["settle"],
  "Moves while starved": ["starvedMoves"],
  "A node dies": ["failover"],
  "A quarter of the nodes die": ["quarter"],
  "Needless moves": ["needless"],
  "An idle speaker": ["cpu", "memory", "packets"],
};

/**
 * The name of a case, such as "20 real speakers, 200 Services".
 *
 * @param kind which speakers run, such as "real" or "simulated"
 */
export function caseOf({ speakers, nodes, services }: Size, kind: string): string {
  const count = (value: number): string => value.toLocaleString("en-US");
  const objects = nodes === speakers ? "" : `${count(nodes)} Nodes, `;
  return `${speakers} ${kind} speakers, ${objects}${count(services)} Services`;
}

/** Returns a function that prints the figures of the case with this name. */
export function reporterFor(name: string): Report {
  return (metric, value) =>
    printFigure({ bench: "size", case: name, ...METRICS[metric], value, samples: 1 });
}

/** A Markdown table with the cluster sizes and the columns that were measured. */
export function sizeTable(figures: readonly Figure[]): string {
  const cases = [
    ...[MANY_SPEAKERS, MANY_OBJECTS].map((size) => caseOf(size, "real")),
    ...SIMULATED.map((size) => caseOf(size, "simulated")),
  ];
  const cellOf = (name: string, keys: readonly Metric[]): string =>
    keys
      .flatMap((key) => figures.filter(({ metric }) => metric === METRICS[key].metric))
      .filter((figure) => figure.case === name)
      .map(format)
      .join(", ");
  const measured = cases.filter((name) => figures.some((figure) => figure.case === name));
  const columns = Object.entries(COLUMNS).filter(([, keys]) =>
    measured.some((name) => cellOf(name, keys) !== ""),
  );
  return markdownTable(
    ["Cluster", ...columns.map(([title]) => title)],
    measured.map((name) => [name, ...columns.map(([, keys]) => cellOf(name, keys))]),
  );
}

function format({ value, unit }: Figure): string {
  if (unit === "") return String(value);
  return `${value.toFixed(value < 10 ? 1 : 0)} ${unit}`.replace(" %", "%");
}
