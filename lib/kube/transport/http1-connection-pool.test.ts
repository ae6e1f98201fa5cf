import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import { type AddressInfo, createServer, type Server, Socket } from "node:net";
import { text } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { issueCertificate } from "../../server/certificates.ts";
import type { Connection } from "./connection.ts";
import { dial } from "./dial.ts";
import { loadCredentials } from "./target.ts";

const GET = { method: "GET", path: "/" } as const;
const { certificatePem: cert, privateKeyPem: key } = await issueCertificate({
  names: ["api.invalid"],
});

test("a request succeeds while the session tickets of TLS 1.3 are unread", async () => {
  const { connection } = await connectDirectly();
  // The server sends its tickets in this turn of the event loop. The client reads in the next one.
  await setImmediate();
  const { body } = await connection.send(GET);
  expect(await text(body)).toBe("requested");
});

test("unread data on a reused connection isn't taken for a response", async () => {
  const { connection, serverSocket } = await connectDirectly();
  await text((await connection.send(GET)).body);
  await setImmediate();
  serverSocket.write("HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nstale");
  const { body } = await connection.send(GET);
  expect(await text(body)).toBe("requested");
});

test.each(["abort", "close"])("%s ends a TLS handshake through a proxy", async (how) => {
  const proxy = http.createServer();
  const proxyUrl = `http://127.0.0.1:${await listen(proxy)}`;
  const connection = await connect({ server: "https://127.0.0.1", proxyUrl });
  const abort = new AbortController();
  const response = connection.send({ ...GET, signal: abort.signal });
  const [, tunnel] = (await once(proxy, "connect")) as [unknown, Socket];
  onTestFinished(() => void tunnel.destroy());
  tunnel.write("HTTP/1.1 200 OK\r\n\r\n");
  await once(tunnel, "data");

  if (how === "abort") abort.abort();
  else connection.close();
  await expect(response).rejects.toThrow(/aborted|hang up/);
  await expect.poll(() => tunnel.readableEnded).toBe(true);
});

test("the connection to a silent proxy ends after a timeout", async () => {
  const { setTimeout } = Socket.prototype;
  const shortened = vi.spyOn(Socket.prototype, "setTimeout");
  onTestFinished(() => shortened.mockRestore());
  shortened.mockImplementation(function (this: Socket, ms) {
    return setTimeout.call(this, Math.min(ms, 1));
  });
  const proxy = createServer((client) => client.resume());
  const proxyUrl = `http://127.0.0.1:${await listen(proxy)}`;
  const connection = await connect({ server: "https://127.0.0.1", proxyUrl });
  await expect(connection.send(GET)).rejects.toThrow("Proxy timeout");
});

/** Dials a server without HTTP/2, and resolves as soon as both sides have ended the handshake. */
async function connectDirectly(): Promise<{ connection: Connection; serverSocket: Socket }> {
  const server = https.createServer({ cert, key, minVersion: "TLSv1.3" }, (_, response) =>
    response.end("requested"),
  );
  const port = await listen(server);
  const [connection, [serverSocket]] = await Promise.all([
    connect({ server: `https://127.0.0.1:${port}` }),
    once(server, "secureConnection"),
  ]);
  return { connection, serverSocket };
}

async function connect(cluster: { server: string; proxyUrl?: string }): Promise<Connection> {
  const kubeConfig = new KubeConfig();
  const trust = { caData: btoa(cert), tlsServerName: "api.invalid", skipTLSVerify: false };
  kubeConfig.loadFromClusterAndUser({ name: "c", ...trust, ...cluster }, { name: "u" });
  const target = (await loadCredentials(kubeConfig, "test/1")).createTarget(() => ({}));
  const { signal } = new AbortController();
  const connection = await dial(target, { signal, onConnected: () => {} });
  onTestFinished(() => connection.close());
  return connection;
}

async function listen(server: Server): Promise<number> {
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}
