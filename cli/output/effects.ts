/** How the result of a prediction reads. */

import { countOf, listOf } from "../../lib/wording.ts";
import { COULD_NOT_FIND_OUT, PROBLEMS_FOUND } from "../context.ts";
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
 * code is 1 if there is an error, and else 2 if something is unknown. The JSON has all fields of
 * `prediction`.
 *
 * @param summary Sentences that follow the number of errors and warnings.
 */
export function predictionResult(prediction: Prediction, summary: string): Result {
  const { effects, notChecked } = prediction;
  const count = (wanted: Effect["severity"]): number =>
    effects.filter(({ severity }) => severity === wanted).length;
  const [errors, unknowns, warnings] = [count("error"), count("unknown"), count("warning")];
  const { verdict, tone, exitCode } = verdictOf(errors, unknowns);
  const headline = [
    verdict,
    ...(unknowns === 0 ? [] : [countOf(unknowns, "unknown")]),
    ...(warnings === 0 ? [] : [countOf(warnings, "warning")]),
  ];
  const closing: Block[] = [
    paragraph([toned(tone, `${headline.join(", ")}.`), ` ${summary}`]),
    ...(notChecked.length === 0
      ? []
      : [paragraph(`Not checked: ${listOf(notChecked, Infinity)}.`)]),
  ];
  return {
    data: { safe: exitCode === 0, ...prediction },
    blocks: sections(...effects.map(describeEffect), closing),
    exitCode,
  };
}

function verdictOf(
  errors: number,
  unknowns: number,
): { verdict: string; tone: "error" | "warning" | "good"; exitCode: number } {
  if (errors > 0) {
    return { verdict: countOf(errors, "error"), tone: "error", exitCode: PROBLEMS_FOUND };
  }
  if (unknowns > 0) return { verdict: "Can't tell", tone: "warning", exitCode: COULD_NOT_FIND_OUT };
  return { verdict: "No errors", tone: "good", exitCode: 0 };
}
