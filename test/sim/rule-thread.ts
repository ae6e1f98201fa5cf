/**
 * A worker thread that switches one rule of the election off, and runs the scenario that needs the
 * rule. It edits the source while Node.js loads it, so no file changes.
 */

import { registerHooks } from "node:module";
import { parentPort, workerData } from "node:worker_threads";
import type { Rule } from "./rules.ts";

/** The number of seeds to try. Some rules only matter in a race, which not every seed has. */
const SEEDS = 40;

const rule = workerData as Rule;
const [file, code, without] = rule.off;
let isOff = false;
registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    if (url !== new URL(`../../speaker/election/${file}`, import.meta.url).href) return loaded;
    const source = Buffer.from(loaded.source as Uint8Array).toString();
    isOff = source.includes(code);
    return { ...loaded, source: source.replace(code, without) };
  },
});
const { scenarios } = await import("./scenarios/all.ts");
const { runCase } = await import("./search/cases.ts");

/**
 * Runs the scenario without the rule. Returns undefined if it fails, which shows that the rule is
 * needed. Otherwise, it returns a message that says what happened instead.
 */
function problem(): string | undefined {
  if (!isOff) return `${file} doesn't contain "${code}" any more`;
  if (rule.scenario.includes("@")) {
    const failure = runCase(rule.scenario);
    if (failure === undefined) return `the case "${rule.scenario}" passes without it`;
    const isCheckFailure = failure.invariant.startsWith("no needless");
    return isCheckFailure ? undefined : `the code is broken without it: ${failure.message}`;
  }
  const scenario = scenarios.find(({ name }) => name.includes(rule.scenario));
  if (scenario === undefined) return `there is no scenario "${rule.scenario}"`;
  try {
    for (const seed of scenario.seeds ?? []) scenario.run(seed);
    for (let seed = 1; seed <= SEEDS; seed++) scenario.run(seed);
  } catch (error) {
    const isCheckFailure =
      error instanceof Error && ["AssertionError", "Violation"].includes(error.name);
    return isCheckFailure ? undefined : `the code is broken without it: ${String(error)}`;
  }
  return `"${scenario.name}" passes without it`;
}

parentPort?.postMessage(problem());
