/** Runs seeds, scenarios, and cases on several threads. Runs share no state, so any order works. */

import { Worker } from "node:worker_threads";
import type { Failure, RunResult } from "./run.ts";

/** Asks a worker thread to run one random cluster. `elector` names the election to test. */
export interface SeedJob {
  readonly seed: number;
  readonly nodes: number | undefined;
  readonly elector: string;
}

/** A worker thread's answer to a `SeedJob`. `tookMs` is real time. */
export interface SeedDone {
  readonly result: RunResult;
  readonly tookMs: number;
}

/** Asks a worker thread to run the named scenario with one seed. */
export interface ScenarioJob {
  readonly name: string;
  readonly seed: number;
  readonly elector: string;
}

/** A worker thread's answer to a `ScenarioJob`. */
export interface ScenarioDone {
  readonly job: ScenarioJob;
  /** The message of the scenario's failure. Undefined if it passed. */
  readonly error: string | undefined;
}

/** Asks a worker thread to run one case of the search. */
export interface CaseJob {
  readonly text: string;
  readonly elector: string;
}

/** A worker thread's answer to a `CaseJob`. */
export interface CaseDone {
  readonly text: string;
  readonly failure: Failure | undefined;
}

/**
 * Distributes the jobs over worker threads, and calls `done` with each answer.
 *
 * @param program a file in this directory that answers each job with one message
 * @throws the error that ends a thread
 */
export async function runOnThreads<Job, Done>(
  program: string,
  jobs: readonly Job[],
  threads: number,
  done: (answer: Done) => void,
): Promise<void> {
  const queue = [...jobs];
  await Promise.all(
    Array.from({ length: Math.max(1, Math.min(threads, jobs.length)) }, () =>
      runThread(program, queue, done),
    ),
  );
}

function runThread<Job, Done>(
  program: string,
  queue: Job[],
  done: (answer: Done) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const worker = new Worker(new URL(program, import.meta.url));
    const next = (): void => {
      const job = queue.shift();
      if (job !== undefined) {
        worker.postMessage(job);
        return;
      }
      resolve();
      void worker.terminate();
    };
    worker.on("message", (answer: Done) => {
      done(answer);
      next();
    });
    worker.on("error", reject);
    next();
  });
}
