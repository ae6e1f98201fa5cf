/**
 * CPU time and memory of the speakers while nothing happens, and the API requests of all programs.
 * Herald and MetalLB run in two labs at the same time, so that other programs on the machine
 * disturb both alike.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ProcessTable } from "../../lab/cluster/processes.ts";
import { labFolder } from "../../lab/cluster/state.ts";
import type { Lab } from "../../lab/lab.ts";
import { cpuSecondsOf } from "../cpu-time.ts";
import { IMAGE_ENVIRONMENT, memoryOf } from "../process-memory.ts";
import { Samples, wantedRuns } from "../samples.ts";
import { AuditLog, summarize } from "../scaling/audit-log.ts";
import { switchController, switchToMetalLb } from "./metallb.ts";
import { type FailoverFixture, onScene } from "./scene.ts";

/** Each run measures every speaker. */
const RUNS = 3;
/**
 * Watches last 5 to 10 minutes. Between minutes 4 and 14, as many are renewed as in any ten minutes
 * of a long day. By then, Node.js has also compiled the speaker's code.
 */
const SETTLE_MS = 240_000;
const MEASURE_MS = 200_000;
const DAY_MS = 86_400_000;

interface Product {
  readonly samples: Samples;
  /** The names of the speakers' processes. */
  readonly speakers: RegExp;
  /** The user agents of all programs. */
  readonly agents: RegExp;
  readonly audit: AuditLog;
}

const runs = wantedRuns(RUNS);
const herald = productOf("Herald", /^speaker-node\d+$/, /^herald-/);
const metallb = productOf("MetalLB", /^metallb-/, /^(speaker|controller)$/);
if (herald.samples.count < runs) {
  await inLab("bench-idle-metallb", metallb, async (other) => {
    await switchController(other);
    await switchToMetalLb(other);
    await inLab("bench-idle", herald, async (scene) => {
      await sleep(SETTLE_MS);
      while (herald.samples.count < runs) {
        await Promise.all([measure(scene.lab, herald), measure(other.lab, metallb)]);
      }
    });
  });
}
for (const [{ samples }, cpu, memory, requests, writes] of [
  [herald, "<= 1.5 x MetalLB", "<= 91 MB", "<= 25000", "<= 9000"],
  [metallb, "to compare", "to compare", "to compare", "to compare"],
] as const) {
  const product = samples === herald.samples ? "Herald" : "MetalLB";
  for (const [name, goal] of Object.entries({ requests, writes })) {
    const value = Math.round(mean(samples.of(name)));
    samples.print(
      { case: `${product}: API ${name} per day`, metric: "mean", value, unit: "" },
      goal,
    );
  }
  samples.printQuantiles("cpu", {
    what: "CPU time of a speaker, in thousandths of a core",
    unit: "",
    goals: { p50: cpu },
  });
  samples.printQuantiles("memory", {
    what: "memory of a speaker",
    unit: "MB",
    goals: { p50: memory },
  });
}

function productOf(name: string, speakers: RegExp, agents: RegExp): Product {
  const folder = mkdtempSync(join(tmpdir(), "herald-audit-"));
  process.on("exit", () => rmSync(folder, { recursive: true }));
  const samples = new Samples("speaker-idle", name);
  return { samples, speakers, agents, audit: new AuditLog(folder, []) };
}

/** Starts a lab with three nodes and Herald, whose API server writes the product's audit log. */
function inLab(
  name: string,
  { audit }: Product,
  play: (scene: FailoverFixture) => Promise<void>,
): Promise<void> {
  const options = {
    name,
    lab: { nodes: 3, apiServerArgs: audit.apiServerArgs },
    herald: { env: IMAGE_ENVIRONMENT, controllerArgs: ["--webhook-mode=enabled"] },
  };
  return onScene(options, play);
}

/** Adds one run to the samples. CPU time and memory are the mean of all speakers. */
async function measure(lab: Lab, { samples, speakers, agents, audit }: Product): Promise<void> {
  const pids = new ProcessTable(labFolder(lab.name).path)
    .list()
    .filter((record) => speakers.test(record.name))
    .map(({ pid }) => pid);
  if (pids.length === 0) throw new Error(`no process is named ${speakers.source}`);
  const before = pids.map((pid) => cpuSecondsOf(pid));
  const begin = performance.now();
  const since = Date.now();
  await sleep(MEASURE_MS);
  const seconds = (performance.now() - begin) / 1000;
  const cpu = mean(
    pids.map((pid, index) => ((cpuSecondsOf(pid) - (before[index] ?? 0)) / seconds) * 1000),
  );
  const requests = (await audit.since(since)).filter(
    ({ agent, at }) => agents.test(agent) && at < since + MEASURE_MS,
  );
  const writes = requests.filter(({ verb }) => !["get", "list", "watch"].includes(verb));
  console.log(summarize(requests));
  samples.add({
    cpu,
    memory: mean(pids.map((pid) => memoryOf(pid).rss)),
    requests: (requests.length * DAY_MS) / MEASURE_MS,
    writes: (writes.length * DAY_MS) / MEASURE_MS,
  });
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
