import { getEventListeners } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { afterEach, describe, expect, test, vi } from "vitest";
import { PATIENCE_MS } from "../../../test/patience.ts";
import { FakeClock } from "../../runtime/clock-fake.ts";
import { type Clock, systemClock } from "../../runtime/clock.ts";
import type { KubeClient } from "../client.ts";
import { nodes } from "../objects.ts";
import { createKubeClient, type KubeClientOptions, loadKubeConfig } from "./http-client.ts";

type Handler = (request: IncomingMessage, response: ServerResponse) => void;

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

/** A client of a server that answers with `handler`. */
async function connect(
  handler: Handler,
  options: Partial<KubeClientOptions> & { authProvider?: object } = {},
): Promise<KubeClient> {
  const server = createServer(handler);
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  const address = server.address();
  if (typeof address !== "object" || address === null) throw new Error("no address");
  const kubeConfig = new KubeConfig();
  kubeConfig.loadFromClusterAndUser(
    { name: "c", server: `http://127.0.0.1:${address.port}/root`, skipTLSVerify: true },
    options.authProvider === undefined
      ? { name: "u", token: "secret" }
      : { name: "u", authProvider: options.authProvider },
  );
  const { clock = new FakeClock() } = options;
  const client = createKubeClient({ ...options, kubeConfig, userAgent: "test/1", clock });
  cleanups.push(() => {
    client.close();
    server.closeAllConnections();
    server.close();
  });
  return client;
}

function answer(
  response: ServerResponse,
  code: number,
  body: unknown,
  headers: Record<string, string> = {},
): void {
  response.writeHead(code, headers).end(typeof body === "string" ? body : JSON.stringify(body));
}

const node = { metadata: { name: "n" } };

describe("HTTP client", () => {
  test("a watch leaves no listener that keeps its response in memory", async () => {
    const any = vi.spyOn(AbortSignal, "any");
    cleanups.push(() => any.mockRestore());
    const client = await connect((_request, response) => answer(response, 200, ""));
    const { signal } = new AbortController();
    await client.watch(nodes, { resourceVersion: "1", signal })[Symbol.asyncIterator]().next();
    const combined = any.mock.results[0]?.value as AbortSignal;
    await expect.poll(() => getEventListeners(combined, "abort")).toEqual([]);
  });

  test("a canceled list ends its request, and sends no other", async () => {
    const waiting: ServerResponse[] = [];
    const client = await connect((_request, response) => void waiting.push(response));
    const abort = new AbortController();
    const listed = client.list(nodes, { signal: abort.signal });
    await expect.poll(() => waiting.length).toBe(1);
    abort.abort();
    await expect(listed).rejects.toMatchObject({ code: 0 });
    expect(waiting).toHaveLength(1);
  });

  test("a list waits longer after a timeout", async () => {
    const clock = new FakeClock();
    const waiting: ServerResponse[] = [];
    const client = await connect((_request, response) => void waiting.push(response), { clock });
    const listed = client.list(nodes);
    await expect.poll(() => waiting.length).toBe(1);
    await clock.advance(10_000);
    await expect.poll(() => waiting.length).toBe(2);
    await clock.advance(59_000);
    answer(waiting[1] ?? expect.unreachable(), 200, { items: [node] });
    expect((await listed).items).toEqual([node]);
  });

  test("sends its user agent, under the server's base path", async () => {
    const seen: unknown[] = [];
    const client = await connect((request, response) => {
      seen.push(request.url, request.headers.authorization, request.headers["user-agent"]);
      answer(response, 200, node);
    });
    expect(await client.get(nodes, { name: "n" })).toEqual(node);
    expect(seen).toEqual(["/root/api/v1/nodes/n", "Bearer secret", "test/1"]);
  });

  test("an error keeps its code, reason, and Retry-After", async () => {
    const client = await connect((_request, response) =>
      answer(
        response,
        429,
        { kind: "Status", reason: "TooManyRequests", message: "slow down" },
        { "retry-after": "7" },
      ),
    );
    await expect(client.get(nodes, { name: "n" })).rejects.toMatchObject({
      code: 429,
      reason: "TooManyRequests",
      message: "slow down",
      retryAfterSeconds: 7,
    });
  });

  test.each([
    { what: "is repeated until 5 s are over", retryAfter: "2", waits: [2_000, 2_000] },
    { what: "can wait all 5 s at once", retryAfter: "5", waits: [5_000] },
    { what: "always has a pause", retryAfter: "0", waits: [1_000, 1_000, 1_000, 1_000, 1_000] },
    { what: "fails at once if the wait is too long", retryAfter: "6", waits: [] },
    { what: "isn't repeated without the header", waits: [] },
    { what: "isn't repeated after a 503", retryAfter: "1", code: 503, waits: [] },
    { what: "isn't repeated by default", retryAfter: "1", options: {}, waits: [] },
  ])("a throttled request $what", async (row) => {
    const { retryAfter, code = 429, options = { retryThrottledMs: 5_000 } } = row;
    // On this clock, each wait of up to 5 s is over at once, and longer timers never fire.
    const waits: number[] = [];
    let requests = 0;
    const clock: Clock = {
      now: () => waits.reduce((sum, ms) => sum + ms, 0),
      wallMs: () => 0,
      after(ms, callback) {
        if (requests > waits.length && ms <= 5_000) {
          waits.push(ms);
          queueMicrotask(callback);
        }
        return { cancel() {} };
      },
    };
    const headers = retryAfter === undefined ? {} : { "retry-after": retryAfter };
    const client = await connect(
      (_request, response) => {
        requests += 1;
        answer(response, code, { details: { retryAfterSeconds: 1 } }, headers);
      },
      { ...options, clock, pingIntervalMs: 60_000 },
    );
    await expect(client.patch(nodes, { name: "n" }, {})).rejects.toMatchObject({ code });
    expect([waits, requests]).toEqual([row.waits, row.waits.length + 1]);
  });

  test.each([302, 503])("an error %i without a body names its status", async (code) => {
    const client = await connect((_request, response) => answer(response, code, ""));
    await expect(client.get(nodes, { name: "n" })).rejects.toThrow(`HTTP ${code}`);
  });

  test("an error with a proxy's HTML page", async () => {
    const client = await connect((_request, response) =>
      answer(response, 502, "<h1>Bad Gateway</h1>"),
    );
    await expect(client.get(nodes, { name: "n" })).rejects.toMatchObject({
      code: 502,
      reason: "BadGateway",
    });
  });

  test("a malformed or truncated response counts as a connection failure", async () => {
    const client = await connect((request, response) => {
      if (request.url?.endsWith("cut") === true) {
        response.writeHead(200, { "content-length": "100" }).write("{");
        response.destroy();
      } else {
        answer(response, 200, "nonsense");
      }
    });
    await expect(client.get(nodes, { name: "n" })).rejects.toMatchObject({
      code: 0,
      reason: "Unreachable",
    });
    await expect(client.get(nodes, { name: "cut" })).rejects.toMatchObject({
      code: 0,
      reason: "Unreachable",
      cause: expect.any(Error),
    });
  });

  test("401 is tried once more with fresh credentials", async () => {
    let calls = 0;
    const client = await connect((_request, response) => {
      calls += 1;
      answer(response, calls === 1 ? 401 : 200, calls === 1 ? { reason: "Unauthorized" } : node);
    });
    expect(await client.get(nodes, { name: "n" })).toEqual(node);
    calls = 0;
    const refused = await connect((_request, response) =>
      answer(response, 401, { reason: "Unauthorized", message: "no" }),
    );
    await expect(refused.get(nodes, { name: "n" })).rejects.toMatchObject({
      code: 401,
      reason: "Unauthorized",
    });
  });

  test("a renewed token file is read again when the old token is refused", async () => {
    const folder = mkdtempSync(join(tmpdir(), "herald-token-"));
    cleanups.push(() => rmSync(folder, { recursive: true }));
    const tokenFile = join(folder, "token");
    writeFileSync(tokenFile, "old\n");
    let valid = "Bearer old";
    const handler: Handler = (request, response) =>
      answer(
        response,
        request.headers.authorization === valid ? 200 : 401,
        request.headers.authorization === valid ? node : { reason: "Unauthorized" },
      );
    const client = await connect(handler, {
      authProvider: { name: "tokenFile", config: { tokenFile } },
    });
    expect(await client.get(nodes, { name: "n" })).toEqual(node);
    writeFileSync(tokenFile, "new\n");
    valid = "Bearer new";
    expect(await client.get(nodes, { name: "n" })).toEqual(node);
  });

  test("no response within ten seconds is a timeout", async () => {
    const clock = new FakeClock();
    let onRequest = (): void => {};
    const received = new Promise<void>((resolve) => {
      onRequest = resolve;
    });
    const client = await connect(() => onRequest(), { clock });
    const failed = expect(client.get(nodes, { name: "n" })).rejects.toMatchObject({
      code: 0,
      message: expect.stringContaining("no response within 10 s"),
    });
    await received;
    await clock.advance(10_000);
    await failed;
  });

  test("a stall of the own process doesn't count towards a timeout", async () => {
    const clock = new FakeClock();
    const received = Promise.withResolvers<ServerResponse>();
    const client = await connect((_, response) => received.resolve(response), { clock });
    const patched = client.patch(nodes, { name: "n" }, {}, { timeoutMs: 2_000 });
    const response = await received.promise;
    clock.stall(5_000);
    await clock.advance(1_000);
    response.end("{}");
    await expect(patched).resolves.toEqual({});
  });

  test("at most 16 requests are in flight", async () => {
    let now = 0;
    let most = 0;
    const client = await connect((_request, response) => {
      now += 1;
      most = Math.max(most, now);
      setImmediate(() => {
        now -= 1;
        answer(response, 200, node);
      });
    });
    await Promise.all(Array.from({ length: 100 }, () => client.get(nodes, { name: "n" })));
    expect(most).toBeGreaterThan(1);
    expect(most).toBeLessThanOrEqual(16);
  });

  test("a list is read page by page", async () => {
    const queries: string[] = [];
    const client = await connect((request, response) => {
      const query = new URL(request.url ?? "", "http://x").searchParams;
      queries.push(`${query.get("limit")} ${query.get("continue")}`);
      answer(response, 200, {
        metadata: {
          resourceVersion: "5",
          continue: query.get("continue") === "next" ? "" : "next",
        },
        items: [node],
      });
    });
    expect(await client.list(nodes)).toEqual({ items: [node, node], resourceVersion: "5" });
    expect(queries).toEqual(["500 null", "500 next"]);
  });

  test("a watch gives events and bookmarks, and an ERROR event is thrown", async () => {
    const client = await connect((_request, response) => {
      const lines = [
        { type: "ADDED", object: node },
        { type: "BOOKMARK", object: { metadata: { resourceVersion: "9" } } },
        {
          type: "ERROR",
          object: { kind: "Status", code: 410, reason: "Expired", message: "too old" },
        },
      ];
      answer(response, 200, lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
    });
    const seen: unknown[] = [];
    const watching = (async (): Promise<void> => {
      for await (const event of client.watch(nodes, {
        resourceVersion: "1",
        signal: new AbortController().signal,
      })) {
        seen.push(event);
      }
    })();
    await expect(watching).rejects.toMatchObject({ code: 410, reason: "Expired" });
    expect(seen).toEqual([
      { type: "ADDED", object: node },
      { type: "BOOKMARK", resourceVersion: "9" },
    ]);
  });

  test("a silent watch is closed", async () => {
    const client = await connect(
      (_request, response) =>
        response.writeHead(200).write(`${JSON.stringify({ type: "ADDED", object: node })}\n`),
      { watchIdleMs: 50 },
    );
    const events = client
      .watch(nodes, { resourceVersion: "1", signal: new AbortController().signal })
      [Symbol.asyncIterator]();
    await events.next();
    await expect(events.next()).rejects.toMatchObject({
      code: 0,
      reason: "Silent",
      message: expect.stringContaining("silent for 0.05 s"),
    });
  });

  test("without HTTP/2, a probe fails only on a 5xx or a timeout", async () => {
    let code = 200;
    const client = await connect(
      (request, response) => {
        if (request.url === "/root/version" && code !== 0) {
          answer(response, code, { message: "whatever" });
        }
      },
      { clock: systemClock },
    );
    await client.probe(PATIENCE_MS);
    code = 403;
    await client.probe(PATIENCE_MS);
    code = 503;
    await expect(client.probe(PATIENCE_MS)).rejects.toMatchObject({ code: 503 });
    code = 0;
    await expect(client.probe(20)).rejects.toMatchObject({ code: 0, reason: "Timeout" });
  });
});

test("the error about a kubeconfig with invalid YAML doesn't quote its token", () => {
  const folder = mkdtempSync(join(tmpdir(), "herald-kubeconfig-"));
  cleanups.push(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "config");
  writeFileSync(file, "users:\n- name: a\n  user:\n    token: secret\n   x: [\n");
  expect(() => loadKubeConfig({ file })).toThrow(/^bad indentation of a mapping entry \(5:4\)$/);
});

const TOKEN_FILE = "/var/run/secrets/kubernetes.io/serviceaccount/token";

test.skipIf(existsSync(TOKEN_FILE))(
  "in a pod without a token, an error names the file",
  async () => {
    cleanups.push(() => vi.unstubAllEnvs());
    vi.stubEnv("KUBECONFIG", undefined);
    vi.stubEnv("KUBERNETES_SERVICE_HOST", "127.0.0.1");
    vi.stubEnv("KUBERNETES_SERVICE_PORT", "1");
    const client = createKubeClient({
      kubeConfig: loadKubeConfig(),
      userAgent: "",
      clock: new FakeClock(),
    });
    await expect(client.probe(PATIENCE_MS)).rejects.toThrow(`there is no token file ${TOKEN_FILE}`);
  },
);
