/** The client against a server with TLS and HTTP/2. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import http2, { type ServerHttp2Session, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tls from "node:tls";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { describe, expect, onTestFinished, test } from "vitest";
import { FakeClock } from "../../runtime/clock-fake.ts";
import { nodes } from "../objects.ts";
import { createKubeClient, type HttpClient } from "./http-client.ts";
import { Http2Connection } from "./http2-connection.ts";

/**
 * A shell script that creates the tests' certificates. They have no key identifiers, as in clusters
 * that were set up before Go 1.15.
 */
const CERTIFICATES = `
  printf '[req]\\ndistinguished_name=none\\n[none]\\n' >empty.cnf
  CA='basicConstraints=critical,CA:TRUE'
  issue() {
    openssl req -config empty.cnf -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \\
      -subj "/CN=$2" -keyout "$1.key" -out "$1.csr"
    printf '%s\\nsubjectKeyIdentifier=none\\nauthorityKeyIdentifier=none\\n' "$3" >"$1.ext"
    openssl x509 -req -in "$1.csr" -extfile "$1.ext" -out "$1.crt" $4
  }
  issue root company "$CA" '-key root.key'
  issue old kubernetes "$CA" '-key old.key'
  issue cluster kubernetes "$CA" '-CA root.crt -CAkey root.key'
  issue server api subjectAltName=IP:127.0.0.1,DNS:api '-CA cluster.crt -CAkey cluster.key'
  BY_CLUSTER='-CA cluster.crt -CAkey cluster.key -force_pubkey server.pub'
  openssl pkey -in server.key -pubout -out server.pub
  issue same-subject kubernetes subjectAltName=IP:127.0.0.1 "$BY_CLUSTER"
  issue client api 'subjectAltName=IP:127.0.0.1\nnsCertType=client' "$BY_CLUSTER"`;

const pem = ((): Record<"old" | "cluster" | "cert" | "key" | "sameSubject" | "client", string> => {
  const cwd = mkdtempSync(join(tmpdir(), "herald-ca-"));
  const read = (name: string): string => readFileSync(join(cwd, name), "utf8");
  try {
    execFileSync("sh", ["-ec", CERTIFICATES], { cwd, stdio: "pipe" });
    const [old, cluster] = [read("old.crt"), read("cluster.crt")];
    const [sameSubject, client] = [read("same-subject.crt"), read("client.crt")];
    return { old, cluster, sameSubject, client, cert: read("server.crt"), key: read("server.key") };
  } finally {
    rmSync(cwd, { recursive: true });
  }
})();

const name = { name: "n" };
const POLL = { timeout: 20_000 };

interface Http2Fixture {
  readonly url: URL;
  readonly clock: FakeClock;
  readonly client: HttpClient;
  readonly sessions: ServerHttp2Session[];
  readonly requests: string[];
}

/**
 * Starts an HTTP/2 server, and creates a client for it. Watches stay open. Other requests get an
 * empty object, unless `onRequest` handles them.
 */
async function connect(
  options: {
    ca?: string;
    cert?: string;
    tlsServerName?: string;
    maxConcurrentStreams?: number;
    onRequest?: (stream: ServerHttp2Stream) => void;
  } = {},
): Promise<Http2Fixture> {
  const { ca = pem.cluster, maxConcurrentStreams = 100, onRequest = answer } = options;
  const sessions: ServerHttp2Session[] = [];
  const requests: string[] = [];
  const settings = { maxConcurrentStreams };
  const server = http2.createSecureServer({
    cert: options.cert ?? pem.cert,
    key: pem.key,
    settings,
  });
  server.on("session", (session) => sessions.push(session));
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    requests.push(`${headers[":method"]} ${headers[":path"]}`);
    stream.on("error", () => {}).resume();
    if (headers[":path"]?.includes("watch=1") === true) stream.respond();
    else onRequest(stream);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = new URL(`https://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const kubeConfig = new KubeConfig();
  kubeConfig.loadFromClusterAndUser(
    {
      name: "c",
      server: url.origin,
      caData: Buffer.from(ca).toString("base64"),
      skipTLSVerify: false,
      ...(options.tlsServerName === undefined ? {} : { tlsServerName: options.tlsServerName }),
    },
    { name: "u", token: "secret" },
  );
  const clock = new FakeClock();
  const client = createKubeClient({ kubeConfig, userAgent: "test", clock });
  onTestFinished(() => {
    client.close();
    server.close();
  });
  return { url, clock, client, sessions, requests };
}

function answer(stream: ServerHttp2Stream): void {
  stream.respond();
  stream.end("{}");
}

/** Starts a watch, and resolves when it's open. `ended` resolves with the error that ends it. */
async function watch(client: HttpClient): Promise<{ ended: Promise<unknown> }> {
  const opened = Promise.withResolvers<void>();
  const { signal } = new AbortController();
  const events = client.watch(nodes, { resourceVersion: "1", signal, onOpen: opened.resolve });
  const ended = events[Symbol.asyncIterator]()
    .next()
    .catch((error: unknown) => error);
  await opened.promise;
  return { ended };
}

test("after a server error, watches move to an API server that is ready", async () => {
  const { client, clock, sessions, requests } = await connect({
    onRequest(stream) {
      stream.respond({ ":status": stream.session === sessions[0] ? 500 : 200 });
      stream.end("{}");
    },
  });
  const { ended } = await watch(client);
  await clock.advance(3_000);
  await expect(client.get(nodes, name)).rejects.toMatchObject({ code: 500 });
  await client.probe(1_000);
  expect(await ended).toMatchObject({ reason: "Replaced" });
  expect(requests.slice(2)).toEqual(["GET /readyz", "GET /readyz"]);
  await client.get(nodes, name);
});

test("watches, requests, and forks share one connection, and a probe is no request", async () => {
  const { client, sessions, requests } = await connect();
  await Promise.all(Array.from({ length: 17 }, () => watch(client)));
  await client.fork().patch(nodes, name, {});
  await client.probe(2_000);
  expect([sessions.length, requests.length]).toEqual([1, 18]);
});

test("watches that use up the server's streams don't block requests", async () => {
  const { client, sessions } = await connect({ maxConcurrentStreams: 4 });
  await Promise.all(Array.from({ length: 8 }, () => watch(client)));
  await client.get(nodes, name);
  expect(sessions).toHaveLength(3);
});

test("after GOAWAY, a write finishes, and watches move to a new connection", async () => {
  const writing = Promise.withResolvers<ServerHttp2Stream>();
  const { client, sessions } = await connect({ onRequest: writing.resolve });
  const { ended } = await watch(client);
  const created = client.create(nodes, { metadata: name });
  const stream = await writing.promise;
  sessions[0]?.goaway();
  expect(await ended).toMatchObject({ code: 0, reason: "Replaced" });
  await watch(client);
  answer(stream);
  expect(await created).toEqual({});
  expect(sessions).toHaveLength(2);
});

test("a POST is repeated if the server refused it, but not if the connection broke", async () => {
  const reactions = [
    (stream: ServerHttp2Stream) => stream.close(http2.constants.NGHTTP2_REFUSED_STREAM),
    (stream: ServerHttp2Stream) => stream.session?.destroy(),
  ];
  const { client, requests } = await connect({
    onRequest: (stream) => (reactions.shift() ?? answer)(stream),
  });
  await expect(client.create(nodes, { metadata: name })).rejects.toMatchObject({ code: 0 });
  expect(requests).toHaveLength(2);
  await client.create(nodes, { metadata: name });
});

test("the data of a response counts as a sign of life", async () => {
  const opened = Promise.withResolvers<ServerHttp2Stream>();
  const { url } = await connect({ onRequest: opened.resolve });
  const address = { host: url.hostname, port: Number(url.port) };
  const socket = tls.connect({ ...address, rejectUnauthorized: false, ALPNProtocols: ["h2"] });
  await once(socket, "secureConnect");
  const connection = await Http2Connection.open(url, socket, new AbortController().signal);
  onTestFinished(() => connection.close());
  const responding = connection.send({ method: "GET", path: "/" });
  const stream = await opened.promise;
  stream.respond();
  const { body } = await responding;
  const before = connection.received;
  stream.write("x");
  await once(body, "data");
  expect(connection.received).toBeGreaterThan(before);
});

test("a response that is larger than the flow control windows arrives whole", async () => {
  const large = { metadata: { name: "x".repeat(6_000_000) } };
  const { client } = await connect({
    onRequest(stream) {
      stream.respond();
      stream.end(JSON.stringify(large));
    },
  });
  expect((await client.get(nodes, name)).metadata.name).toHaveLength(6_000_000);
});

test("a closed client sends nothing: no retry, no queued write, and no new one", async () => {
  const { client, requests, sessions } = await connect({ onRequest: () => {} });
  const writes = Array.from({ length: 20 }, () => client.patch(nodes, name, {}));
  await expect.poll(() => requests.length, POLL).toBe(16);
  writes.push(client.fork().patch(nodes, name, {}));
  client.close();
  const results = await Promise.allSettled([...writes, client.patch(nodes, name, {})]);
  await expect.poll(() => sessions[0]?.destroyed, POLL).toBe(true);
  expect(results.filter(({ status }) => status === "rejected")).toHaveLength(22);
  expect([sessions.length, requests.length]).toEqual([1, 16]);
});

describe("certificates", () => {
  test.each([
    ["an intermediate CA without its root", { ca: pem.cluster }],
    ["a bundle whose first CA has the same name", { ca: pem.old + pem.cluster }],
    ["a bundle whose last CA has the same name", { ca: pem.cluster + pem.old }],
    ["the name in tls-server-name", { tlsServerName: "api" }],
  ])("accepts %s", async (_, options) => {
    const { client } = await connect(options);
    expect(await client.get(nodes, name)).toEqual({});
  });

  test.each([
    ["its CA's subject", { cert: pem.sameSubject }, "same subject"],
    ["its CA's subject, in a chain", { cert: pem.sameSubject + pem.cluster }, "same subject"],
    ["its CA's subject, and a wrong CA", { cert: pem.sameSubject, ca: pem.old }, "didn't sign it"],
    ["nsCertType=client", { cert: pem.client }, "nsCertType"],
  ])("says why it refuses a certificate with %s", async (_, options, cause) => {
    const { client, requests } = await connect(options);
    await expect(client.get(nodes, name)).rejects.toThrow(cause);
    expect(requests).toEqual([]);
  });

  test.each([
    ["another CA of the same name", { ca: pem.old + pem.old }],
    ["another name", { tlsServerName: "other" }],
    ["another IP address", { tlsServerName: "192.0.2.1" }],
  ])("refuses %s", async (_, options) => {
    const { client, requests } = await connect(options);
    await expect(client.get(nodes, name)).rejects.toMatchObject({ reason: "Unreachable" });
    expect(requests).toEqual([]);
  });
});
