/** What the real speakers and the simulation both go through, and how they report it. */

export interface Plan {
  readonly nodes: number;
  readonly vips: number;
  /** How many speakers the rolling update replaces. */
  readonly updates: number;
}

export type Step = "Cold start" | "Idle" | "Rolling update" | "One node dies" | "Ten nodes die";

/** The names and units of the results that both have. */
export const METRICS = {
  settled: ["until every VIP has one leader", "s"],
  falseFailovers: ["false failovers", ""],
  datagrams: ["datagrams that a speaker sends", "/s"],
  traffic: ["traffic that a node sends", "kB/s"],
} as const;

export type Metric = readonly [name: string, unit: string];
export type Report = (step: Step, metric: Metric, value: number) => void;

/** The steps in which nodes lose power, with their number. A majority always survives. */
export function deathsOf({ nodes }: Plan): [Step, number][] {
  const one: [Step, number] = ["One node dies", 1];
  return nodes > 2 * 11 ? [one, ["Ten nodes die", 10]] : [one];
}
