/** One measured figure, which a benchmark prints as a JSON object on one line. */
export interface Figure {
  /** Name of the benchmark, for example "footprint". */
  readonly bench: string;
  /** The conditions, for example "main thread idle". */
  readonly case: string;
  /** The statistic, for example "mean", "p99", or "median of 5". */
  readonly metric: string;
  readonly value: number;
  /** The unit of the value, such as "us", "ms", "s", "MB", or "1/s". */
  readonly unit: string;
  /** Number of samples. */
  readonly samples?: number;
  /** The goal as text, for example "< 100 us". */
  readonly goal?: string;
  /** True if the benchmark stopped waiting, so the real value is higher. */
  readonly gaveUp?: boolean;
  /** A remark for the table, such as what else went wrong. */
  readonly note?: string;
}

/** Prints the figure for `bench/main.ts` to collect. */
export function printFigure(figure: Figure): void {
  console.log(JSON.stringify(figure));
}
