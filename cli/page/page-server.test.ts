import { afterEach, beforeEach, expect, it } from "vitest";
import { type PageServer, startPageServer } from "./page-server.ts";

let server: PageServer;
let version = 1;
let reports = 0;
const source = { version: () => version, report: () => JSON.stringify({ number: ++reports }) };

beforeEach(async () => {
  [version, reports] = [1, 0];
  server = await startPageServer({ script: "run()", style: "main {}" }, source, 0);
});
afterEach(() => server.close());

/** Sends a request, by default with the key. */
function get(
  path: string,
  headers: Readonly<Record<string, string>> = {
    authorization: `Bearer ${new URL(server.url).hash.slice(1)}`,
  },
): Promise<Response> {
  return fetch(new URL(path, server.url), { headers });
}

it("serves the page without a key, and allows it nothing but its own files", async () => {
  const page = await get("/", {});
  expect(await page.text()).toContain('<script src="page.js">');
  expect(page.headers.get("content-security-policy")).toMatch(
    /^default-src 'none'; script-src 'self'; /,
  );
  expect(await (await get("/page.js", {})).text()).toBe("run()");
});

it.each([{}, { authorization: "Bearer " }, { authorization: "Bearer guess" }])(
  "refuses the report without the right key: %j",
  async (headers) => {
    const answer = await get("/report", headers);
    expect([answer.status, await answer.text()]).toEqual([
      401,
      "Open the address that 'kubectl herald ui' prints.\n",
    ]);
    expect(reports).toBe(0);
  },
);

it("makes a report once for each version, and sends it once to each page", async () => {
  const first = await get("/report");
  expect(await first.json()).toEqual({ number: 1 });
  expect(await (await get("/report")).json()).toEqual({ number: 1 });
  const known = {
    authorization: `Bearer ${new URL(server.url).hash.slice(1)}`,
    "if-none-match": first.headers.get("etag") ?? "",
  };
  expect((await get("/report", known)).status).toBe(304);
  version = 2;
  expect(await (await get("/report", known)).json()).toEqual({ number: 2 });
});

it("can't be reached from other machines", () => {
  expect(server.url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/#[\w-]{32}$/);
});
