/** A table that shows the outages of Herald and MetalLB side by side. */
import type { Figure } from "./figure.ts";

/** Outages that differ by less than two rounds of the client count as equal. */
const RESOLUTION_SECONDS = 0.45;

/** One row per case, in Markdown. The `metric` of each figure is the load balancer's name. */
export function comparisonTable(figures: readonly Figure[]): string {
  const rows = [...Map.groupBy(figures, (figure) => figure.case)].map(([title, pair]) => {
    const herald = pair.find(({ metric }) => metric === "Herald");
    const metalLb = pair.find(({ metric }) => metric === "MetalLB");
    const verdict = herald && metalLb ? shorterOutage(herald, metalLb) : "";
    return `| ${[title, cell(herald), cell(metalLb), verdict, herald?.samples].join(" | ")} |`;
  });
  const header = "| Situation | Herald | MetalLB | Shorter outage | Runs |\n|---|---|---|---|---|";
  return [header, ...rows].join("\n");
}

function cell(figure: Figure | undefined): string {
  if (figure === undefined) return "not measured";
  if (figure.gaveUp === true) return `not served after ${figure.value.toFixed(0)} s`;
  const outage = figure.value === 0 ? "no outage" : `${figure.value.toFixed(1)} s`;
  return figure.note === undefined ? outage : `${outage}, but ${figure.note}`;
}

function shorterOutage(herald: Figure, metalLb: Figure): string {
  if (secondsOf(herald) > secondsOf(metalLb) + RESOLUTION_SECONDS) return "**MetalLB**";
  if (secondsOf(metalLb) > secondsOf(herald) + RESOLUTION_SECONDS) return "Herald";
  return "neither";
}

function secondsOf({ gaveUp, value }: Figure): number {
  return gaveUp === true ? Infinity : value;
}
