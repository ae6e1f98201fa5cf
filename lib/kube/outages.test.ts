/** Informers and work queues resume soon after any kind of outage. */
import { describe, expect, test } from "vitest";
import { FakeClock } from "../runtime/clock-fake.ts";
import { sleep } from "../runtime/clock.ts";
import { silentLogger as log } from "../runtime/log-fake.ts";
import { seededRandom } from "../runtime/random-fake.ts";
import { ApiFreshness } from "./api-freshness.ts";
import { KubeError, type KubeClient } from "./client.ts";
import { FakeKubeClient } from "./fake/client-fake.ts";
import { Informer } from "./informer.ts";
import { namespaces, nodes } from "./objects.ts";
import { WorkQueue } from "./work-queue.ts";

/** How requests fail: with this status code, or without an answer. */
type Fault = number | "hang" | undefined;

/** An API server behind connections that the client replaces when the server is back. */
class FaultyApi {
  readonly store = new FakeKubeClient();
  readonly clock = new FakeClock();
  requests = 0;
  #fault: Fault;
  #answersProbes = false;
  #hangs = 0;
  #connections = new AbortController();

  fail(fault: Fault, { answersProbes = false } = {}): void {
    if (this.#fault === "hang") {
      this.#connections.abort();
      this.#connections = new AbortController();
      this.store.endWatches(errorOf(0));
    }
    this.#fault = fault;
    this.#answersProbes = answersProbes;
    if (typeof fault === "number") this.store.endWatches(errorOf(fault));
    if (fault === "hang") this.#hangs += 1;
  }

  async #send<T>(request: () => Promise<T>, timeoutMs = 10_000): Promise<T> {
    this.requests += 1;
    if (this.#fault === undefined) return request();
    if (this.#fault !== "hang") throw errorOf(this.#fault);
    await sleep(this.clock, timeoutMs, this.#connections.signal);
    throw errorOf(0);
  }

  client(): KubeClient {
    const { store } = this;
    const send = this.#send.bind(this);
    const hangs = (): number => this.#hangs;
    return {
      get: (type, name) => send(() => store.get(type, name)),
      list: (type, options) => send(() => store.list(type, options), 60_000),
      create: (type, object) => send(() => store.create(type, object)),
      patch: (type, name, patch) => send(() => store.patch(type, name, patch)),
      delete: (type, name) => send(() => store.delete(type, name)),
      async *watch(type, options) {
        const events = await send(async () => store.watch(type, options));
        const before = hangs();
        for await (const event of events) if (hangs() === before) yield event;
      },
      probe: async (ms) => (this.#answersProbes ? undefined : send(async () => undefined, ms)),
      checkConnection: () => {},
    };
  }
}

function errorOf(code: number): KubeError {
  const retryAfterSeconds = code === 503 ? 5 : undefined;
  return new KubeError({ code, reason: "Unreachable", message: "down", retryAfterSeconds });
}

const OUTAGES: Readonly<Record<string, (api: FaultyApi, ms: number) => Promise<void>>> = {
  "connections are refused": (api, ms) => lasts(api, 0, ms),
  "packets are dropped, or a proxy hangs": (api, ms) => lasts(api, "hang", ms),
  "a proxy answers 503 with Retry-After": (api, ms) => lasts(api, 503, ms),
  "etcd is down, so only probes work": (api, ms) => lasts(api, 500, ms, true),
  async "a restart, after which the CRDs take a while"(api, ms) {
    await lasts(api, 0, ms);
    await lasts(api, 404, 7_000, true);
  },
};

function lasts(api: FaultyApi, fault: Fault, ms: number, answersProbes = false): Promise<void> {
  api.fail(fault, { answersProbes });
  return api.clock.advance(ms);
}

describe.each(Object.entries(OUTAGES))("%s", (_, outage) => {
  test.each([5_300, 35_000, 61_700])("work resumes within 2 s after %i ms", async (ms) => {
    const api = new FaultyApi();
    const { clock, store } = api;
    const client = api.client();
    const common = { client, clock, log, random: seededRandom(ms) };
    const tracked = new Informer({ ...common, type: nodes });
    const other = new Informer({ ...common, type: nodes });
    const late = new Informer({ ...common, type: nodes });
    const freshness = new ApiFreshness({ ...common, informers: [tracked] });
    const queue = new WorkQueue({ ...common, name: "writes" });
    queue.run(async (name) => {
      await client.create(namespaces, { metadata: { name } });
      return "done";
    });
    for (const each of [tracked, other, freshness]) each.start();
    await clock.advance(200_000);

    const passing = outage(api, ms);
    late.start();
    store.put(nodes, { metadata: { name: "new" } });
    for (let key = 0; key < 20; key++) queue.add(`key${key}`);
    await passing;
    api.fail(undefined);
    await clock.advance(2_000);

    expect(freshness.fresh).toBe(true);
    expect([tracked, other, late].map((each) => each.list().length)).toEqual([1, 1, 1]);
    expect(store.peekAll(namespaces)).toHaveLength(20);
  });
});

/** An API server, and a work queue with 100 keys for it. */
function withQueuedWrites(): FaultyApi {
  const api = new FaultyApi();
  const client = api.client();
  const queue = new WorkQueue({ name: "writes", clock: api.clock, log, random: seededRandom(1) });
  queue.run(async (name) => {
    await client.delete(namespaces, { name });
    return "done";
  });
  for (let key = 0; key < 100; key++) queue.add(`key${key}`);
  return api;
}

test("during an outage, a queue with many keys adds one request per second", async () => {
  const api = withQueuedWrites();
  await lasts(api, 0, 60_000);
  api.requests = 0;
  await api.clock.advance(30_000);
  // Each key has its own backoff of 15 to 30 s.
  expect(api.requests).toBeLessThanOrEqual(2 * 100 + 30);
});

test("an API server that throttles after an outage doesn't get the whole queue", async () => {
  const api = withQueuedWrites();
  await lasts(api, 0, 120_000);
  api.requests = 0;
  await lasts(api, 429, 2_000);
  expect(api.requests).toBeLessThan(30);
});

test("an informer backs off from lists that time out in the API server", async () => {
  const api = new FaultyApi();
  const { clock } = api;
  api.fail(504);
  new Informer({ client: api.client(), clock, log, random: seededRandom(1), type: nodes }).start();
  await clock.advance(600_000);
  api.requests = 0;
  await clock.advance(60_000);
  expect(api.requests).toBeLessThanOrEqual(12);
});
