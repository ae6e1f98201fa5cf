/**
 * A user who may create Services can make them as large as etcd takes them: 1.5 MiB. The API server
 * writes each "<" as six bytes, so that such a Service arrives as 9 MiB of JSON.
 */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { afterEach, expect, test } from "vitest";
import { FakeClock } from "../../runtime/clock-fake.ts";
import { systemClock } from "../../runtime/clock.ts";
import { silentLogger } from "../../runtime/log-fake.ts";
import { seededRandom } from "../../runtime/random-fake.ts";
import type { KubeClient } from "../client.ts";
import { Informer } from "../informer.ts";
import { services } from "../objects.ts";
import { createKubeClient } from "./http-client.ts";

const TEXT = "\\u003c".repeat(1_500_000);

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

function large(name: string, version: number): string {
  const metadata = { namespace: "evil", name, resourceVersion: String(version) };
  // TEXT is already escaped as the API server would do it.
  const spec = `{"type":"LoadBalancer","loadBalancerIP":"${TEXT}"}`;
  return `{"metadata":${JSON.stringify(metadata)},"spec":${spec}}`;
}

async function connect(
  handler: (query: URLSearchParams, response: ServerResponse) => void,
): Promise<KubeClient> {
  const server = createServer((request: IncomingMessage, response) =>
    handler(new URL(request.url ?? "", "http://x").searchParams, response),
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  if (typeof address !== "object" || address === null) throw new Error("no address");
  const kubeConfig = new KubeConfig();
  kubeConfig.loadFromClusterAndUser(
    { name: "c", server: `http://127.0.0.1:${address.port}`, skipTLSVerify: true },
    { name: "u" },
  );
  const client = createKubeClient({ kubeConfig, userAgent: "test", clock: new FakeClock() });
  cleanups.push(() => {
    client.close();
    server.closeAllConnections();
    server.close();
  });
  return client;
}

test("an informer caches the Services of all users while one of them has 9 MiB", async () => {
  const client = await connect((query, response) => {
    if (query.get("watch") === null) {
      response.end(`{"metadata":{"resourceVersion":"10"},"items":[]}`);
    } else if (query.get("resourceVersion") === "10") {
      const metadata = { namespace: "good", name: "web", resourceVersion: "12" };
      const small = JSON.stringify({ metadata, spec: { type: "LoadBalancer" } });
      const events = [large("large", 11), small].map(
        (json) => `{"type":"ADDED","object":${json}}\n`,
      );
      response.write(events.join(""));
    }
  });
  const informer = new Informer({
    client,
    type: services,
    clock: systemClock,
    random: seededRandom(1),
    log: silentLogger,
  });
  informer.start();
  await expect.poll(() => informer.get("good/web")).toBeDefined();
  expect(
    JSON.stringify(informer.get("evil/large")).length,
    "little of it stays in memory",
  ).toBeLessThan(500);
  await informer.stop();
});

test("a list shrinks its pages when one is too long, and then grows them again", async () => {
  const total = 200;
  const limits: number[] = [];
  const client = await connect((query, response) => {
    const limit = Number(query.get("limit"));
    const from = Number(query.get("continue") ?? 0);
    const to = Math.min(from + limit, total);
    limits.push(limit);
    response.write(
      `{"metadata":{"resourceVersion":"9","continue":"${to < total ? to : ""}"},"items":[`,
    );
    for (let index = from; index < to; index += 1) {
      response.write(
        (index === from ? "" : ",") +
          (index < 4 ? large(`s${index}`, 1) : `{"metadata":{"name":"s${index}"},"spec":{}}`),
      );
    }
    response.end("]}");
  });
  const { items } = await client.list(services, {
    transform: ({ metadata: { name } }) => ({ metadata: { name } }),
  });
  expect(items.map(({ metadata }) => metadata.name)).toEqual(
    Array.from({ length: total }, (_, index) => `s${index}`),
  );
  expect(limits).toEqual([500, 1, 1, 1, 1, 1, 2, 4, 8, 16, 32, 64, 128]);
});

test("a response without an end is given up, so that it can't exhaust the memory", async () => {
  const megabyte = "x".repeat(2 ** 20);
  let sent = 0;
  const client = await connect((_query, response) => {
    const send = (): void => {
      sent += 1;
      if (sent < 1_000 && !response.destroyed) response.write(megabyte, send);
    };
    send();
  });
  await expect(client.get(services, { namespace: "evil", name: "s" })).rejects.toThrow();
  expect(sent).toBeLessThan(200);
});

test("an unreadable watch event causes an error that makes an informer relist", async () => {
  const client = await connect((_query, response) => response.write("{\n"));
  const events = client
    .watch(services, { resourceVersion: "1", signal: new AbortController().signal })
    [Symbol.asyncIterator]();
  await expect(events.next()).rejects.toMatchObject({ code: 500, reason: "Unreadable" });
});
