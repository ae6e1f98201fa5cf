/** A worker thread that runs a random cluster for each `SeedJob` that it receives. */

import { parentPort } from "node:worker_threads";
import { electors } from "./electors.ts";
import { runSeed } from "./run.ts";
import type { SeedDone, SeedJob } from "./threads.ts";

parentPort?.on("message", ({ seed, nodes, elector }: SeedJob) => {
  const begin = performance.now();
  const factory = electors[elector];
  if (factory === undefined) throw new Error(`no elector ${elector}`);
  const result = runSeed({ seed, nodes, elector: factory, continuesAfterCut: true });
  parentPort?.postMessage({ result, tookMs: performance.now() - begin } satisfies SeedDone);
});
