/**
 * Mutation testing of speaker/election/: puts one fault at a time into the code, runs the unit
 * tests, and prints the faults that no test notices. It changes no file.
 *
 * `npm run mutate [-- PART-OF-A-PATH...]`
 */

import { globSync, readFileSync } from "node:fs";
import { relative, resolve } from "node:path";
import { type Mutant, mutantsOf } from "./mutants.ts";
import { compile, Suite } from "./suite.ts";

const DIRECTORY = resolve(import.meta.dirname, "../../speaker/election");

type Outcome = "killed" | "timeout" | "survived";
type Counts = Record<Outcome, number>;

const suite = new Suite(DIRECTORY);
const files = globSync(`${DIRECTORY}/**/*.ts`).sort();
const testFiles = files.filter((file) => file.endsWith(".test.ts"));
// This run without faults throws if a test fails. Otherwise, all mutants would count as killed.
const loadedBy = new Map(testFiles.map((file) => [file, suite.run(file)]));

/** The test files that load the file. Its own one is first, and then the smaller ones. */
function testsOf(file: string): string[] {
  const own = file.replace(/\.ts$/, ".test.ts");
  const sizeOf = (test: string): number => (test === own ? 0 : (loadedBy.get(test)?.size ?? 0));
  const tests = testFiles.filter((test) => loadedBy.get(test)?.has(file));
  return tests.sort((a, b) => sizeOf(a) - sizeOf(b));
}

function outcomeOf(file: string, mutant: Mutant): Outcome {
  const replaced = new Map([[file, compile(mutant.source)]]);
  try {
    for (const test of testsOf(file)) suite.run(test, replaced);
    return "survived";
  } catch (error) {
    const code = (error as { code?: string }).code;
    return code === "ERR_SCRIPT_EXECUTION_TIMEOUT" ? "timeout" : "killed";
  }
}

function mutate(file: string): Counts {
  const counts = { killed: 0, timeout: 0, survived: 0 };
  for (const mutant of mutantsOf(file, readFileSync(file, "utf8"))) {
    const outcome = outcomeOf(file, mutant);
    counts[outcome] += 1;
    if (outcome === "killed") continue;
    const change = `${mutant.before} -> ${mutant.after}`.replaceAll(/\s+/g, " ");
    console.log(`${outcome} ${relative(".", file)}:${mutant.line}: ${change}`);
  }
  return counts;
}

const parts = process.argv.slice(2);
const selected = files
  .filter((file) => !/(\.test|-fake)\.ts$/.test(file))
  .filter((file) => parts.length === 0 || parts.some((part) => file.includes(part)));
const results = new Map(selected.map((file) => [relative(DIRECTORY, file), mutate(file)]));
console.table(Object.fromEntries(results));

const all = [...results.values()];
const survived = all.reduce((sum, counts) => sum + counts.survived, 0);
const noticed = all.reduce((sum, counts) => sum + counts.killed + counts.timeout, 0);
console.log(`The tests noticed ${noticed} of ${noticed + survived} mutants.`);
