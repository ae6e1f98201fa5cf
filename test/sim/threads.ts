/**
 * Runs seeds and scenarios on several threads. Each run is a separate world, so the order doesn't
 * matter.
 */

import { Worker } from "node:worker_threads";
import type { RunResult } from "./run.ts";

/** For seed-thread.ts. `machine` is the name of the machine under test. */
export interface SeedJob {
  readonly seed: number;
  readonly nodes: number | undefined;
  readonly elector: string;
}

export interface SeedDone {
  readonly result: RunResult;
  readonly tookMs: number;
}

/** For scenario-thread.ts. */
export interface ScenarioJob {
  readonly name: string;
  readonly seed: number;
  readonly elector: string;
}

export interface ScenarioDone {
  readonly job: ScenarioJob;
  /** Undefined if it passed. */
  readonly error: string | undefined;
}

/**
 * Starts threads with this program in this directory, which answers each job with one message.
 *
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
