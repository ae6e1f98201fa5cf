/** A worker thread that runs one scenario for each `ScenarioJob` that it receives. */

import { parentPort } from "node:worker_threads";
import { electors } from "./electors.ts";
import { scenarios } from "./scenarios/all.ts";
import type { ScenarioDone, ScenarioJob } from "./threads.ts";

parentPort?.on("message", (job: ScenarioJob) => {
  let error: string | undefined;
  try {
    scenarios.find(({ name }) => name === job.name)?.run(job.seed, electors[job.elector]);
  } catch (thrown) {
    error = thrown instanceof Error ? thrown.message : String(thrown);
  }
  parentPort?.postMessage({ job, error } satisfies ScenarioDone);
});
