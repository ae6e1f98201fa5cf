/** A cold start, CPU starvation, and the loss of one node, with real speakers in a lab. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Cgroup } from "../../lab/cluster/cgroups.ts";
import { Lab, poll } from "../../lab/lab.ts";
import { Fleet } from "../../test/lab/fleet/fleet.ts";
import { cpuSecondsOf } from "../cpu-time.ts";
import { median } from "../median.ts";
import { METALLB } from "../metallb-speaker.ts";
import { IMAGE_ENVIRONMENT, memoryOf } from "../process-memory.ts";
import { caseOf, type Metric, type Report, reporterFor, type Size } from "./figures.ts";

/** The time that speakers get to settle. Every later move of a VIP counts as needless. */
const SETTLE_MS = 30_000;
const WATCH_MS = 120_000;
/**
 * The CPU limit that starves a speaker. It's the lowest that Linux has, and about half of what one
 * of 20 idle speakers needs.
 */
const STARVED = "10m";
const VICTIM = "node1";
const AFTER_FAILOVER_MS = 5_000;

/** One case with real speakers. `starvedMs` is how long they are starved of CPU, or 0. */
export interface Trial {
  readonly size: Size;
  readonly isMetalLb?: boolean;
  readonly cpuLimit?: string | undefined;
  readonly starvedMs: number;
}

/** Runs the phases of one case in a new lab, and prints their figures. */
export async function measureReal(trial: Trial): Promise<void> {
  const { size, cpuLimit: cpu } = trial;
  const name = caseOf(size, trial.isMetalLb === true ? "MetalLB" : "real");
  const report = reporterFor(cpu === undefined ? name : `${name}, a limit of ${cpu}`);
  // No kubelet keeps the other Nodes Ready.
  const options = { nodes: size.speakers, kubeProxy: false, nodeGraceSeconds: 3600 };
  const lab = await Lab.up({ name: "bench-size", ...options });
  let failed = true;
  try {
    const speakerResources = cpu === undefined ? undefined : { limits: { cpu } };
    using fleet = await Fleet.prepare(lab, { env: IMAGE_ENVIRONMENT, speakerResources });
    await fleet.addNodeObjects(size.nodes - size.speakers);
    await fleet.addServices(size.services);
    await fleet.untilServicesReady();

    let needless = await start(fleet, trial, report);
    if (trial.starvedMs > 0) needless += await starve(fleet, trial, report);
    needless += await failOver(fleet, report);
    report("needless", needless);
    failed = needless > 0;
  } finally {
    await lab.down({ failed });
  }
}

/** Starts all speakers at once. Like each phase, it returns the number of needless moves. */
async function start(fleet: Fleet, { isMetalLb }: Trial, report: Report): Promise<number> {
  await fleet.startSpeakers(isMetalLb === true ? METALLB.template : undefined);
  await fleet.untilSpeakersReady();
  // MetalLB's speaker is ready as soon as it serves metrics, so its clock would start earlier.
  const needless = await watch(fleet, isMetalLb === true ? undefined : "settle", report);
  report("startMoves", fleet.falseFailovers().length);
  return needless;
}

async function starve(fleet: Fleet, trial: Trial, report: Report): Promise<number> {
  const limitTo = (cpu: string): void => {
    for (const node of fleet.lab.nodes) {
      const cgroup = new Cgroup(fleet.lab.name, `speaker-${node}`);
      cgroup.configure({ limits: { cpu } });
      cgroup.add(speakerPid(fleet, node));
    }
  };
  const beginMs = Date.now();
  limitTo(STARVED);
  await sleep(trial.starvedMs);
  limitTo(trial.cpuLimit ?? "2");
  report("starvedMoves", fleet.falseFailovers(beginMs).length);
  return watch(fleet, "recover", report);
}

/**
 * Watches the cluster settle. Reports when the client saw the last move of a VIP, and what the
 * speakers cost afterwards. Returns the number of needless moves.
 */
async function watch(fleet: Fleet, metric: Metric | undefined, report: Report): Promise<number> {
  const beginMs = Date.now();
  await sleep(SETTLE_MS);
  // If two nodes answer for a VIP, the client's ARP request shows that as a move.
  report("unserved", await fleet.countUnserved());

  await sleep(WATCH_MS / 2);
  const pids = fleet.lab.nodes.map((node) => speakerPid(fleet, node));
  const cpuSeconds = (): number => pids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0);
  const before = cpuSeconds();
  await sleep(WATCH_MS / 2);
  report("cpu", (100 * (cpuSeconds() - before)) / pids.length / (WATCH_MS / 2000));
  report("memory", median(pids.map((pid) => memoryOf(pid).rss)));
  const hasLeaders = (await fleet.vips()).every((vip) => fleet.client.cache.has(vip));
  assert.ok(hasLeaders, "a VIP has never had a leader");
  if (metric !== undefined) report(metric, secondsToLastMove(fleet, beginMs));
  return fleet.falseFailovers(beginMs + SETTLE_MS).length;
}

async function failOver(fleet: Fleet, report: Report): Promise<number> {
  const vips = await fleet.vips();
  const hasVips = (): boolean => vips.some((vip) => fleet.client.cache.get(vip) === VICTIM);
  assert.ok(hasVips(), `${VICTIM} has no VIP to lose`);
  const beginMs = Date.now();
  await fleet.lab.powerOff(VICTIM);
  await poll(() => !hasVips(), { timeoutMs: WATCH_MS, what: `the VIPs of ${VICTIM} to move` });
  await sleep(AFTER_FAILOVER_MS);
  report("failover", secondsToLastMove(fleet, beginMs));
  return fleet.falseFailovers(beginMs).filter(({ from }) => from !== VICTIM).length;
}

function secondsToLastMove({ client }: Fleet, beginMs: number): number {
  return Math.max(0, (client.moves.at(-1)?.atMs ?? beginMs) - beginMs) / 1000;
}

function speakerPid(fleet: Fleet, node: string): number {
  const pid = fleet.pidOf(`speaker-${node}`);
  assert.ok(pid !== undefined, `the speaker of ${node} doesn't run`);
  return pid;
}
