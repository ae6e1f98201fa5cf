/**
 * CPU time and memory of the speakers while nothing happens, with Herald and then with MetalLB on
 * the same nodes. The other programs on the machine disturb both.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { ProcessTable } from "../../lab/cluster/processes.ts";
import { labFolder } from "../../lab/cluster/state.ts";
import type { Lab } from "../../lab/lab.ts";
import { cpuSecondsOf } from "../cpu-time.ts";
import { IMAGE_ENVIRONMENT, memoryOf } from "../process-memory.ts";
import { Samples, wantedRuns } from "../samples.ts";
import { switchToMetalLb } from "./metallb.ts";
import { onScene } from "./scene.ts";

/** Each run measures every speaker. */
const RUNS = 3;
/**
 * Until then, Node.js still compiles the speaker's code. After 30 s, this takes almost half of the
 * CPU time.
 */
const SETTLE_MS = 120_000;
const MEASURE_MS = 60_000;

const runs = wantedRuns(RUNS);
const herald = new Samples("speaker-idle", "Herald");
const metallb = new Samples("speaker-idle", "MetalLB");
if (herald.count < runs || metallb.count < runs) {
  await onScene({ name: "bench-idle", herald: { env: IMAGE_ENVIRONMENT } }, async (scene) => {
    await sleep(SETTLE_MS);
    while (herald.count < runs) herald.add(await measure(scene.lab, /^speaker-node\d+$/));
    await switchToMetalLb(scene);
    await sleep(SETTLE_MS);
    while (metallb.count < runs) metallb.add(await measure(scene.lab, /^metallb-/));
  });
}
for (const [samples, cpu, memory] of [
  [herald, "<= 7", "<= 91 MB"],
  [metallb, "to compare", "to compare"],
] as const) {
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

/** The mean of all speakers with such a name. */
async function measure(lab: Lab, name: RegExp): Promise<Record<string, number>> {
  const pids = new ProcessTable(labFolder(lab.name).path)
    .list()
    .filter((record) => name.test(record.name))
    .map(({ pid }) => pid);
  if (pids.length === 0) throw new Error(`no process is named ${name.source}`);
  const mean = (values: readonly number[]): number =>
    values.reduce((sum, value) => sum + value, 0) / values.length;
  const before = pids.map((pid) => cpuSecondsOf(pid));
  const begin = performance.now();
  await sleep(MEASURE_MS);
  const seconds = (performance.now() - begin) / 1000;
  return {
    cpu: mean(
      pids.map((pid, index) => ((cpuSecondsOf(pid) - (before[index] ?? 0)) / seconds) * 1000),
    ),
    memory: mean(pids.map((pid) => memoryOf(pid).rss)),
  };
}
