/** Runs a canary until a invariant finds its error. */

import { Violation } from "./cluster-state.ts";
import type { Mutant } from "./mutants.ts";
import { runSeed } from "./run.ts";
import { scenarios } from "./scenarios/all.ts";

/** Number of seeds in which a canary can stay unnoticed. Each seed has only a few nodes. */
const MOST_SEEDS = 12;
const NODES = 5;

/**
 * @returns the seed in which its invariant was broken, if any, and the rules that other seeds broke
 *   before
 */
export function runMutant({ elector, invariant, scenario }: Mutant): {
  readonly seed: number | undefined;
  readonly others: readonly string[];
} {
  const others = new Set<string>();
  for (let seed = 1; seed <= MOST_SEEDS; seed++) {
    const violation =
      scenario === undefined
        ? runSeed({ seed, nodes: NODES, elector, isClear: true }).violation
        : inScenario(scenario, seed, elector);
    if (violation?.invariant === invariant) return { seed, others: [...others] };
    if (violation !== undefined) others.add(violation.invariant);
  }
  return { seed: undefined, others: [...others] };
}

function inScenario(
  name: string,
  seed: number,
  elector: Mutant["elector"],
): { readonly invariant: string } | undefined {
  const scenario = scenarios.find((one) => one.name === name);
  if (scenario === undefined) throw new Error(`no scenario "${name}"`);
  try {
    scenario.run(seed, elector);
    return undefined;
  } catch (error) {
    return error instanceof Violation
      ? error
      : new Violation(name, 0, String(error), { cause: error });
  }
}
