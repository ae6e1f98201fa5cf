import { type Figure, printFigure } from "./figure.ts";
import { numberOption } from "./options.ts";

/** Collects the values of repeated runs of one benchmark case, and prints their quantiles. */
export class Samples {
  readonly #bench: string;
  readonly #case: string;
  readonly #values: Readonly<Record<string, number>>[] = [];

  constructor(bench: string, name: string) {
    this.#bench = bench;
    this.#case = name;
  }

  get count(): number {
    return this.#values.length;
  }

  /** The value with this name from each run. */
  valuesOf(name: string): number[] {
    return this.#values.flatMap((values) => values[name] ?? []);
  }

  /** Adds a run. Values are rounded to a tenth. */
  add(measured: Readonly<Record<string, number>>): void {
    const values = Object.fromEntries(
      Object.entries(measured).map(([name, value]) => [name, Number(value.toFixed(1))]),
    );
    this.#values.push(values);
    console.log(
      `${this.#case}, run ${this.#values.length}: ${Object.entries(values)
        .map(([name, value]) => `${name} ${Math.round(value)}`)
        .join(", ")}`,
    );
  }

  /**
   * Prints p50, p95, and the maximum of the values with this name. `goals` can have a goal for each
   * of the keys "p50", "p95", and "max".
   */
  printQuantiles(
    name: string,
    {
      what,
      unit,
      goals = {},
    }: {
      readonly what: string;
      readonly unit: string;
      readonly goals?: Readonly<Record<string, string>>;
    },
  ): void {
    const values = this.valuesOf(name);
    for (const [metric, part] of [
      ["p50", 0.5],
      ["p95", 0.95],
      ["max", 1],
    ] as const) {
      this.print(
        { case: `${this.#case}: ${what}`, metric, value: quantile(values, part), unit },
        goals[metric],
      );
    }
  }

  /** Prints one figure, with the number of runs as its `samples`. */
  print(figure: Omit<Figure, "bench" | "samples" | "goal">, goal: string | undefined): void {
    printFigure({
      bench: this.#bench,
      ...figure,
      samples: this.#values.length,
      ...(goal === undefined ? {} : { goal }),
    });
  }
}

/** The smallest value that at least this share of the values doesn't exceed. NaN without values. */
export function quantile(values: readonly number[], part: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil(sorted.length * part) - 1)] ?? Number.NaN;
}

/** Number of runs: `--runs=N` on the command line, or the default. */
export function wantedRuns(otherwise: number): number {
  return numberOption("runs", otherwise);
}
