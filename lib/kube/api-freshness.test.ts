import { describe, expect, test, vi } from "vitest";
import { FakeClock } from "../runtime/clock-fake.ts";
import { silentLogger } from "../runtime/log-fake.ts";
import { seededRandom } from "../runtime/random-fake.ts";
import { ApiFreshness } from "./api-freshness.ts";
import { KubeError } from "./client.ts";
import { FakeKubeClient } from "./fake/client-fake.ts";
import { Informer } from "./informer.ts";
import { nodes, services } from "./objects.ts";

interface Setup {
  readonly client: FakeKubeClient;
  readonly clock: FakeClock;
  readonly freshness: ApiFreshness;
  /**
   * Each change of the freshness, as its time in milliseconds and the new value, such as "500
   * true".
   */
  readonly changes: string[];
  readonly names: string[];
  stop(): Promise<void>;
}

function setUp(): Setup {
  const client = new FakeKubeClient();
  const clock = new FakeClock();
  const names: string[] = [];
  const changes: string[] = [];
  const shared = { client, clock, random: seededRandom(1), log: silentLogger };
  const informers = [
    new Informer({
      ...shared,
      type: services,
      onChange: ({ object }) => names.push(object.metadata.name),
    }),
    new Informer({
      ...shared,
      type: nodes,
      onChange: ({ object }) => names.push(object.metadata.name),
    }),
  ];
  const freshness = new ApiFreshness({
    ...shared,
    informers,
    onChange: (fresh) => changes.push(`${clock.now()} ${fresh}`),
  });
  for (const informer of informers) informer.start();
  freshness.start();
  const stop = async (): Promise<void> => {
    await Promise.all([freshness.stop(), ...informers.map((informer) => informer.stop())]);
  };
  return { client, clock, freshness, changes, names, stop };
}

describe("ApiFreshness", () => {
  test("fresh once every watch is open, and for as long as the server answers", async () => {
    const { clock, changes, stop } = setUp();
    await clock.advance(60_000);
    expect(changes).toEqual(["0 true"]);
    await stop();
    expect(changes).toEqual(["0 true"]);
  });

  test("not fresh while the server is unreachable at the start", async () => {
    const { client, clock, freshness, changes, stop } = setUp();
    client.outage(true);
    await clock.advance(60_000);
    expect(freshness.fresh).toBe(false);
    client.outage(false);
    await clock.advance(1_000);
    expect(freshness.fresh).toBe(true);
    expect(changes).toHaveLength(1);
    await stop();
  });

  test("the next probe detects hung watches, which reopen after the outage", async () => {
    const { client, clock, freshness, names, stop } = setUp();
    await clock.advance(10_000);
    client.hang(true);
    client.put(nodes, { metadata: { name: "missed" } });
    await clock.advance(2_600);
    expect(freshness.fresh).toBe(false);
    await clock.advance(60_000);
    expect(names).toEqual([]);
    client.hang(false);
    await clock.advance(600);
    expect(freshness.fresh).toBe(true);
    expect(names).toEqual(["missed"]);
    expect(client.calls.filter(({ verb }) => verb === "list")).toHaveLength(2);
    await stop();
    expect(client.openWatches).toBe(0);
  });

  test("after a long outage, not fresh until the new lists have arrived", async () => {
    const { client, clock, freshness, stop } = setUp();
    await clock.advance(1_000);
    const probe = vi.spyOn(client, "probe").mockRejectedValue(new Error("no answer"));
    await clock.advance(60_000);
    const listing = Promise.withResolvers<{ items: never[]; resourceVersion: string }>();
    vi.spyOn(client, "list").mockReturnValueOnce(listing.promise);
    client.endWatches(new KubeError({ code: 0, reason: "Silent", message: "replaced" }));
    probe.mockRestore();
    await clock.advance(5_000);
    expect(freshness.fresh).toBe(false);
    listing.resolve({ items: [], resourceVersion: "1" });
    await clock.advance(0);
    expect(freshness.fresh).toBe(true);
    await stop();
  });

  test("not fresh while any watch is rejected", async () => {
    const { client, clock, freshness, stop } = setUp();
    await clock.advance(1_000);
    client.failNext({
      verb: "watch",
      plural: "nodes",
      times: 2,
      error: new KubeError({ code: 500, reason: "InternalError", message: "no" }),
    });
    client.endWatches();
    await clock.advance(400);
    expect(freshness.fresh).toBe(false);
    await clock.advance(5_000);
    expect(freshness.fresh).toBe(true);
    await stop();
  });
});

test("warns once about each cause of an outage", async () => {
  const clock = new FakeClock();
  const reasons: string[] = [];
  let message = "connection refused";
  const freshness = new ApiFreshness({
    client: {
      probe: () => Promise.reject(new KubeError({ code: 0, reason: "Unreachable", message })),
    },
    informers: [],
    clock,
    random: seededRandom(1),
    log: { ...silentLogger, warn: (_, fields) => void reasons.push(String(fields?.["reason"])) },
  });
  freshness.start();
  await clock.advance(60_000);
  message = "certificate has expired";
  await clock.advance(60_000);
  await freshness.stop();
  expect(reasons).toEqual(["KubeError: connection refused", `KubeError: ${message}`]);
});
