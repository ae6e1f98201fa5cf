/** A thread that runs seeds one after another, on request. */

import { parentPort } from "node:worker_threads";
import { electors } from "./electors.ts";
import { runSeed } from "./run.ts";
import type { SeedDone, SeedJob } from "./threads.ts";

parentPort?.on("message", ({ seed, nodes, elector }: SeedJob) => {
  const begin = performance.now();
  const factory = electors[elector];
  if (factory === undefined) throw new Error(`no machine ${elector}`);
  const result = runSeed({ seed, nodes, elector: factory });
  parentPort?.postMessage({ result, tookMs: performance.now() - begin } satisfies SeedDone);
});
