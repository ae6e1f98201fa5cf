/** A table that shows the outages and the cuts of Herald and MetalLB side by side. */
import type { Figure } from "./figure.ts";
import { markdownTable } from "./markdown.ts";

/**
 * Outages that differ by at most this time count as equal. The client connects every 0.2 s, so
 * that's a difference of up to two of its attempts.
 */
const RESOLUTION_SECONDS = 0.45;

/** The figures of one situation. */
interface Result {
  readonly title: string;
  readonly outages: readonly [herald: Figure | undefined, metalLb: Figure | undefined];
  readonly cuts: readonly [herald: number | undefined, metalLb: number | undefined];
}

/**
 * Formats the figures as a Markdown table with one row per case. The `metric` of an outage is the
 * load balancer's name, and that of the number of broken connections (cuts) is `NAME, cuts`.
 */
export function comparisonTable(figures: readonly Figure[]): string {
  return tableOf(resultsOf(figures));
}

/**
 * As `comparisonTable`, with only the cases of these titles, and then all that Herald loses. A case
 * without cuts is left out, because it's another measure of a situation, and no outage.
 */
export function shortComparisonTable(
  figures: readonly Figure[],
  titles: readonly string[],
): string {
  const results = resultsOf(figures).filter(({ cuts: [herald] }) => herald !== undefined);
  const lost = results.filter((each) => isSlower(each) || cutsMore(each));
  const chosen = titles.flatMap((title) => results.filter((each) => each.title === title));
  return tableOf([...new Set([...chosen, ...lost])]);
}

function resultsOf(figures: readonly Figure[]): Result[] {
  return [...Map.groupBy(figures, (figure) => figure.case)].map(([title, ofCase]) => {
    const find = (name: string): Figure | undefined => ofCase.find(({ metric }) => metric === name);
    return {
      title,
      outages: [find("Herald"), find("MetalLB")],
      cuts: [find("Herald, cuts")?.value, find("MetalLB, cuts")?.value],
    };
  });
}

function isSlower({ outages: [herald, metalLb] }: Result): boolean {
  if (herald === undefined || metalLb === undefined) return false;
  return secondsOf(herald) > secondsOf(metalLb) + RESOLUTION_SECONDS;
}

function cutsMore({ cuts: [herald = 0, metalLb = Infinity] }: Result): boolean {
  return herald > metalLb;
}

/** MetalLB's figure is bold where it's the better one. */
function tableOf(results: readonly Result[]): string {
  const boldIf = (isBold: boolean, text: string): string => (isBold ? `**${text}**` : text);
  const rows = results.map((result) => {
    const { title, outages, cuts } = result;
    return [
      title,
      cell(outages[0]),
      boldIf(isSlower(result), cell(outages[1])),
      `${cuts[0] ?? "-"}/${boldIf(cutsMore(result), String(cuts[1] ?? "-"))}`,
    ];
  });
  return markdownTable(["Situation", "Herald", "MetalLB", "Cuts"], rows);
}

function cell(figure: Figure | undefined): string {
  if (figure === undefined) return "-";
  if (figure.gaveUp === true) return `over ${Math.floor(figure.value)} s`;
  const outage = figure.value === 0 ? "none" : `${figure.value.toFixed(1)} s`;
  return figure.note === undefined ? outage : `${outage}, but ${figure.note}`;
}

function secondsOf({ gaveUp, value }: Figure): number {
  return gaveUp === true ? Infinity : value;
}
