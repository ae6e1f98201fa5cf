/** Judges whether a process has grown, and whether it did enough work for that to show. */

import { median } from "../../bench/median.ts";

/**
 * The most growth in a round, in bytes or descriptors. Without a leak, the slopes scatter by about
 * 2,000 bytes. Compiled code has a higher limit, because its warm-up takes longer.
 */
const LIMITS = { malloc: 6_000, heap: 6_000, packetHeap: 6_000, code: 15_000, descriptors: 0.1 };

/** How often a process has done each kind of work. */
export type Work = Readonly<Record<string, number>>;

/** What a process uses after a garbage collection, and the work that it has done so far. */
export interface Reading {
  readonly used: Readonly<Record<keyof typeof LIMITS, number>>;
  readonly work: Work;
}

/** A line of the report. */
export interface Finding {
  readonly text: string;
  readonly isFailure: boolean;
}

/**
 * Judges one process.
 *
 * @param rounds the readings after each round. The lowest counts, to leave out work in progress.
 * @param required the least work in an average round
 */
export function judge(rounds: readonly (readonly Reading[])[], required: Work): Finding[] {
  const growth = (Object.keys(LIMITS) as (keyof typeof LIMITS)[]).map((name) => {
    const lowest = rounds.map((readings) => Math.min(...readings.map(({ used }) => used[name])));
    // A leak shows in both halves of the run. A buffer that grows once, by 64 KiB or more, doesn't.
    const middle = lowest.length / 2;
    const perRound = Math.min(
      ...[lowest, lowest.slice(0, middle), lowest.slice(middle)].map(slope),
    );
    const text = `${name}: grows by ${perRound.toFixed(1)} in a round (at most ${LIMITS[name]})`;
    return { text, isFailure: !(perRound <= LIMITS[name]) };
  });
  const work = Object.entries(required).map(([name, least]) => {
    const countAt = (round: number): number => rounds.at(round)?.[0]?.work[name] ?? 0;
    const perRound = (countAt(-1) - countAt(0)) / (rounds.length - 1);
    const text = `${name}: ${perRound.toFixed(0)} in a round (at least ${least})`;
    if (perRound < least) return { text, isFailure: true };
    const bytes = Math.ceil(LIMITS.malloc / perRound);
    return { text: `${text}, so a leak of ${bytes} bytes each would show`, isFailure: false };
  });
  return [...growth, ...work];
}

/** The Theil-Sen estimator: the median of the slopes of all pairs, which ignores outliers. */
function slope(values: readonly number[]): number {
  return median(
    values.flatMap((first, index) =>
      values.slice(index + 1).map((later, between) => (later - first) / (between + 1)),
    ),
  );
}
