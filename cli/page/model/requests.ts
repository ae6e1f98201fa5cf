/** Arranges the requests of the playground's client for a chart. */
import type { RequestBucket } from "./playground.ts";

/** The time that one bucket covers. It must be the same as in lab/playground/client.ts. */
const BUCKET_MS = 100;
/** The time that one bar of the chart stands for (milliseconds). */
export const BAR_MS = 500;
/**
 * Failures with a longer pause between them are separate outages (milliseconds). With a lower
 * value, an outage in which some requests succeed falls into many short ones.
 */
const SAME_OUTAGE_MS = 1_000;

/**
 * A period in which requests failed: from the start of the first bucket with a failure to the end
 * of the last one (Unix milliseconds).
 */
export interface Outage {
  readonly start: number;
  readonly end: number;
}

/** Finds the outages in the buckets. Both lists have the oldest entry first. */
export function outagesOf(buckets: readonly RequestBucket[]): Outage[] {
  const outages: Outage[] = [];
  for (const { at } of buckets.filter(({ failed }) => failed > 0)) {
    const last = outages.at(-1);
    const isContinued = last !== undefined && at - last.end <= SAME_OUTAGE_MS;
    const previous = isContinued ? outages.pop() : undefined;
    outages.push({ start: previous?.start ?? at, end: at + BUCKET_MS });
  }
  return outages;
}

/** The time in the middle of an outage, where the chart puts its label. */
export function middleOf({ start, end }: Outage): number {
  return (start + end) / 2;
}

/**
 * Selects the outages that get a label on the chart, so that no labels overlap. Of outages whose
 * middles are within `distanceMs` of each other, the longest is kept.
 */
export function outagesToLabel(outages: readonly Outage[], distanceMs: number): Outage[] {
  const lengthOf = ({ start, end }: Outage): number => end - start;
  const kept: Outage[] = [];
  for (const outage of outages.toSorted((a, b) => lengthOf(b) - lengthOf(a))) {
    const isApart = (other: Outage): boolean =>
      Math.abs(middleOf(other) - middleOf(outage)) > distanceMs;
    if (kept.every(isApart)) kept.push(outage);
  }
  return kept;
}

/** Merges the buckets into one for each bar of the chart. */
export function barsOf(buckets: readonly RequestBucket[]): RequestBucket[] {
  const byBar = Map.groupBy(buckets, ({ at }) => at - (at % BAR_MS));
  return [...byBar].map(([at, ofBar]) => ({ at, ...totalOf(ofBar) }));
}

/** Adds up the answered and the failed requests of the buckets. */
export function totalOf(buckets: readonly RequestBucket[]): Omit<RequestBucket, "at"> {
  return {
    ok: buckets.reduce((sum, { ok }) => sum + ok, 0),
    failed: buckets.reduce((sum, { failed }) => sum + failed, 0),
  };
}
