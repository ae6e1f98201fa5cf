/** A worker thread that runs one case of the search for each `CaseJob` that it receives. */

import { parentPort } from "node:worker_threads";
import { electors } from "./electors.ts";
import { runCase } from "./search/cases.ts";
import type { CaseDone, CaseJob } from "./threads.ts";

parentPort?.on("message", ({ text, elector }: CaseJob) => {
  parentPort?.postMessage({ text, failure: runCase(text, electors[elector]) } satisfies CaseDone);
});
