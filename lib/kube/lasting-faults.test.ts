/** What a fault that never ends costs a work queue, and what the log says about it. */
import { expect, onTestFinished, test } from "vitest";
import { FakeClock } from "../runtime/clock-fake.ts";
import { createLogger } from "../runtime/log.ts";
import { seededRandom } from "../runtime/random-fake.ts";
import { createSharedMetrics } from "../server/metrics.ts";
import { CorrectionBackoff, RetryBackoff } from "./backoff.ts";
import { KubeError } from "./client.ts";
import { WorkQueue } from "./work-queue.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const REFUSED = new KubeError({ code: 403, reason: "Forbidden", message: "broken house rule" });
const NO_WEBHOOK = new KubeError({ code: 500, reason: "InternalError", message: "no webhook" });
const CONFLICT = new KubeError({ code: 409, reason: "Conflict", message: "modified" });
const UNREACHABLE = new KubeError({ code: 0, reason: "Unreachable", message: "refused" });

/** A queue whose keys fail for as long as they are in `errors`. */
class Failing {
  readonly clock = new FakeClock();
  readonly errors = new Map<string, Error>();
  readonly lines: { readonly level: string; readonly event: string }[] = [];
  readonly done: string[] = [];
  readonly #queue: WorkQueue;
  attempts = 0;

  constructor(error: Error, keys = 1) {
    const log = createLogger("info", { write: (line) => this.lines.push(JSON.parse(line)) });
    this.#queue = new WorkQueue({
      name: "things",
      clock: this.clock,
      random: seededRandom(1),
      log,
    });
    this.#queue.run(async (key) => {
      this.attempts += 1;
      const failure = this.errors.get(key);
      if (failure !== undefined) throw failure;
      this.done.push(key);
      return "done";
    });
    onTestFinished(() => this.#queue.stop());
    for (let index = 0; index < keys; index++) this.add(`key${index}`, error);
  }

  add(key: string, error: Error): void {
    this.errors.set(key, error);
    this.#queue.add(key);
  }

  /** From now on, all keys fail with this error. */
  async failWith(error: Error, ms: number): Promise<void> {
    for (const key of this.errors.keys()) this.errors.set(key, error);
    await this.clock.advance(ms);
  }

  async attemptsIn(ms: number): Promise<number> {
    const before = this.attempts;
    await this.clock.advance(ms);
    return this.attempts - before;
  }
}

test.each([REFUSED, NO_WEBHOOK, new TypeError("bug")])(
  "100 keys that fail for a day cost no more than one: $message",
  async (error) => {
    const queue = new Failing(error, 100);
    await queue.clock.advance(5 * MINUTE_MS);
    expect(await queue.attemptsIn(5 * MINUTE_MS)).toBeLessThanOrEqual(8);
    expect(await queue.attemptsIn(DAY_MS)).toBeLessThan(350);
    expect(await queue.attemptsIn(DAY_MS)).toBeLessThan(100);
  },
);

test.each([
  { error: REFUSED, lastsMs: 30_000, withinMs: 10_000 },
  { error: REFUSED, lastsMs: 30 * MINUTE_MS, withinMs: 45_000 },
  { error: UNREACHABLE, lastsMs: 30 * MINUTE_MS, withinMs: 1_000 },
])("all keys succeed $withinMs ms after $lastsMs ms of: $error.message", async (fault) => {
  const queue = new Failing(fault.error, 100);
  await queue.clock.advance(fault.lastsMs);
  queue.errors.clear();
  await queue.clock.advance(fault.withinMs);
  expect(queue.done).toHaveLength(100);
});

test.each([
  { minutes: 0.3, keys: 1, atStart: REFUSED },
  { minutes: 3, keys: 100, atStart: REFUSED },
  { minutes: 60, keys: 1, atStart: REFUSED },
  { minutes: 60, keys: 1, atStart: NO_WEBHOOK },
])(
  "writes resume after $minutes minutes without a server, and a brief $atStart.code",
  async (row) => {
    const queue = new Failing(UNREACHABLE, row.keys);
    await queue.clock.advance(row.minutes * MINUTE_MS);
    await queue.failWith(row.atStart, 3_000);
    queue.errors.clear();
    await queue.clock.advance(2_000);
    expect([queue.done.length, queue.lines]).toEqual([row.keys, []]);
  },
);

test("errors that alternate still back off", async () => {
  const queue = new Failing(REFUSED);
  for (let iteration = 0; iteration < 1_000; iteration++) {
    await queue.failWith(iteration % 2 === 0 ? CONFLICT : REFUSED, 1_700);
  }
  expect(queue.attempts).toBeLessThan(100);
});

test("a loop's pause grows with one fault, and is short again for the next", async () => {
  const clock = new FakeClock();
  const retries = new RetryBackoff(clock, 1_000);
  const seconds = [];
  for (const error of [REFUSED, REFUSED, NO_WEBHOOK, UNREACHABLE, UNREACHABLE, REFUSED]) {
    seconds.push(retries.failed(error) / 1_000);
    await clock.advance(DAY_MS);
  }
  expect(seconds).toEqual([1, 900, 1, 1, 1, 1]);
  retries.succeeded();
  expect(retries.failed(REFUSED)).toBe(1_000);
});

test("keys that always fail don't block one whose fault ends", async () => {
  const queue = new Failing(REFUSED, 20);
  await queue.clock.advance(DAY_MS);
  queue.add("new", REFUSED);
  await queue.clock.advance(MINUTE_MS);
  queue.errors.delete("new");
  await queue.clock.advance(10 * MINUTE_MS);
  expect(queue.done).toEqual(["new"]);
});

test("a refusal gets one warning, hourly reminders, a metric, and a line at its end", async () => {
  const { registry } = createSharedMetrics();
  const queue = new Failing(REFUSED, 100);
  await queue.clock.advance(4_000);
  expect(queue.lines).toEqual([]);
  await queue.clock.advance(10 * MINUTE_MS);
  expect(queue.lines).toMatchObject([
    { level: "warn", event: "updatesFailing", queue: "things", reason: "broken house rule" },
  ]);
  expect(await registry.metrics()).toContain('herald_failing_updates{queue="things"} 100');

  await queue.clock.advance(140 * MINUTE_MS);
  queue.errors.clear();
  await queue.clock.advance(15 * MINUTE_MS);
  const events = queue.lines.map(({ event }) => event);
  expect(events).toEqual([...Array(3).fill("updatesFailing"), "updatesRecovered"]);
  expect(await registry.metrics()).not.toContain('queue="things"');
});

test("a second cause gets its own warning", async () => {
  const queue = new Failing(REFUSED);
  await queue.clock.advance(MINUTE_MS);
  queue.add("other", NO_WEBHOOK);
  await queue.clock.advance(MINUTE_MS);
  expect(queue.lines).toMatchObject([{ reason: REFUSED.message }, { reason: NO_WEBHOOK.message }]);
});

test.each([CONFLICT, UNREACHABLE])(
  "logs nothing about half a minute of: $message",
  async (error) => {
    const queue = new Failing(error);
    await queue.clock.advance(30_000);
    queue.errors.clear();
    await queue.clock.advance(MINUTE_MS);
    expect([queue.done, queue.lines]).toEqual([["key0"], []]);
  },
);

test("any other exception is logged at once, and once, as an error with its stack", async () => {
  const queue = new Failing(new TypeError("bug"), 100);
  const lines = [{ level: "error", stack: expect.stringContaining("lasting-faults.test.ts") }];
  await queue.clock.advance(0);
  expect(queue.lines).toMatchObject(lines);
  await queue.clock.advance(10 * MINUTE_MS);
  expect(queue.lines).toMatchObject(lines);
});

test("corrections get rare while they are undone, and quick again after one stands", async () => {
  const clock = new FakeClock();
  const corrections = new CorrectionBackoff(clock, 1_000);
  let count = 0;
  for (; clock.now() < DAY_MS; count++) {
    await clock.advance(corrections.waitMs("key"));
    corrections.made("key");
  }
  expect(count).toBeLessThan(350);
  await clock.advance(MINUTE_MS);
  expect(corrections.waitMs("key")).toBe(1_000);
});
