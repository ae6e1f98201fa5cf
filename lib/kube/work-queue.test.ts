import { describe, expect, test } from "vitest";
import { FakeClock } from "../runtime/clock-fake.ts";
import { sleep } from "../runtime/clock.ts";
import { silentLogger } from "../runtime/log-fake.ts";
import { seededRandom } from "../runtime/random-fake.ts";
import { KubeError } from "./client.ts";
import { WorkQueue, type WorkResult, type WorkQueueOptions } from "./work-queue.ts";

function setUp(options: Partial<WorkQueueOptions> = {}): { clock: FakeClock; queue: WorkQueue } {
  const clock = new FakeClock();
  return {
    clock,
    queue: new WorkQueue({
      name: "test",
      clock,
      random: seededRandom(7),
      log: silentLogger,
      ...options,
    }),
  };
}

/** A worker whose pieces of work end when the test says so. */
function manualWorker(): {
  worker: (key: string) => Promise<WorkResult>;
  started: string[];
  finish: (result: WorkResult) => void;
} {
  const started: string[] = [];
  const open: ((result: WorkResult) => void)[] = [];
  return {
    started,
    worker: (key) =>
      new Promise((resolve) => {
        started.push(key);
        open.push(resolve);
      }),
    finish: (result) => open.shift()?.(result),
  };
}

describe("WorkQueue", () => {
  test("a worker that adds its own key at once is still the only one that has it", async () => {
    const { clock, queue } = setUp();
    const { worker, started, finish } = manualWorker();
    queue.add("a");
    const addsItself = (key: string): Promise<WorkResult> => {
      if (started.length === 0) queue.add(key);
      return worker(key);
    };
    queue.run(addsItself, { concurrency: 2 });
    await clock.advance(0);
    expect(started).toEqual(["a"]);
    finish("done");
    await clock.advance(0);
    expect(started).toEqual(["a", "a"]);
  });

  test("rechecks come last, one at a time, and don't shorten a wait", async () => {
    const { clock, queue } = setUp();
    const { worker, started, finish } = manualWorker();
    queue.addAfter("waits", 1_000);
    for (const key of ["fails", "urgent"]) queue.add(key);
    for (const key of ["waits", "fails", "a", "b"]) queue.recheck(key);
    expect(queue.depth).toBe(2);
    queue.run(worker, { concurrency: 9 });
    await clock.advance(0);
    expect(started).toEqual(["fails", "urgent", "a"]);
    for (const result of ["retry", "done", "done"] as const) finish(result);
    await clock.advance(0);
    expect(started.slice(3)).toEqual(["b"]);
  });

  test("a key added twice is worked on once, in the order of arrival", async () => {
    const { clock, queue } = setUp();
    const seen: string[] = [];
    for (const key of ["a", "b", "a"]) queue.add(key);
    queue.run(async (key) => {
      seen.push(key);
      return "done";
    });
    await clock.advance(0);
    expect(seen).toEqual(["a", "b"]);
  });

  test("a key has one worker at a time, and runs again if added meanwhile", async () => {
    const { clock, queue } = setUp();
    const { worker, started, finish } = manualWorker();
    queue.run(worker, { concurrency: 4 });
    queue.add("a");
    await clock.advance(0);
    queue.add("a");
    queue.add("a");
    await clock.advance(0);
    expect(started).toEqual(["a"]);
    finish("done");
    await clock.advance(0);
    expect(started).toEqual(["a", "a"]);
    finish("done");
    await clock.advance(0);
    expect(started).toHaveLength(2);
  });

  test("concurrency is bounded", async () => {
    const { clock, queue } = setUp();
    const { worker, started, finish } = manualWorker();
    queue.run(worker, { concurrency: 2 });
    for (const key of ["a", "b", "c"]) queue.add(key);
    await clock.advance(0);
    expect(started).toEqual(["a", "b"]);
    finish("done");
    await clock.advance(0);
    expect(started).toEqual(["a", "b", "c"]);
    expect(queue.depth).toBe(0);
  });

  test("retries back off exponentially, and start again at 5 ms after a success", async () => {
    const { clock, queue } = setUp();
    const times: number[] = [];
    queue.run(async () => {
      times.push(clock.now());
      return times.length === 12 ? "done" : "retry";
    });
    queue.add("a");
    await clock.advance(400_000);
    expect(times).toHaveLength(12);
    const waits = times.slice(1).map((time, index) => time - (times[index] ?? 0));
    for (const [index, wait] of waits.entries()) {
      const full = Math.min(5 * 2 ** index, 2_000);
      expect(wait).toBeGreaterThanOrEqual(full / 2);
      expect(wait).toBeLessThanOrEqual(full);
    }
    queue.add("a");
    await clock.advance(10);
    expect(times.length).toBeGreaterThan(13);
  });

  test("a worker that throws is retried, and its error reported", async () => {
    const errors: unknown[] = [];
    const { clock, queue } = setUp({
      onResult: (_key, result, error) => errors.push([result, error]),
    });
    const problem = new Error("boom");
    let runs = 0;
    queue.run(async () => {
      runs += 1;
      if (runs === 1) throw problem;
      return "done";
    });
    queue.add("a");
    await clock.advance(5);
    expect(errors).toEqual([
      ["retry", problem],
      ["done", undefined],
    ]);
  });

  test("respects Retry-After", async () => {
    const { clock, queue } = setUp();
    let runs = 0;
    queue.run(async () => {
      runs += 1;
      throw new KubeError({
        code: 429,
        reason: "TooManyRequests",
        message: "busy",
        retryAfterSeconds: 3,
      });
    });
    queue.add("a");
    await clock.advance(2_999);
    expect(runs).toBe(1);
    await clock.advance(1);
    expect(runs).toBe(2);
  });

  test("addAfter: the earliest time counts, and add overrides it", async () => {
    const { clock, queue } = setUp();
    const times: number[] = [];
    queue.run(async () => {
      times.push(clock.now());
      return "done";
    });
    queue.addAfter("a", 500);
    queue.addAfter("a", 100);
    queue.addAfter("a", 900);
    await clock.advance(1_000);
    queue.addAfter("a", 500);
    queue.add("a");
    await clock.advance(1_000);
    expect(times).toEqual([100, 1_000]);
    expect(clock.timers).toBe(0);
  });

  test("retryAfter works on the key again after that time", async () => {
    const { clock, queue } = setUp();
    const results: WorkResult[] = [{ kind: "retryAfter", ms: 50 }];
    const times: number[] = [];
    queue.run(async () => {
      times.push(clock.now());
      return results.shift() ?? "done";
    });
    queue.add("a");
    await clock.advance(60_000);
    expect(times).toEqual([0, 50]);
  });

  test("stop waits for running work, and starts no more", async () => {
    const { clock, queue } = setUp();
    const { worker, started, finish } = manualWorker();
    queue.run(worker);
    queue.add("a");
    queue.add("b");
    queue.addAfter("c", 10);
    await clock.advance(0);
    let stopped = false;
    const stopping = queue.stop().then(() => (stopped = true));
    await clock.advance(100);
    expect(stopped).toBe(false);
    finish("retry");
    await stopping;
    queue.add("d");
    await clock.advance(100_000);
    expect(started).toEqual(["a"]);
  });
});

test("urgent keys go first, in their order, also if they were queued before", async () => {
  const urgent = new Set<string>();
  const { clock, queue } = setUp({ isUrgent: (key) => urgent.has(key) });
  for (const key of ["a", "b", "c"]) queue.add(key);
  for (const key of ["d", "b"]) {
    urgent.add(key);
    queue.add(key);
  }
  const done: string[] = [];
  queue.run(async (key) => {
    done.push(key);
    return "done";
  });
  await clock.advance(1);
  expect(done).toEqual(["d", "b", "a", "c"]);
});

test("only urgent keys that have waited get more workers", async () => {
  const { clock, queue } = setUp({
    isUrgent: (key) => key.startsWith("urgent"),
    overdue: { afterMs: 150, concurrency: 3 },
  });
  const starts: [key: string, afterMs: number][] = [];
  const begin = clock.now();
  const urgent = [1, 2, 3, 4, 5, 6].map((number) => `urgent${number}`);
  for (const key of ["a", "b", ...urgent]) queue.add(key);
  queue.run(async (key) => {
    starts.push([key, clock.now() - begin]);
    await sleep(clock, 100);
    return "done";
  });
  await clock.advance(120);
  // Adding a key again doesn't restart its wait.
  queue.add("urgent3");
  await clock.advance(1_000);
  expect(Object.fromEntries(starts)).toEqual({
    urgent1: 0,
    urgent2: 100,
    urgent3: 200,
    urgent4: 200,
    urgent5: 200,
    urgent6: 300,
    a: 400,
    b: 500,
  });
});
