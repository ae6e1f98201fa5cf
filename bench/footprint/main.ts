/**
 * What a whole installation costs on three nodes while nothing happens. The products run in three
 * labs at the same time, so that other programs on the machine disturb all alike.
 *
 * After 50 s of rest, it measures CPU time and API requests for 90 s. Watches last longer, so their
 * timeouts give their requests per day. After 15 minutes, it measures memory and CPU time. Memory
 * is the physical pages of each node's pods, because the lab's nodes share one kernel.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { cpus, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { checkHeraldBuilt } from "../../lab/cluster/herald-workloads.ts";
import { Lab } from "../../lab/lab.ts";
import { printFigure } from "../figure.ts";
import { median } from "../median.ts";
import { numberOption } from "../options.ts";
import { AuditLog, summarize } from "../scaling/audit-log.ts";
import { ANONYMOUS, CPU, HERALD, LASTING_CPU, PSS, REQUESTS, WRITES } from "./cases.ts";
import { expectNoRestarts, install, repeatProbe } from "./installation.ts";
import { type NodeUsage, usageOf } from "./node-usage.ts";
import { type Product, products } from "./products.ts";

/** Time for the work of the start to end, and for Herald's idle webhooks to stop. */
const SETTLE_MS = numberOption("settle-seconds", 50) * 1000;
/**
 * When the memory is measured, and the CPU time again. In the first minutes, a program can need
 * less memory and more CPU time.
 */
const LASTING_MS = 15 * 60_000;
/**
 * Time between two readings of the memory. All steps together last for a whole number of periods of
 * every liveness and readiness probe.
 */
const STEP_MS = 10_000;
const STEPS = 9;
const DAY_MS = 86_400_000;

interface Installation {
  readonly product: Product;
  readonly lab: Lab;
  readonly audit: AuditLog;
}

checkHeraldBuilt();
const folder = mkdtempSync(join(tmpdir(), "herald-footprint-"));
const labs: Lab[] = [];
const stopping = new AbortController();
let failed = true;
try {
  // No lab may still be starting when the others are removed.
  const starts = products().map(start);
  await Promise.allSettled(starts);
  const installations = await Promise.all(starts);
  console.log(`All products work after ${Math.round(performance.now() / 1000)} s`);
  const lastingAt = Date.now() + LASTING_MS;
  await sleep(SETTLE_MS);
  await Promise.all(installations.map(measureEarly));
  await sleep(Math.max(0, lastingAt - Date.now()));
  await Promise.all(installations.map(measureLasting));
  failed = false;
} finally {
  stopping.abort();
  await Promise.all(labs.map((lab) => lab.down({ failed })));
  rmSync(folder, { recursive: true });
}

async function start(product: Product, index: number): Promise<Installation> {
  const audit = new AuditLog(mkdtempSync(join(folder, "audit-")), [
    "system:serviceaccounts:metallb-system",
  ]);
  const lab = await Lab.up({
    name: `bench${process.pid % 1000}-footprint-${index}`,
    apiServerArgs: audit.apiServerArgs,
  });
  labs.push(lab);
  for (const probe of await install(lab, product)) void repeatProbe(probe, stopping.signal);
  return { product, lab, audit };
}

/** Measures the CPU time and the API requests of the first minutes. */
async function measureEarly({ product, lab, audit }: Installation): Promise<void> {
  const first = usageOfNodes(lab);
  const since = Date.now();
  const machineBefore = machineTimes();
  await sleep(STEPS * STEP_MS);
  const last = usageOfNodes(lab);
  const tookMs = Date.now() - since;
  const machine = machineTimes();
  await expectNoRestarts(lab);

  const print = printerOf(product);
  const idleShare = (machine.idle - machineBefore.idle) / (machine.all - machineBefore.all);
  print(CPU, millicoresOf({ first, last, tookMs }));
  // Print how idle the machine was, because on a busy one, the same work takes more CPU time.
  console.log(`${product.name}: the machine was ${Math.round(idleShare * 100)}% idle`);

  // A watch lasts longer than the measurement, so its timeout says how often it's renewed.
  const requests = (await audit.since(since)).filter(({ verb }) => verb !== "watch");
  const writes = requests.filter(({ verb }) => verb !== "get" && verb !== "list");
  const timeouts = audit.watchTimeoutsMs();
  const meanTimeoutMs = timeouts.reduce((total, ms) => total + ms, 0) / timeouts.length;
  const renewals = (timeouts.length * DAY_MS) / meanTimeoutMs;
  print(REQUESTS, Math.round((requests.length * DAY_MS) / tookMs + renewals));
  print(WRITES, Math.round((writes.length * DAY_MS) / tookMs));

  console.log(`${product.name}: ${timeouts.length} watches, ${summarize(requests)}`);
}

/** Measures the memory and the CPU time of programs that have run for a while. */
async function measureLasting({ product, lab }: Installation): Promise<void> {
  const first = usageOfNodes(lab);
  const since = Date.now();
  const readings: NodeUsage[][] = [];
  for (let step = 1; step <= STEPS; step++) {
    await sleep(since + step * STEP_MS - Date.now());
    readings.push(usageOfNodes(lab));
  }
  const tookMs = Date.now() - since;
  const last = readings.at(-1) ?? [];
  await expectNoRestarts(lab);

  const print = printerOf(product);
  print(LASTING_CPU, millicoresOf({ first, last, tookMs }));
  const memoryGoal = "<= 1.2 x MetalLB's default";
  print(PSS, median(readings.map((each) => sum(each, "pss"))), "MB", memoryGoal);
  print(ANONYMOUS, median(readings.map((each) => sum(each, "anonymous"))), "MB", memoryGoal);
  for (const { pss, anonymous, programs } of last) {
    console.log(`  ${pss.toFixed(0)} MB, ${anonymous.toFixed(0)} anonymous: ${programs.join(" ")}`);
  }
}

type Print = (quantity: string, value: number, unit?: string, goal?: string) => void;

function printerOf(product: Product): Print {
  return (quantity, value, unit = "", goal) =>
    printFigure({
      bench: "footprint",
      case: `${product.name}: ${quantity}`,
      metric: "sum",
      value: Number(value.toFixed(1)),
      unit,
      samples: 1,
      ...(goal !== undefined && product.name === HERALD ? { goal } : { goal: "to compare" }),
    });
}

function usageOfNodes(lab: Lab): NodeUsage[] {
  return lab.nodes.map((node) => usageOf(lab.namespace(node)));
}

function millicoresOf(span: { first: NodeUsage[]; last: NodeUsage[]; tookMs: number }): number {
  return ((sum(span.last, "cpuSeconds") - sum(span.first, "cpuSeconds")) / span.tookMs) * 1e6;
}

function sum(nodes: readonly NodeUsage[], quantity: "pss" | "anonymous" | "cpuSeconds"): number {
  return nodes.reduce((total, node) => total + node[quantity], 0);
}

/** The idle time and the total time of all cores since the machine started (milliseconds). */
function machineTimes(): { idle: number; all: number } {
  const times = cpus().map((core) => core.times);
  return {
    idle: times.reduce((total, { idle }) => total + idle, 0),
    all: times.flatMap((each) => Object.values(each)).reduce((total, ms) => total + ms, 0),
  };
}
