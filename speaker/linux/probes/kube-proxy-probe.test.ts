import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, test } from "vitest";
import { askKubeProxy, type KubeProxyAnswer } from "./kube-proxy-probe.ts";

/** The answers of a server with this listener, and of its port after the server has closed. */
async function answersOf(listener: RequestListener, ms?: number): Promise<KubeProxyAnswer[]> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const answer = await askKubeProxy(port, ms);
  await once(server.close(), "close");
  return [answer, await askKubeProxy(port)];
}

const lastUpdated = "2026-01-01T00:00:00Z";
const status = { IPv4: { healthy: true }, IPv6: { healthy: false } };

test.each<[number, string, KubeProxyAnswer]>([
  [200, JSON.stringify({ lastUpdated }), { kind: "running", failing: [] }],
  [503, JSON.stringify({ lastUpdated }), { kind: "running", failing: [] }],
  [503, JSON.stringify({ lastUpdated, status }), { kind: "running", failing: ["IPv6"] }],
  [503, "Service Unavailable", { kind: "running", failing: [] }],
  [404, "404 page not found", { kind: "running", failing: [] }],
])("reads the answer %i %s", async (code, body, expected) => {
  const answers = await answersOf(({ url }, response) => {
    response.writeHead(url === "/livez" ? code : 400).end(body);
  });
  expect(answers).toEqual([expected, { kind: "refused" }]);
});

test("a connection that breaks is no answer", async () => {
  const [answer] = await answersOf(({ socket }) => socket.destroy());
  expect(answer).toEqual({ kind: "silent" });
});

test.each([
  [200, 1, undefined, "running"],
  [503, 1, 300, "running"],
  [503, 10_000, undefined, "running"],
])(
  "an endless answer %i, in pieces of %i bytes, is cut off",
  async (code, bytes, ms, kind) => {
    const [answer] = await answersOf((_, response) => {
      response.writeHead(code);
      const timer = setInterval(() => response.write(" ".repeat(bytes)), 10);
      response.on("close", () => clearInterval(timer));
    }, ms);
    expect(answer).toEqual({ kind, failing: [] });
  },
  3_000,
);
