/**
 * Runs the situations of test/lab/situations/ against Herald and against MetalLB: for how long
 * isn't the client served, and how many of its open connections are cut? The layer 2 situations
 * also run against Herald with connection draining. All labs run at the same time, so they have
 * the same load.
 *
 * `--only=NAME,...` selects situations, and `--with=Herald,Draining,MetalLB` load balancers.
 * `--runs=N` repeats each situation, and reports the medians. `--only=layer2` and `--only=bgp`
 * select a mode, `--only=bgp-nodes` the situations with BGP in which a node fails, and
 * `--only=bgp-restarts` those that show for how long routes stay. To record the
 * results, pass the same options to `node bench/main.ts situations`.
 */
import { BGP_NODE_SITUATIONS, BGP_SITUATIONS } from "../test/lab/situations/bgp/bgp-situations.ts";
import { RESTART_SITUATIONS } from "../test/lab/situations/bgp/restart-situations.ts";
import {
  DRAINING,
  HERALD,
  type LoadBalancer,
  Testbed,
} from "../test/lab/situations/fixture/testbed.ts";
import { type Outcome, type Situation, runSituation } from "../test/lab/situations/situation.ts";
import { NODES, SITUATIONS } from "../test/lab/situations/situations.ts";
import { printFigure } from "./figure.ts";
import { median as medianOf } from "./median.ts";
import { METALLB } from "./metallb-speaker.ts";
import { listOption } from "./options.ts";
import { wantedRuns } from "./samples.ts";

const BUDGET_MS = 30_000;

const all = [...SITUATIONS, ...BGP_SITUATIONS];
const selected = listOption("only")?.flatMap(situationsNamed) ?? all;
const names = listOption("with");
const loadBalancers = [HERALD, DRAINING, METALLB].filter(
  (each) => (names?.includes(each.name) ?? true) && situationsFor(each).length > 0,
);
const results = await Promise.allSettled(loadBalancers.map(measureAll));
for (const result of results) {
  if (result.status === "rejected") throw result.reason;
}

function situationsNamed(name: string): readonly Situation[] {
  if (name === "layer2") return SITUATIONS;
  if (name === "bgp") return BGP_SITUATIONS;
  if (name === "bgp-nodes") return BGP_NODE_SITUATIONS;
  if (name === "bgp-restarts") return RESTART_SITUATIONS;
  const situation = all.find((each) => each.name === name);
  if (situation) return [situation];
  const known = all.map((each) => each.name).join(", ");
  throw new Error(`There is no situation '${name}'. Choose from: ${known}.`);
}

function situationsFor(loadBalancer: LoadBalancer): readonly Situation[] {
  if (loadBalancer === DRAINING) return selected.filter((each) => SITUATIONS.includes(each));
  return selected.filter(({ isHeraldOnly }) => loadBalancer === HERALD || isHeraldOnly !== true);
}

async function measureAll(loadBalancer: LoadBalancer): Promise<void> {
  const name = `bench${process.pid % 1000}-${loadBalancer.name.toLowerCase()}`;
  const testbed = await Testbed.up({ name, nodes: NODES, loadBalancer });
  let failed = false;
  for (const situation of situationsFor(loadBalancer)) {
    try {
      await measure(testbed, situation);
    } catch (error) {
      // The table says "not measured", and the other situations still get their results.
      console.error(`${situation.name} couldn't be set up for ${loadBalancer.name}:`, error);
      failed = true;
    }
  }
  await testbed.lab.down({ failed });
}

async function measure(testbed: Testbed, situation: Situation): Promise<void> {
  const outcomes: Outcome[] = [];
  while (outcomes.length < wantedRuns(1)) {
    const outcome = await runSituation(testbed, situation, { budgetMs: BUDGET_MS });
    if (outcome.wronglyCut !== undefined && testbed.loadBalancer !== METALLB) {
      console.error(`${situation.name} cut more than it may: ${outcome.wronglyCut}`);
    }
    outcomes.push(outcome);
  }
  outcomes.sort((a, b) => a.outageMs - b.outageMs);
  const median = outcomes[Math.floor(outcomes.length / 2)];
  if (median === undefined) return;
  const { name } = testbed.loadBalancer;
  const figure = {
    bench: "situations",
    case: situation.title,
    unit: "s",
    samples: outcomes.length,
    ...(median.notServed === undefined ? {} : { gaveUp: true }),
    ...(median.unmet === undefined ? {} : { note: median.unmet }),
  } as const;
  printFigure({ ...figure, metric: name, value: secondsOf(median.outageMs) });
  const cuts = medianOf(outcomes.map((outcome) => outcome.cuts));
  const { bench, samples } = figure;
  printFigure({
    bench,
    case: figure.case,
    metric: `${name}, cuts`,
    value: cuts,
    unit: "",
    samples,
  });
  if (situation.endsRoutes) {
    const value = secondsOf(median.faultMs);
    printFigure({ ...figure, case: `${figure.case}, until its routes end`, metric: name, value });
  }
  if (situation.name === "power-loss") {
    const value = secondsOf(median.lastCutMs);
    printFigure({ ...figure, case: `${figure.case}, until the last reset`, metric: name, value });
  }
  // With ECMP, only some connections fail, so the last failure can come later than the total outage
  // suggests.
  if (BGP_NODE_SITUATIONS.includes(situation)) {
    const value = secondsOf(median.lastFailureMs);
    printFigure({ ...figure, metric: `${name}, last failure`, value });
  }
}

function secondsOf(ms: number): number {
  return Math.round(ms / 100) / 10;
}
