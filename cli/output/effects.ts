/** How the result of a prediction reads. */

import { countOf, listOf } from "../../lib/wording.ts";
import { PROBLEMS_FOUND } from "../context.ts";
import type { Effect } from "../diagnosis/change/effect.ts";
import { type Block, paragraph, sections, toned } from "./blocks.ts";
import { describeEffect } from "./describe.ts";
import type { Result } from "./print.ts";

/** What a `simulate` command has found out. */
export interface Prediction {
  readonly effects: readonly Effect[];
  /** What the command couldn't check, each as a noun phrase, such as "the firewall". */
  readonly notChecked: readonly string[];
}

/**
 * The result of a prediction: each effect, a summary, and the line on what wasn't checked. Its exit
 * code is 1 if there is an error. The JSON has all fields of `prediction`.
 *
 * @param summary Sentences that follow the number of errors and warnings.
 */
export function predictionResult(prediction: Prediction, summary: string): Result {
  const { effects, notChecked } = prediction;
  const isSafe = effects.every(({ severity }) => severity !== "error");
  const closing: Block[] = [
    paragraph([toned(isSafe ? "good" : "error", headlineOf(effects)), ` ${summary}`]),
    paragraph(`Not checked: ${listOf(notChecked, Infinity)}.`),
  ];
  return {
    data: { safe: isSafe, ...prediction },
    blocks: sections(...effects.map(describeEffect), closing),
    exitCode: isSafe ? 0 : PROBLEMS_FOUND,
  };
}

function headlineOf(effects: readonly Effect[]): string {
  const count = (wanted: Effect["severity"]): number =>
    effects.filter(({ severity }) => severity === wanted).length;
  const errors = count("error") === 0 ? "No errors" : countOf(count("error"), "error");
  return count("warning") === 0
    ? `${errors}.`
    : `${errors}, ${countOf(count("warning"), "warning")}.`;
}
