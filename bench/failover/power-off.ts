/**
 * The leader's node loses power repeatedly: what is the longest gap for a client? Uses the default
 * profile, and fewer runs with the fast one and with MetalLB.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Prober } from "../../test/lab/prober.ts";
import { Samples, wantedRuns } from "../samples.ts";
import { switchToMetalLb } from "./metallb.ts";
import { type Scene, onScene } from "./scene.ts";

const RUNS = 100;
const RUNS_FAST = 20;
const RUNS_METALLB = 25;
/** A random delay, so that the power failures don't follow the rhythm of the probes. */
const PHASE_MS = 400;
const GOALS = {
  default: { p50: "< 1400 ms", p95: "< 1700 ms", max: "< 2000 ms" },
  fast: { p50: "< 350 ms", p95: "< 500 ms", max: "< 1000 ms" },
};

for (const [profile, runs] of [
  ["default", wantedRuns(RUNS)],
  ["fast", Math.ceil(wantedRuns(RUNS) * (RUNS_FAST / RUNS))],
] as const) {
  const samples = new Samples("failover-power-off", `profile ${profile}`);
  if (samples.count < runs) {
    await onScene(
      { name: "bench-power", herald: { speakerArgs: [`--profile=${profile}`] } },
      async (scene) => {
        while (samples.count < runs) samples.add(await cut(scene));
      },
    );
  }
  for (const protocol of ["udp", "tcp"] as const) {
    samples.printQuantiles(protocol, {
      what: `longest gap, ${protocol.toUpperCase()}`,
      unit: "ms",
      goals: GOALS[profile],
    });
  }
}

const metallb = new Samples("failover-power-off", "MetalLB");
const metallbRuns = Math.ceil(wantedRuns(RUNS) * (RUNS_METALLB / RUNS));
if (metallb.count < metallbRuns) {
  await onScene({ name: "bench-power" }, async (scene) => {
    const other = await switchToMetalLb(scene);
    while (metallb.count < metallbRuns) metallb.add(await cut(other));
  });
}
for (const protocol of ["udp", "tcp"] as const) {
  metallb.printQuantiles(protocol, {
    what: `longest gap, ${protocol.toUpperCase()}`,
    unit: "ms",
    goals: { p50: "to compare", max: "to compare" },
  });
}

async function cut(scene: Scene): Promise<{ udp: number; tcp: number }> {
  const { lab } = scene;
  const leader = await scene.leader();
  const prober = await Prober.start(scene);
  await sleep(Math.random() * PHASE_MS);
  const off = Date.now();
  await lab.powerOff(leader);
  await prober.untilSteady(off);
  const attempts = await prober.stop();
  await lab.restore(leader);
  await scene.whole();
  return { udp: attempts.longestGapMs("udp", off), tcp: attempts.longestGapMs("tcp", off) };
}
