/** A table that shows the outages and the cuts of Herald and MetalLB side by side. */
import type { Figure } from "./figure.ts";

/**
 * Outages that differ by at most this time count as equal. The client connects every 0.2 s, so
 * that's a difference of up to two of its attempts.
 */
const RESOLUTION_SECONDS = 0.45;

/**
 * Formats the figures as a Markdown table with one row per case. The `metric` of an outage is the
 * load balancer's name, and that of the number of broken connections (cuts) is `NAME, cuts`.
 */
export function comparisonTable(figures: readonly Figure[]): string {
  const rows = [...Map.groupBy(figures, (figure) => figure.case)].map(([title, ofCase]) => {
    const find = (name: string): Figure | undefined => ofCase.find(({ metric }) => metric === name);
    const [herald, metalLb] = [find("Herald"), find("MetalLB")];
    const winner = herald && metalLb ? shorterOutage(herald, metalLb) : "";
    const cuts = [find("Herald, cuts"), find("MetalLB, cuts")];
    const outages = [cell(herald), cell(metalLb), winner, runsOf([herald, metalLb])];
    const cells = [title, ...outages, ...cuts.map((each) => each?.value), runsOf(cuts)];
    return `| ${cells.join(" | ")} |`;
  });
  const header =
    "| Situation | Herald | MetalLB | Shorter outage | Runs that timed the outage " +
    "| Herald's cuts | MetalLB's cuts | Runs that counted cuts |";
  return [header, "|---|---|---|---|---|---|---|---|", ...rows].join("\n");
}

/** The number of runs, or Herald's and MetalLB's if they differ. */
function runsOf(figures: readonly (Figure | undefined)[]): string {
  return [...new Set(figures.flatMap((figure) => figure?.samples ?? []))].join(" and ");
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
