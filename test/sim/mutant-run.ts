/** Runs a mutant, which is the election with a deliberate defect, until a checker detects it. */

import { Violation } from "./cluster-state.ts";
import type { Mutant } from "./mutants.ts";
import { runSeed } from "./run.ts";
import { scenarios } from "./scenarios/all.ts";
import { runCase } from "./search/cases.ts";

/** The most seeds that a checker gets to detect a mutant. Not every seed triggers a defect. */
const MOST_SEEDS = 12;
const NODES = 5;

/**
 * Runs the mutant with one seed after another, until it violates the invariant that it names.
 *
 * @returns `seed`: the first seed with that violation, or undefined if the mutant went undetected.
 *   `others`: the other invariants that it violated with earlier seeds.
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
  if (name.includes("@")) return runCase(name, elector);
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
