import { describe, expect, test } from "vitest";
import { FakeClock } from "../runtime/clock-fake.ts";
import { silentLogger } from "../runtime/log-fake.ts";
import { seededRandom } from "../runtime/random-fake.ts";
import { KubeError } from "./client.ts";
import { FakeKubeClient } from "./fake/client-fake.ts";
import { Informer, type Change, type InformerOptions } from "./informer.ts";
import { nodes, services, type Service } from "./objects.ts";

function service(name: string, labels?: Record<string, string>): Service {
  return {
    metadata: { name, namespace: "default", ...(labels === undefined ? {} : { labels }) },
    spec: { type: "LoadBalancer" },
  };
}

function setUp(options: Partial<InformerOptions<Service>> = {}): {
  client: FakeKubeClient;
  clock: FakeClock;
  informer: Informer<Service>;
  reported: string[];
} {
  const client = new FakeKubeClient();
  const clock = new FakeClock();
  const reported: string[] = [];
  const onChange = (change: Change<Service>): void => {
    reported.push(`${change.kind} ${change.object.metadata.name}`);
  };
  const informer = new Informer({
    client,
    type: services,
    clock,
    random: seededRandom(1),
    log: silentLogger,
    onChange,
    ...options,
  });
  return { client, clock, informer, reported };
}

function pushChange(values: boolean[], value: boolean): void {
  if (values.at(-1) !== value) values.push(value);
}

describe("Informer", () => {
  test("lists, then watches for changes", async () => {
    const { client, clock, informer, reported } = setUp();
    client.put(services, service("a"));
    informer.start();
    await informer.whenSynced();
    expect(informer.isSynced).toBe(true);
    await clock.advance(0);
    client.put(services, service("b"));
    client.put(services, { ...service("a"), spec: { type: "ClusterIP" } });
    client.remove(services, { namespace: "default", name: "b" });
    await clock.advance(0);
    expect(reported).toEqual(["added a", "added b", "updated a", "deleted b"]);
    expect(informer.get("default/a")?.spec.type).toBe("ClusterIP");
    expect(informer.list()).toHaveLength(1);
    await informer.stop();
    expect(client.openWatches).toBe(0);
  });

  test("retries an API server that is down at the start", async () => {
    const { client, clock, informer } = setUp();
    client.outage(true);
    informer.start();
    await clock.advance(300_000);
    expect(informer.isSynced).toBe(false);
    const tries = client.calls.length;
    // Once the backoff has reached its limit, the attempts are 0.5 to 1 s apart.
    expect(tries).toBeGreaterThan(300);
    expect(tries).toBeLessThan(600);
    client.outage(false);
    await clock.advance(1_000);
    expect(informer.isSynced).toBe(true);
    await informer.stop();
  });

  test("the cache survives an outage, and is listed again, in case of a restore", async () => {
    const { client, clock, informer, reported } = setUp();
    client.put(services, service("a"));
    informer.start();
    await clock.advance(1_000);
    client.outage(true);
    await clock.advance(60_000);
    expect(informer.get("default/a")).toBeDefined();
    client.outage(false);
    client.put(services, service("b"));
    await clock.advance(10_000);
    expect(reported).toEqual(["added a", "added b"]);
    expect(client.calls.slice(-2).map(({ verb }) => verb)).toEqual(["list", "watch"]);
    await informer.stop();
  });

  test.each([
    ["resumes if a proxy closes it", 0, "Unreachable", ["watch"]],
    ["resumes on a new connection", 0, "Replaced", ["watch"]],
    ["resumes if the API server is busy", 429, "TooManyRequests", ["watch"]],
    ["is followed by a list if it falls silent", 0, "Silent", ["list", "watch"]],
  ])("a working watch %s", async (_, code, reason, calls) => {
    const { client, clock, informer } = setUp();
    informer.start();
    await clock.advance(50_000);
    client.endWatches(new KubeError({ code, reason, message: "ended" }));
    await clock.advance(1_000);
    expect(client.calls.slice(2).map(({ verb }) => verb)).toEqual(calls);
    await informer.stop();
  });

  test("a version that is too old leads to a new list, which reports deletions too", async () => {
    const { client, clock, informer, reported } = setUp();
    client.put(services, service("a"));
    client.put(services, service("b"));
    informer.start();
    await clock.advance(0);
    client.outage(true);
    client.remove(services, { namespace: "default", name: "a" });
    client.put(services, { ...service("b"), spec: { type: "ClusterIP" } });
    client.put(services, service("c"));
    client.compact();
    client.outage(false);
    await clock.advance(20_000);
    expect(reported.slice(2)).toEqual(["updated b", "added c", "deleted a"]);
    await informer.stop();
  });

  test("an object re-created during an outage is reported as deleted and added", async () => {
    const { client, clock, informer, reported } = setUp();
    client.put(services, service("a"));
    informer.start();
    await clock.advance(0);
    client.outage(true);
    client.remove(services, { namespace: "default", name: "a" });
    client.put(services, service("a"));
    client.compact();
    client.outage(false);
    await clock.advance(20_000);
    expect(reported).toEqual(["added a", "deleted a", "added a"]);
    await informer.stop();
  });

  test("an idle kind without bookmarks causes no warnings", async () => {
    const warnings: string[] = [];
    const { client, clock, informer } = setUp({
      log: { ...silentLogger, warn: (event) => warnings.push(event) },
    });
    informer.start();
    for (let index = 0; index < 9; index++) {
      client.put(nodes, { metadata: { name: `n${index}` } });
      if (index % 3 === 2) client.compact();
      await clock.advance(150_000);
      client.endWatches(
        new KubeError({ code: 0, reason: "Silent", message: "a watch was silent for 150 s" }),
      );
    }
    expect(client.calls.filter(({ verb }) => verb === "list").length).toBeGreaterThan(2);
    expect(warnings).toEqual([]);
    await informer.stop();
  });

  test("a watch that ends resumes from its last bookmark", async () => {
    const { client, clock, informer, reported } = setUp();
    informer.start();
    await clock.advance(5_000);
    client.put(nodes, { metadata: { name: "n" } });
    client.bookmark();
    client.compact();
    await clock.advance(0);
    client.endWatches();
    await clock.advance(1_000);
    expect(client.openWatches).toBe(1);
    expect(client.calls.filter(({ verb }) => verb === "list")).toHaveLength(1);
    expect(reported).toEqual([]);
    await informer.stop();
  });

  test.each<[string, KubeError | undefined]>([
    [
      "ends with an error of the API server",
      new KubeError({ code: 500, reason: "InternalError", message: "can't decode" }),
    ],
    ["ends at once without an event", undefined],
    [
      "is closed at once without an event",
      new KubeError({ code: 0, reason: "Unreachable", message: "reset" }),
    ],
  ])("a watch that %s leads to a new list", async (_, error) => {
    const { client, clock, informer } = setUp();
    informer.start();
    await clock.advance(0);
    client.endWatches(error);
    await clock.advance(1_000);
    expect(client.calls.map(({ verb }) => verb)).toEqual(["list", "watch", "list", "watch"]);
    await informer.stop();
  });

  test("a watch that is always rejected backs off, and so do its lists", async () => {
    const { client, clock, informer } = setUp();
    client.failNext({
      verb: "watch",
      times: 1_000,
      error: new KubeError({ code: 403, reason: "Forbidden", message: "no right to watch" }),
    });
    informer.start();
    await clock.advance(120_000);
    expect(informer.isSynced).toBe(true);
    client.calls.length = 0;
    await clock.advance(60_000);
    const lists = client.calls.filter(({ verb }) => verb === "list").length;
    expect(lists).toBeGreaterThan(5);
    expect(lists).toBeLessThan(13);
    await informer.stop();
  });

  test("a handler that throws stops nothing", async () => {
    const { client, clock, informer } = setUp({
      onChange: () => {
        throw new Error("no");
      },
    });
    client.put(services, service("a"));
    informer.start();
    await clock.advance(0);
    client.put(services, service("b"));
    await clock.advance(0);
    expect(informer.list()).toHaveLength(2);
    await informer.stop();
  });

  test("a selector's object that stops matching is deleted", async () => {
    const { client, clock, informer, reported } = setUp({ labelSelector: "x=1" });
    client.put(services, service("a", { x: "1" }));
    client.put(services, service("b"));
    informer.start();
    await clock.advance(0);
    client.put(services, service("a", { x: "2" }));
    await clock.advance(0);
    expect(reported).toEqual(["added a", "deleted a"]);
    await informer.stop();
  });

  test("respects Retry-After", async () => {
    const { client, clock, informer } = setUp();
    client.failNext({
      verb: "list",
      error: new KubeError({
        code: 429,
        reason: "TooManyRequests",
        message: "busy",
        retryAfterSeconds: 7,
      }),
    });
    informer.start();
    await clock.advance(6_900);
    expect(client.calls).toHaveLength(1);
    await clock.advance(200);
    expect(informer.isSynced).toBe(true);
    await informer.stop();
  });

  test("keeps neither managed fields nor annotations that nothing reads", async () => {
    const { client, clock, informer } = setUp();
    const heavy = service("a");
    Object.assign(heavy.metadata, { managedFields: [{ manager: "kubectl" }] });
    heavy.metadata.annotations = {
      "kubectl.kubernetes.io/last-applied-configuration": "{}",
      foreign: "1",
      "metallb.io/address-pool": "p",
    };
    client.put(services, heavy);
    informer.start();
    await clock.advance(0);
    const kept = informer.get("default/a");
    expect(kept?.metadata).not.toHaveProperty("managedFields");
    expect(kept?.metadata.annotations).toEqual({ "metallb.io/address-pool": "p" });
    await informer.stop();
  });

  test("isWatchHealthy is true from the open watch until two failures in a row", async () => {
    const seen: boolean[] = [];
    const { client, clock, informer } = setUp({
      onWatchStateChange: () => pushChange(seen, informer.isWatchHealthy),
    });
    client.failNext({
      verb: "watch",
      error: new KubeError({ code: 500, reason: "InternalError", message: "not yet" }),
    });
    informer.start();
    await informer.whenSynced();
    expect(informer.isWatchHealthy).toBe(false);
    await clock.advance(5_000);
    expect(seen).toEqual([true]);
    client.endWatches();
    await clock.advance(5_000);
    expect(client.openWatches).toBe(1);
    client.outage(true);
    client.outage(false);
    await clock.advance(5_000);
    expect(seen).toEqual([true]);
    client.outage(true);
    await clock.advance(5_000);
    client.outage(false);
    await clock.advance(15_000);
    expect(seen).toEqual([true, false, true]);
    await informer.stop();
    expect(seen).toEqual([true, false, true, false]);
  });

  test("an idle watch that is closed repeatedly reopens at once, without a warning", async () => {
    const reported: string[] = [];
    const note =
      (level: string) =>
      (event: string): void => {
        reported.push(`${level} ${event}`);
      };
    const healthChanges: boolean[] = [];
    const { client, clock, informer } = setUp({
      log: { ...silentLogger, info: note("info"), warn: note("warn") },
      onWatchStateChange: () => pushChange(healthChanges, informer.isWatchHealthy),
    });
    informer.start();
    await clock.advance(0);
    const silent = new KubeError({
      code: 0,
      reason: "Silent",
      message: "a watch was silent for 150 s",
    });
    for (let cut = 0; cut < 10; cut += 1) {
      await clock.advance(150_000);
      client.endWatches(silent);
      await clock.advance(250);
      expect(client.openWatches, `after cut ${cut}`).toBe(1);
    }
    expect(healthChanges).toEqual([true]);
    expect(reported).toEqual([]);
    await clock.advance(150_000);
    client.endWatches(silent);
    client.outage(true);
    await clock.advance(5_000);
    client.outage(false);
    await clock.advance(15_000);
    client.bookmark();
    await clock.advance(0);
    expect(reported).toEqual(["warn watchFailed", "info watchRecovered"]);
    expect(healthChanges).toEqual([true, false, true]);
    await informer.stop();
  });

  test.each([
    [1, ["list"]],
    [60, ["list", "list"]],
  ])("after %i timeouts of a watch, it has sent %j", async (times, lists) => {
    const { client, clock, informer } = setUp();
    const error = new KubeError({ code: 0, reason: "Timeout", message: "no response" });
    informer.start();
    await clock.advance(1_000);
    client.failNext({ verb: "watch", times, error });
    client.endWatches();
    await clock.advance(120_000);
    const verbs = client.calls.map(({ verb }) => verb);
    expect(verbs.filter((verb) => verb === "list").slice(0, 2)).toEqual(lists);
    await informer.stop();
  });

  test("lists at most twice a minute if its CRD is still missing after an hour", async () => {
    const { client, clock, informer } = setUp();
    const error = new KubeError({ code: 404, reason: "NotFound", message: "no such kind" });
    client.failNext({ verb: "list", times: Infinity, error });
    informer.start();
    await clock.advance(3_600_000);
    const before = client.calls.length;
    await clock.advance(600_000);
    expect(client.calls.length - before).toBeLessThanOrEqual(20);
    await informer.stop();
  });

  test.each([401, 403])("warns once about a lasting %i after an outage", async (code) => {
    const reasons: unknown[] = [];
    const warn = (_: string, fields?: { reason?: unknown }): void =>
      void reasons.push(fields?.reason);
    const { client, clock, informer } = setUp({ log: { ...silentLogger, warn } });
    const outage = new KubeError({ code: 503, reason: "Unavailable", message: "starting" });
    const refusal = new KubeError({ code, reason: "Refused", message: "not allowed" });
    const throttled = new KubeError({ code: 429, reason: "TooManyRequests", message: "busy" });
    informer.start();
    await clock.advance(60_000);
    const warningsWith = async (times: number): Promise<unknown[]> => {
      for (const error of [outage, throttled, refusal]) {
        client.failNext({ verb: "list", times, error });
      }
      client.endWatches(outage);
      await clock.advance(900_000);
      return reasons.splice(0);
    };
    expect(await warningsWith(20)).toEqual([outage, refusal]);
    expect(await warningsWith(3), "a starting API server refuses briefly").toEqual([outage]);
    expect(await warningsWith(20)).toEqual([outage, refusal]);
    await informer.stop();
  });

  test("the informers of one client share a warning about an outage", async () => {
    const reported: string[] = [];
    const note = (event: string): void => void reported.push(event);
    const log = { ...silentLogger, info: note, warn: note };
    const { client, clock, informer } = setUp({ log });
    const other = new Informer({ client, clock, log, random: seededRandom(2), type: nodes });
    informer.start();
    other.start();
    await clock.advance(1_000);
    client.outage(true);
    await clock.advance(10_000);
    client.outage(false);
    await clock.advance(2_000);
    expect(reported).toEqual(["watchFailed", "watchRecovered"]);
    await Promise.all([informer.stop(), other.stop()]);
  });
});
