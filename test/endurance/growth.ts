/** Judges whether a process has grown, and whether it did enough work for that to show. */

import { median } from "../../bench/median.ts";

/**
 * The most growth in a round, in bytes or descriptors. Without a leak, the slopes scatter by about
 * 2,000 bytes. Compiled code has a higher limit, because its warm-up takes longer.
 */
const LIMITS = { malloc: 6_000, heap: 6_000, packetHeap: 6_000, code: 15_000, descriptors: 0.1 };

/**
 * The most growth in the whole run, as a multiple of the limit for a round. It allows a buffer to
 * grow once by 128 KiB, which is no leak. A higher value would miss larger steps.
 */
const TOTAL_LIMIT_FACTOR = 40;
/** The lowest of this many rounds counts as the run's start or end, to ignore outliers. */
const ROUNDS_AT_EACH_END = 3;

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
    return judgeGrowth(name, lowest);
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

/** Judges one quantity by its value after each round. */
function judgeGrowth(name: keyof typeof LIMITS, values: readonly number[]): Finding {
  // A steady leak shows in both halves of the run. A buffer that grows once doesn't.
  const middle = values.length / 2;
  const perRound = Math.min(...[values, values.slice(0, middle), values.slice(middle)].map(slope));
  // A leaking Map or array grows in steps, so it can be level for half of the run.
  const start = Math.min(...values.slice(0, ROUNDS_AT_EACH_END));
  const total = Math.min(...values.slice(-ROUNDS_AT_EACH_END)) - start;
  const totalLimit = TOTAL_LIMIT_FACTOR * LIMITS[name];
  return {
    text:
      `${name}: grows by ${perRound.toFixed(1)} in a round (at most ${LIMITS[name]}), ` +
      `and by ${total} in all (at most ${totalLimit})`,
    isFailure: !(perRound <= LIMITS[name] && total <= totalLimit),
  };
}

/** The Theil-Sen estimator: the median of the slopes of all pairs, which ignores outliers. */
function slope(values: readonly number[]): number {
  return median(
    values.flatMap((first, index) =>
      values.slice(index + 1).map((later, between) => (later - first) / (between + 1)),
    ),
  );
}
