/** A thread that switches one rule off, and runs its scenario. It changes no file. */

import { registerHooks } from "node:module";
import { parentPort, workerData } from "node:worker_threads";
import type { Rule } from "./rules.ts";

/** Some rules only matter in a race, which not every seed has. */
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

/** Why the rule isn't shown to be needed. Undefined if its scenario fails without it. */
function problem(): string | undefined {
  const scenario = scenarios.find(({ name }) => name.includes(rule.scenario));
  if (scenario === undefined) return `there is no scenario "${rule.scenario}"`;
  if (!isOff) return `${file} doesn't contain "${code}" any more`;
  try {
    for (let seed = 1; seed <= SEEDS; seed++) scenario.run(seed);
  } catch (error) {
    const isCheckFailure =
      error instanceof Error && ["AssertionError", "Violation"].includes(error.name);
    return isCheckFailure ? undefined : `the code is broken without it: ${String(error)}`;
  }
  return `"${scenario.name}" passes without it`;
}

parentPort?.postMessage(problem());
