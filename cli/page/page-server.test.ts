import { get as httpGet } from "node:http";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import type { Playground } from "./model/playground.ts";
import { type PageServer, startPageServer } from "./page-server.ts";

const clock = new FakeClock();
const files = { script: "run()", style: "main {}" };
let server: PageServer;
let version = 1;
let reports = 0;
/** Ends the wait of a request for the next change. Undefined while none waits. */
let wake: (() => void) | undefined;
const source = {
  catchUp: () => Promise.resolve(),
  version: () => String(version),
  nextChange: (signal: AbortSignal) =>
    new Promise<void>((resolve) => {
      wake = resolve;
      signal.addEventListener("abort", () => resolve());
    }),
  report: () => JSON.stringify({ number: ++reports }),
  service: (name: string) => JSON.stringify({ name }),
};

beforeEach(async () => {
  [version, reports, wake] = [1, 0, undefined];
  server = await startPageServer({ files, source, clock, port: 0 });
});
afterEach(() => server.close());

function withKey(): Record<string, string> {
  return { authorization: `Bearer ${new URL(server.url).hash.slice(1)}` };
}

function post(path: string, headers = withKey()): Promise<Response> {
  return fetch(new URL(path, server.url), { method: "POST", headers });
}

/** Sends a request, by default with the key. */
function get(path: string, headers = withKey()): Promise<Response> {
  return fetch(new URL(path, server.url), { headers });
}

test("serves the page without a key, and allows it nothing but its own files", async () => {
  const page = await get("/", {});
  expect(await page.text()).toContain('<script src="page.js">');
  expect(page.headers.get("content-security-policy")).toMatch(
    /^default-src 'none'; script-src 'self'; /,
  );
  expect(await (await get("/page.js", {})).text()).toBe("run()");
});

test.each([{}, { authorization: "Bearer " }, { authorization: "Bearer guess" }])(
  "refuses the report without the right key: %j",
  async (headers) => {
    const answer = await get("/report", headers);
    expect([answer.status, await answer.text()]).toEqual([
      401,
      "Open the full address from your terminal, with the part after the #.\n",
    ]);
    expect(reports).toBe(0);
  },
);

test("makes a report once for each version, and sends the next one when it exists", async () => {
  const first = await get("/report");
  expect(await first.json()).toEqual({ number: 1 });
  expect(await (await get("/report")).json()).toEqual({ number: 1 });
  const next = get("/report", { ...withKey(), "if-none-match": first.headers.get("etag") ?? "" });
  await vi.waitUntil(() => wake, 10_000);
  version = 2;
  wake?.();
  expect(await (await next).json()).toEqual({ number: 2 });
});

test("serves the details of a Service only with the key", async () => {
  expect(await (await get("/service?name=a%2Fb")).json()).toEqual({ name: "a/b" });
  expect((await get("/service?name=a%2Fb", {})).status).toBe(401);
});

test("ends the wait for a new report after 2 seconds, as a heartbeat", async () => {
  const next = get("/report", { ...withKey(), "if-none-match": '"1"' });
  await vi.waitUntil(() => wake, 10_000);
  await clock.advance(2_000);
  expect((await next).status).toBe(304);
});

test.each([
  ["localhost:8080", 200],
  ["evil.example", 403],
  ["localhost.evil.example", 403],
])("answers the Host %s with %i", async (host, code) => {
  const answered = await new Promise((resolve) => {
    httpGet(new URL("/report", server.url), { headers: { ...withKey(), host } }, (response) =>
      resolve(response.resume().statusCode),
    );
  });
  expect(answered).toBe(code);
});

test("is read-only without a playground", async () => {
  expect((await post("/unplug?node=node1")).status).toBe(404);
  expect((await post("/report")).status).toBe(405);
  expect((await get("/playground")).status).toBe(404);
});

describe("with a playground", () => {
  const unplugged = new Set<string>();
  const playground: Playground = {
    async unplug(node) {
      if (node !== "node1") throw new Error(`There is no ${node}.`);
      unplugged.add(node);
    },
    plugIn: async (node) => void unplugged.delete(node),
    state: () => ({ unplugged: [...unplugged], requests: [] }),
  };
  beforeEach(async () => {
    unplugged.clear();
    await server.close();
    server = await startPageServer({ files, source, clock, port: 0, playground });
  });

  test("pulls the plug, and plugs it in", async () => {
    await post("/unplug?node=node1");
    expect(await (await get("/playground")).json()).toEqual({ unplugged: ["node1"], requests: [] });
    await post("/plug-in?node=node1");
    expect([...unplugged]).toEqual([]);
  });

  test("passes an error on to the page", async () => {
    const answer = await post("/unplug?node=node9");
    expect([answer.status, await answer.text()]).toEqual([500, "There is no node9.\n"]);
  });

  test("refuses what another site can send: a POST without the key, or a GET", async () => {
    expect((await post("/unplug?node=node1", {})).status).toBe(401);
    expect((await get("/unplug?node=node1")).status).toBe(404);
    expect([...unplugged]).toEqual([]);
  });
});

test("can't be reached from other machines", () => {
  expect(server.url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/#[\w-]{32}$/);
});
