/**
 * The command line of the simulation. Run `node test/sim/main.ts` with one of:
 *
 * - `--seed N`, `--seeds N [--from N]`, each with `[--nodes N]`: runs random clusters, and prints a
 *   summary. If an invariant is violated, it prints the seed and the last events, and exits with 1.
 *   With 20 seeds or more, every kind of event must happen. With `--tolerate-cuts N`, up to N seeds
 *   may have a needless cut.
 * - `--scenarios [--only TEXT] [--seed N] [--seeds N [--from N]]`: runs the scenarios whose name
 *   contains the text. With `--seeds`, it runs the fast ones with this number of seeds.
 * - `--search [--sample N] [--only TEXT]`: tries each ordinary event alone and in pairs, or a fixed
 *   sample of N such cases. `--case TEXT` repeats one case.
 * - `--rules [--only TEXT]`: switches each rule of the election off. Its scenario must fail.
 * - `--mutants`: runs elections with a deliberate defect. A checker must detect each one.
 * - `--figures [--only size|profiles|pauses|loss] [--nodes N,N,...]`: prints the cost of the
 *   messages, and how soon and how often a node counts as dead.
 * - `--timelines`: prints the runs behind the diagrams of docs/contributing/leadership.md.
 *
 * `--verbose` prints more, `--elector NAME` runs another implementation of the election, and
 * `--threads N` runs this number of seeds at a time.
 */

import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { Worker } from "node:worker_threads";
import { SEED, seeds as consecutiveSeeds } from "../seed.ts";
import { electors } from "./electors.ts";
import { printFigures } from "./figures.ts";
import { runMutant } from "./mutant-run.ts";
import { mutants } from "./mutants.ts";
import { rules } from "./rules.ts";
import type { RunResult } from "./run.ts";
import { scenarios, SEEDS } from "./scenarios/all.ts";
import { hasLargeCluster } from "./schedule.ts";
import { hashOf, LARGE_LAYOUTS, pairCases, singleCases } from "./search/cases.ts";
import { Summary } from "./summary.ts";
import {
  type CaseDone,
  type CaseJob,
  runOnThreads,
  type ScenarioDone,
  type ScenarioJob,
  type SeedDone,
  type SeedJob,
} from "./threads.ts";
import { printTimelines } from "./timelines.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string" },
    seeds: { type: "string" },
    from: { type: "string", default: String(SEED) },
    nodes: { type: "string" },
    "tolerate-cuts": { type: "string", default: "0" },
    scenarios: { type: "boolean", default: false },
    search: { type: "boolean", default: false },
    sample: { type: "string" },
    case: { type: "string" },
    only: { type: "string", default: "" },
    rules: { type: "boolean", default: false },
    mutants: { type: "boolean", default: false },
    figures: { type: "boolean", default: false },
    timelines: { type: "boolean", default: false },
    elector: { type: "string", default: "election" },
    threads: { type: "string", default: String(Math.min(4, availableParallelism())) },
    verbose: { type: "boolean", default: false },
  },
});
/** Number of events to print for a failed seed. */
const PRINTED_EVENTS = values.verbose ? 400 : 60;
/** The default cluster sizes for the table "size" of `--figures`. */
const FIGURE_SIZES = "3,10,100";
/** From this number of seeds on, every kind of event must happen. */
const MANY_SEEDS = 20;

const elector = electors[values.elector];
if (elector === undefined) {
  throw new Error(`no elector ${values.elector}; there are ${Object.keys(electors).join(", ")}`);
}
const nodes = values.nodes === undefined || values.figures ? undefined : number(values.nodes);
process.exitCode = (await run()) ? 0 : 1;

async function run(): Promise<boolean> {
  if (values.rules) return runRules();
  if (values.mutants) return runMutants();
  if (values.scenarios) return runScenarios();
  if (values.search || values.case !== undefined) return runSearch();
  if (values.timelines) {
    printTimelines(printLine);
    return true;
  }
  if (!values.figures) return runAllSeeds();
  printFigures({ nodes: (values.nodes ?? FIGURE_SIZES).split(",").map(number), only: values.only });
  return true;
}

async function runAllSeeds(): Promise<boolean> {
  const seeds =
    values.seed === undefined
      ? consecutiveSeeds(number(values.seeds ?? "10"), number(values.from))
      : [number(values.seed)];
  const summary = new Summary(number(values["tolerate-cuts"]));
  const begin = performance.now();
  // Large clusters go first. If one ran last, all other threads would wait for it.
  const jobs = seeds
    .toSorted((a, b) => Number(hasLargeCluster(b)) - Number(hasLargeCluster(a)) || a - b)
    .map((seed): SeedJob => ({ seed, nodes, elector: values.elector }));
  await runOnThreads(
    "seed-thread.ts",
    jobs,
    number(values.threads),
    ({ result, tookMs }: SeedDone) => {
      summary.add(result);
      printResult(result, tookMs);
    },
  );
  process.stdout.write(summary.text(performance.now() - begin));
  addToTestSummary(summary.verdict());
  return summary.isGood(seeds.length >= MANY_SEEDS);
}

async function runScenarios(): Promise<boolean> {
  const usual =
    values.seeds === undefined
      ? SEEDS
      : consecutiveSeeds(number(values.seeds), number(values.from));
  const jobs = scenarios
    .filter(({ name }) => name.includes(values.only))
    // With `--from`, a scenario with its own seeds would only repeat an earlier run.
    .filter(({ seeds }) => seeds === undefined || number(values.from) === SEED)
    .flatMap(({ name, seeds = usual }) => {
      const chosen = values.seed === undefined ? seeds : [number(values.seed)];
      return chosen.map((seed): ScenarioJob => ({ name, seed, elector: values.elector }));
    });
  let failed = 0;
  await runOnThreads(
    "scenario-thread.ts",
    jobs,
    number(values.threads),
    ({ job, error }: ScenarioDone) => {
      if (error !== undefined) failed += 1;
      if (error !== undefined || values.seeds === undefined) {
        const outcome = error === undefined ? "ok    " : "FAILED";
        printLine(`${outcome}  ${job.name}, seed ${job.seed}`);
        if (error !== undefined) printLine(`  ${error}`);
      }
    },
  );
  process.stdout.write(`sim: ${jobs.length - failed} of ${jobs.length} runs of scenarios passed\n`);
  return failed === 0;
}

async function runSearch(): Promise<boolean> {
  const cases = values.case === undefined ? searchedCases() : [values.case];
  const jobs = cases.map((text): CaseJob => ({ text, elector: values.elector }));
  const begin = performance.now();
  let failed = 0;
  const report = ({ text, failure }: CaseDone): void => {
    if (failure === undefined) return;
    failed += 1;
    for (const event of failure.events.slice(-PRINTED_EVENTS)) printLine(`  ${event}`);
    printLine(`FAILED ${text}: ${failure.invariant}: ${failure.message}`);
    printLine(`  again: npm run sim -- --case "${text}"`);
  };
  await runOnThreads("case-thread.ts", jobs, number(values.threads), report);
  const seconds = ((performance.now() - begin) / 1000).toFixed(1);
  printLine(`sim: ${jobs.length - failed} of ${jobs.length} cases passed, ${seconds} s`);
  return failed === 0;
}

/**
 * All cases, or a sample that is the same each time. A sample has only small clusters, and half of
 * it are single events.
 */
function searchedCases(): string[] {
  const most = values.sample === undefined ? Infinity : number(values.sample) / 2;
  const large = values.sample === undefined ? singleCases(LARGE_LAYOUTS) : [];
  return [large, singleCases(), pairCases()].flatMap((cases) => {
    const wanted = cases.filter((text) => text.includes(values.only));
    const sorted = wanted
      .map((text) => ({ text, order: hashOf(text) }))
      .sort((a, b) => a.order - b.order);
    return sorted.slice(0, most).map(({ text }) => text);
  });
}

async function runRules(): Promise<boolean> {
  const chosen = rules.filter(({ name }) => name.includes(values.only));
  let needed = 0;
  for (const rule of chosen) {
    const worker = new Worker(new URL("rule-thread.ts", import.meta.url), { workerData: rule });
    const [problem] = (await once(worker, "message")) as [string | undefined];
    if (problem === undefined) needed += 1;
    printLine(problem === undefined ? `needed  ${rule.name}` : `FAILED  ${rule.name}: ${problem}`);
  }
  printLine(`sim: ${needed} of ${chosen.length} rules are needed`);
  return needed === chosen.length;
}

function runMutants(): boolean {
  const undetected = mutants.filter((mutant) => {
    const { seed, others } = runMutant(mutant);
    const outcome =
      seed === undefined
        ? `NOT DETECTED by "${mutant.invariant}"`
        : `detected by "${mutant.invariant}", seed ${seed}`;
    const earlier = others.length === 0 ? "" : `, before by ${others.join(", ")}`;
    printLine(`${mutant.name}: ${outcome}${earlier} (${mutant.defect})`);
    return seed === undefined;
  });
  process.stdout.write(
    `sim: ${mutants.length - undetected.length} of ${mutants.length} mutants detected\n`,
  );
  return undetected.length === 0;
}

function printResult(result: RunResult, tookMs: number): void {
  const { seed, needlessCut, violation } = result;
  const failures = [needlessCut, violation].filter((each) => each !== undefined);
  if (failures.length === 0 && !values.verbose) return;
  const figures = [
    `${result.nodes} nodes`,
    `${result.groups} groups`,
    `failback ${result.failback}`,
    `${result.readinessChanges} changes of readiness`,
    `${(result.virtualMs / 1000).toFixed(0)} s in ${tookMs.toFixed(0)} ms`,
    `${result.moves} moves`,
    `longest overlap ${result.longestOverlapMs.toFixed(0)} ms`,
    JSON.stringify(result.checks),
  ];
  printLine(`seed ${seed}: ${figures.join(", ")}`);
  const nodesFlag = nodes === undefined ? "" : ` --nodes ${nodes}`;
  const command = `npm run sim -- --seed ${seed}${nodesFlag}`;
  for (const { invariant, message, events } of failures) {
    for (const event of events.slice(-PRINTED_EVENTS)) printLine(`  ${event}`);
    printLine(`VIOLATION in seed ${seed}: ${invariant}: ${message}`);
    printLine(`  again: ${command}`);
    addToTestSummary(`violates "${invariant}": ${command}`);
  }
}

/** Adds a line to the summary that `scripts/test` prints, also for a part that passes. */
function addToTestSummary(line: string): void {
  const file = process.env["HERALD_TEST_SUMMARY"];
  if (file !== undefined) appendFileSync(file, `${line}\n`);
}

function printLine(text: string): void {
  process.stdout.write(`${text}\n`);
}

function number(text: string): number {
  const value = Number(text);
  if (!Number.isInteger(value) || value < 0) throw new Error(`${text} isn't a whole number`);
  return value;
}
