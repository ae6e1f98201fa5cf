/** When writes are sent, and how they time out, with and without TLS. */
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, createServer as createTcpServer, type Socket } from "node:net";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { afterEach, expect, test } from "vitest";
import { FakeClock } from "../../runtime/clock-fake.ts";
import type { Clock } from "../../runtime/clock.ts";
import { issueCertificate } from "../../server/certificates.ts";
import type { KubeClient } from "../client.ts";
import { namespaces } from "../objects.ts";
import { createKubeClient } from "./http-client.ts";

const name = { name: "n" };
const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

async function makeServer(scheme: "http" | "https", handler: RequestListener): Promise<Server> {
  if (scheme === "http") return createServer(handler);
  const { certificatePem: cert, privateKeyPem: key } = await issueCertificate({
    names: ["127.0.0.1"],
  });
  return createTlsServer({ cert, key }, handler);
}

async function connect(
  scheme: "http" | "https",
  handler: RequestListener,
  options: { clock?: Clock } = {},
): Promise<{ client: KubeClient & { close(): void }; server: Server }> {
  const server = await makeServer(scheme, handler);
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  const kubeConfig = new KubeConfig();
  const url = `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  kubeConfig.loadFromClusterAndUser(
    { name: "c", server: url, skipTLSVerify: true },
    { name: "u", token: "secret" },
  );
  const client = createKubeClient({
    kubeConfig,
    userAgent: "test/1",
    clock: new FakeClock(),
    ...options,
  });
  cleanups.push(() => {
    client.close();
    server.closeAllConnections();
    server.close();
  });
  return { client, server };
}

test("a server without TLS, or with an untrusted certificate, is unreachable", async () => {
  const plain = await connect("http", () => {});
  const port = (plain.server.address() as AddressInfo).port;
  const trusted = await connect("https", () => {});
  const trustedPort = (trusted.server.address() as AddressInfo).port;
  for (const [url, skipTLSVerify] of [
    [`https://127.0.0.1:${port}`, true],
    [`https://127.0.0.1:${trustedPort}`, false],
  ] as const) {
    const kubeConfig = new KubeConfig();
    kubeConfig.loadFromClusterAndUser(
      { name: "c", server: url, skipTLSVerify },
      { name: "u", token: "secret" },
    );
    const client = createKubeClient({ kubeConfig, userAgent: "test/1", clock: new FakeClock() });
    cleanups.push(() => client.close());
    await expect(client.patch(namespaces, name, {})).rejects.toMatchObject({
      code: 0,
      reason: "Unreachable",
    });
  }
});

test("a certificate that isn't accepted causes fewer and fewer handshakes", async () => {
  const { server } = await connect("https", () => {});
  let handshakes = 0;
  server.on("connection", () => (handshakes += 1));
  const kubeConfig = new KubeConfig();
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  kubeConfig.loadFromClusterAndUser(
    { name: "c", server: url, skipTLSVerify: false },
    { name: "u", token: "secret" },
  );
  const clock = new FakeClock();
  const client = createKubeClient({ kubeConfig, userAgent: "test/1", clock });
  cleanups.push(() => client.close());
  for (let second = 0; second < 300; second++) {
    await expect(client.patch(namespaces, name, {})).rejects.toThrow(/self-signed certificate/);
    await clock.advance(1_000);
  }
  expect(handshakes).toBeLessThan(35);
});

test("a TLS handshake that hangs times out", async () => {
  const taken = Promise.withResolvers<Socket>();
  const silent = createTcpServer((socket) => taken.resolve(socket));
  await new Promise<void>((resolve) => {
    silent.listen(0, "127.0.0.1", resolve);
  });
  const clock = new FakeClock();
  const kubeConfig = new KubeConfig();
  kubeConfig.loadFromClusterAndUser(
    {
      name: "c",
      server: `https://127.0.0.1:${(silent.address() as AddressInfo).port}`,
      skipTLSVerify: true,
    },
    { name: "u", token: "secret" },
  );
  const client = createKubeClient({ kubeConfig, userAgent: "test/1", clock });
  cleanups.push(() => {
    client.close();
    silent.close();
  });
  const call = client.get(namespaces, name).catch((error: unknown) => String(error));
  const socket = await taken.promise;
  await clock.advance(10_000);
  expect(await call).toContain("no response within 10 s");
  await new Promise<void>((resolve) => {
    socket.once("close", () => resolve());
    socket.on("error", () => undefined).resume();
  });
});

test("a closed client sends nothing: no retry, no queued write, and no new one", async () => {
  const patching = Promise.withResolvers<void>();
  let patches = 0;
  const { client } = await connect("http", (request, response) => {
    if (request.method === "GET") response.end("{}");
    else if (++patches === 16) patching.resolve();
  });
  // A write on a connection that was used before is repeated if that connection closes.
  await client.get(namespaces, name);
  const writes = Array.from({ length: 20 }, () => client.patch(namespaces, name, {}));
  await patching.promise;
  client.close();
  const results = await Promise.allSettled([...writes, client.patch(namespaces, name, {})]);
  expect(results.filter(({ status }) => status === "rejected")).toHaveLength(21);
  expect(patches).toBe(16);
});
