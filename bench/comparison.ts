/** Compares the outages and the cuts of Herald and MetalLB in the situations. */
import type { Figure } from "./figure.ts";
import { markdownTable } from "./markdown.ts";

/**
 * Outages that differ by at most this time count as equal. The client connects every 0.2 s, so
 * that's a difference of up to two of its attempts.
 */
const RESOLUTION_SECONDS = 0.45;
/**
 * So do outages that differ by at most this share of the longer one. The last keepalive decides
 * when a router ends a session, so a long outage varies by seconds.
 */
const CHANCE_SHARE = 0.1;

/** What the client of one load balancer saw in one situation. */
interface Result {
  readonly outage: Figure | undefined;
  readonly cuts: number | undefined;
}

/** The figures of one situation. */
interface Row {
  readonly title: string;
  readonly herald: Result;
  /** Herald with connection draining. */
  readonly draining: Result;
  readonly metalLb: Result;
}

/**
 * Formats the figures as a Markdown table with one row per case. The `metric` of an outage is the
 * load balancer's name, and that of the number of broken connections (cuts) is `NAME, cuts`.
 */
export function comparisonTable(figures: readonly Figure[]): string {
  return tableOf(rowsOf(figures));
}

/** As `comparisonTable`, with only the cases of these titles, and then all that Herald loses. */
export function shortComparisonTable(
  figures: readonly Figure[],
  titles: readonly string[],
): string {
  const rows = rowsOf(figures);
  const lost = comparable(rows).filter(({ herald, metalLb }) => isWorse(herald, metalLb));
  return tableOf([...new Set([...chosen(rows, titles), ...lost])]);
}

/**
 * Compares Herald with and without connection draining, in the cases of these titles, and then in
 * all in which draining does worse than the default.
 */
export function drainingTable(figures: readonly Figure[], titles?: readonly string[]): string {
  const rows = rowsOf(figures).filter(({ draining }) => draining.outage !== undefined);
  const lost = rows.filter(({ herald, draining }) => isWorse(draining, herald));
  const shown = titles === undefined ? rows : new Set([...chosen(rows, titles), ...lost]);
  return markdownTable(
    ["Situation", "Herald", "With draining", "MetalLB", "Cuts"],
    [...shown].map(({ title, herald, draining, metalLb }) => {
      const results = [herald, draining, metalLb];
      const cuts = results.map((each) => each.cuts ?? "-").join("/");
      return [title, ...results.map(({ outage }) => cell(outage)), cuts];
    }),
  );
}

/** A sentence that says in how many situations each load balancer did better. */
export function tally(figures: readonly Figure[]): string {
  const verdicts = comparable(rowsOf(figures)).map(({ herald, metalLb }) => {
    return { wins: isWorse(metalLb, herald), loses: isWorse(herald, metalLb) };
  });
  const count = (wins: boolean, loses: boolean): number =>
    verdicts.filter((each) => each.wins === wins && each.loses === loses).length;
  return (
    `In ${verdicts.length} difficult situations, Herald did better in ${count(true, false)}, ` +
    `and MetalLB in ${count(false, true)}. They were equal in ${count(false, false)}, ` +
    `and the result was mixed in ${count(true, true)}.`
  );
}

function rowsOf(figures: readonly Figure[]): Row[] {
  return [...Map.groupBy(figures, (figure) => figure.case)].map(([title, ofCase]) => {
    const find = (name: string): Figure | undefined => ofCase.find(({ metric }) => metric === name);
    const of = (name: string): Result => ({
      outage: find(name),
      cuts: find(`${name}, cuts`)?.value,
    });
    return { title, herald: of("Herald"), draining: of("Draining"), metalLb: of("MetalLB") };
  });
}

function chosen(rows: readonly Row[], titles: readonly string[]): Row[] {
  return titles.flatMap((title) => rows.filter((each) => each.title === title));
}

/** The situations that ran with both. A case without cuts is another measure of a situation. */
function comparable(rows: readonly Row[]): Row[] {
  return rows.filter(({ herald, metalLb }) => ![herald.cuts, metalLb.cuts].includes(undefined));
}

function isWorse(result: Result, other: Result): boolean {
  return isSlower(result, other) || cutsMore(result, other);
}

function isSlower({ outage }: Result, { outage: other }: Result): boolean {
  if (outage === undefined || other === undefined || other.gaveUp === true) return false;
  const chance = Math.max(RESOLUTION_SECONDS, CHANCE_SHARE * outage.value);
  return outage.gaveUp === true || outage.value - other.value > chance;
}

/**
 * A connection's port decides its node and its pod, so a count of cuts varies by about its square
 * root. A difference counts from two standard deviations.
 */
function cutsMore({ cuts }: Result, { cuts: other }: Result): boolean {
  return cuts !== undefined && other !== undefined && cuts - other > 2 * Math.sqrt(cuts + other);
}

/** MetalLB's figure is bold where it's the better one. */
function tableOf(rows: readonly Row[]): string {
  const boldIf = (isBold: boolean, text: string): string => (isBold ? `**${text}**` : text);
  return markdownTable(
    ["Situation", "Herald", "MetalLB", "Cuts"],
    rows.map(({ title, herald, metalLb }) => [
      title,
      cell(herald.outage),
      boldIf(isSlower(herald, metalLb), cell(metalLb.outage)),
      `${herald.cuts ?? "-"}/${boldIf(cutsMore(herald, metalLb), String(metalLb.cuts ?? "-"))}`,
    ]),
  );
}

function cell(figure: Figure | undefined): string {
  if (figure === undefined) return "-";
  if (figure.gaveUp === true) return `over ${Math.floor(figure.value)} s`;
  const outage = figure.value === 0 ? "none" : `${figure.value.toFixed(1)} s`;
  return figure.note === undefined ? outage : `${outage}, but ${figure.note}`;
}
