/** Reads the recorded results. */
import { readFileSync } from "node:fs";
import type { Figure } from "./figure.ts";
import { median } from "./median.ts";
import { RESULTS_FILE, type Stamp } from "./stamp.ts";

/** One line of the results file: a figure of one run, with the stamp of that run. */
export interface Recorded extends Figure, Stamp {}

/** A figure as the documentation shows it: the median of all its runs. `samples` is their sum. */
export interface Published extends Figure {
  /** All runs of the figure, the best first. In all benchmarks, less is better. */
  readonly runs: readonly Recorded[];
}

/** All figures in the results file, the oldest first. */
export function recordedFigures(): Recorded[] {
  const lines = readFileSync(RESULTS_FILE, "utf8").split("\n");
  return lines.filter((line) => line !== "").map((line) => JSON.parse(line) as Recorded);
}

/**
 * Combines the runs of each benchmark, case, and metric into one figure with their median. Only the
 * runs with the version and the machine of the newest one count.
 */
export function medianFigures(recorded: readonly Recorded[] = recordedFigures()): Published[] {
  const groups = Map.groupBy(recorded, (each) => `${each.bench}|${each.case}|${each.metric}`);
  return [...groups.values()].flatMap((all) => {
    const newest = all.at(-1);
    const runs = all.filter(
      ({ version, machine }) => version === newest?.version && machine === newest.machine,
    );
    // A run that gave up is longer than any other.
    const sorted = runs.toSorted(
      (a, b) => Number(a.gaveUp ?? false) - Number(b.gaveUp ?? false) || a.value - b.value,
    );
    // With an even number of runs, `note` and `gaveUp` come from the worse of the two middle runs.
    const middle = sorted[Math.floor(sorted.length / 2)];
    if (middle === undefined) return [];

    const { goal: _, samples, ...figure } = middle;
    const goal = runs.at(-1)?.goal;
    const allSamples = runs.reduce((sum, run) => sum + (run.samples ?? 0), 0);
    return {
      ...figure,
      value: middle.gaveUp === true ? middle.value : median(runs.map(({ value }) => value)),
      ...(goal === undefined ? {} : { goal }),
      ...(samples === undefined ? {} : { samples: allSamples }),
      runs: sorted,
    };
  });
}
