/** A table that shows the outages and the cuts of Herald and MetalLB side by side. */
import type { Figure } from "./figure.ts";
import { markdownTable } from "./markdown.ts";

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
    const isSlower =
      herald && metalLb && secondsOf(herald) > secondsOf(metalLb) + RESOLUTION_SECONDS;
    const cuts = [find("Herald, cuts"), find("MetalLB, cuts")].map((each) => each?.value ?? "-");
    return [title, cell(herald), isSlower ? `**${cell(metalLb)}**` : cell(metalLb), cuts.join("/")];
  });
  return markdownTable(["Situation", "Herald", "MetalLB", "Cuts"], rows);
}

function cell(figure: Figure | undefined): string {
  if (figure === undefined) return "-";
  if (figure.gaveUp === true) return `over ${figure.value.toFixed(0)} s`;
  const outage = figure.value === 0 ? "none" : `${figure.value.toFixed(1)} s`;
  return figure.note === undefined ? outage : `${outage}, but ${figure.note}`;
}

function secondsOf({ gaveUp, value }: Figure): number {
  return gaveUp === true ? Infinity : value;
}
