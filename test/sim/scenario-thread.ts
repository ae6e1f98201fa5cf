/** A thread that runs scenarios. */

import { parentPort } from "node:worker_threads";
import { machines } from "./machines.ts";
import { scenarios } from "./scenarios/all.ts";
import type { ScenarioDone, ScenarioJob } from "./threads.ts";

parentPort?.on("message", (job: ScenarioJob) => {
  let error: string | undefined;
  try {
    scenarios.find(({ name }) => name === job.name)?.run(job.seed, machines[job.machine]);
  } catch (thrown) {
    error = thrown instanceof Error ? thrown.message : String(thrown);
  }
  parentPort?.postMessage({ job, error } satisfies ScenarioDone);
});
