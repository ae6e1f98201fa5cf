import { once } from "node:events";
import { request as httpsRequest } from "node:https";
import type { Socket } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import { afterEach, beforeAll, describe, expect, test } from "vitest";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { makeCertificate } from "../../lib/server/certificate-maker.ts";
import type { IssuedCertificate } from "../../lib/server/certificates.ts";
import { type HttpServer, listen } from "../../lib/server/http-server.ts";
import {
  createJsonServer,
  ERROR_INTERVAL_MS,
  HttpRefusal,
  type JsonRoute,
  type JsonServer,
  type JsonServerOptions,
  MAX_BODIES_BYTES,
  MAX_BODY_BYTES,
  MAX_VALUES,
} from "./json-server.ts";

const HOST = "127.0.0.1";
let certificates: IssuedCertificate[] = [];
let server: (JsonServer & HttpServer) | undefined;

beforeAll(async () => {
  // OpenSSL looks for an issuer by name, so their first names differ.
  certificates = await Promise.all(
    ["one", "two"].map((name) => makeCertificate({ names: [name, HOST] })),
  );
});
afterEach(async () => {
  await server?.close();
  server = undefined;
});

function certificate(index: number): IssuedCertificate {
  const found = certificates[index];
  expect.assert(found !== undefined);
  return found;
}

async function start(
  routes: Record<string, JsonRoute>,
  rest: Partial<JsonServerOptions> = {},
): Promise<{ readonly accepted: readonly Socket[] }> {
  const json = createJsonServer({
    certificate: certificate(0),
    clock: new FakeClock(),
    routes: new Map(Object.entries(routes)),
    ...rest,
  });
  const accepted: Socket[] = [];
  const accept = (socket: Socket): void => {
    accepted.push(socket);
    json.accept(socket);
  };
  const listening = await listen({ purpose: "tests", host: HOST, port: 0, service: { accept } });
  server = { ...json, ...listening };
  return { accepted };
}

interface Sent {
  readonly path?: string;
  readonly method?: string;
  readonly type?: string;
  readonly body?: string | Buffer;
  /** If set, the client sends the headers at once, and the body when this promise resolves. */
  readonly sendBodyAfter?: Promise<unknown>;
}

async function send({
  path = "/",
  method = "POST",
  type = "application/json",
  body = "{}",
  sendBodyAfter,
}: Sent = {}): Promise<{ code: number; text: string }> {
  return new Promise((resolve, reject) => {
    const call = httpsRequest(
      {
        host: HOST,
        port: server?.port,
        path,
        method,
        ca: certificates.map(({ certificatePem }) => certificatePem),
        headers: { "content-type": type, "content-length": Buffer.byteLength(body) },
      },
      (response) => {
        const chunks: Buffer[] = [];
        response.on("data", (chunk: Buffer) => chunks.push(chunk));
        response.on("end", () =>
          resolve({ code: response.statusCode ?? 0, text: Buffer.concat(chunks).toString() }),
        );
      },
    );
    call.on("error", reject);
    call.flushHeaders();
    void (sendBodyAfter ?? Promise.resolve()).then(() => call.end(body));
  });
}

/** The start of a raw request, up to a body of this length. */
function postHeader(length: number): string {
  const fields = ["host: x", "content-type: application/json", `content-length: ${length}`];
  return `POST / HTTP/1.1\r\n${fields.join("\r\n")}\r\n\r\n`;
}

describe("the JSON server", () => {
  test("answers what a route says to what was sent", async () => {
    await start({ "/double": async (body) => ({ duplicates: 2 * (body as { n: number }).n }) });
    expect(await send({ path: "/double?timeout=5s", body: '{"n":21}' })).toEqual({
      code: 200,
      text: '{"duplicates":42}',
    });
    expect(
      await send({ path: "/double", type: "application/json; charset=utf-8", body: '{"n":1}' }),
    ).toMatchObject({ code: 200 });
  });

  test.each<[Sent, number, string]>([
    [{ path: "/other" }, 404, "not found"],
    [{ method: "GET", body: "" }, 405, "only POST"],
    [{ type: "text/plain" }, 415, "content-type must be application/json"],
    [{ body: "{" }, 400, "the body isn't JSON"],
    [{ body: "" }, 400, "the body isn't JSON"],
    [{ path: "/refuse" }, 422, "not this"],
    [{ path: "/fail" }, 500, "broken"],
    [{ body: Buffer.alloc(MAX_BODY_BYTES + 1, " ") }, 413, "longer than"],
    [{ body: `[${"{},".repeat(MAX_VALUES)}{}]` }, 413, "values"],
  ])("refuses with a clear message: %o", async (sent, code, text) => {
    const told: string[] = [];
    const routes = {
      "/": () => ({}),
      "/refuse": () => {
        throw new HttpRefusal(422, "not this");
      },
      "/fail": () => Promise.reject(new Error("broken")),
    };
    await start(routes, { onError: (path) => told.push(path) });
    expect(await send(sent)).toEqual({ code, text: expect.stringContaining(text) });
    expect(told).toStrictEqual(code === 500 ? ["/fail"] : []);
    expect(await send(), "and continues").toMatchObject({ code: 200 });
  });

  test.each([
    ["long", JSON.stringify("x".repeat(MAX_BODY_BYTES - 2))],
    ["intricate", JSON.stringify(Array.from({ length: MAX_VALUES / 4 - 1 }, () => 0))],
  ])("limits the memory for %s bodies, and accepts more afterwards", async (_, body) => {
    const release = Promise.withResolvers<void>();
    let inside = 0;
    const wait: JsonRoute = async () => {
      inside++;
      await release.promise;
      return {};
    };
    await start({ "/": wait, "/next": () => ({}) });
    const large = Array.from({ length: MAX_BODIES_BYTES / MAX_BODY_BYTES }, () => send({ body }));
    await expect.poll(() => inside).toBe(large.length);
    expect(await send({ path: "/next", body: `[${"0,".repeat(3_000)}0]` })).toMatchObject({
      code: 503,
    });
    release.resolve();
    await Promise.allSettled(large);
    expect(await send({ path: "/next" })).toMatchObject({ code: 200 });
  });

  test("counts back the bodies of clients that go away", async () => {
    await start({ "/": () => ({}) });
    const port = server?.port ?? 0;
    for (let client = 0; client < 4; client++) {
      const socket = await open(port);
      socket.write(postHeader(MAX_BODY_BYTES) + "x".repeat(MAX_BODY_BYTES - 1));
      await new Promise<void>((resolve) => socket.once("drain", resolve));
      socket.destroy();
    }
    const body = JSON.stringify("x".repeat(MAX_BODY_BYTES - 2));
    await expect.poll(async () => (await send({ body })).code).toBe(200);
  });

  test("counts back unsent responses when their connection ends", async () => {
    let answered = 0;
    const { accepted } = await start({ "/": () => ({ number: ++answered }) });
    const socket = await open(server?.port ?? 0);
    socket.write(`${postHeader(2)}{}`);
    await once(socket, "data");
    // As if the client read nothing, and the kernel's buffers were full.
    accepted[0]?.cork();
    const body = `[${"0,".repeat(MAX_VALUES / 4)}0]`;
    for (const number of [2, 3, 4]) {
      socket.write(postHeader(body.length) + body);
      await expect.poll(() => answered).toBe(number);
    }
    const largest = { body: `[${"0,".repeat(MAX_VALUES - 2)}0]` };
    expect((await send(largest)).code).toBe(503);
    // For a CONNECT, Node.js closes the connection, but not the responses in its queue.
    socket.write("CONNECT a:1 HTTP/1.1\r\n\r\n");
    await expect.poll(() => accepted[0]?.destroyed).toBe(true);
    expect((await send(largest)).code).toBe(200);
  });

  test("reports few errors, however many a client causes", async () => {
    const clock = new FakeClock();
    const told: string[] = [];
    await start({ "/": (body) => ({ body }) }, { clock, onError: (path) => told.push(path) });
    const tooDeep = { body: "[".repeat(50_000) + "]".repeat(50_000) };
    for (const ms of [0, ERROR_INTERVAL_MS - 1, 1]) {
      await clock.advance(ms);
      expect(await send(tooDeep)).toMatchObject({ code: 500 });
    }
    expect(told).toHaveLength(2);
  });

  test("shows a new certificate to new connections, and keeps the open ones", async () => {
    await start({ "/": () => ({}) });
    const early = await open(server?.port ?? 0);
    expect(shown(early)).toBe(0);
    server?.setCertificate(certificate(1));
    const late = await open(server?.port ?? 0);
    expect(shown(late)).toBe(1);
    early.write(`${postHeader(2)}{}`);
    const answer = await new Promise<Buffer>((resolve) => void early.once("data", resolve));
    expect(answer.toString()).toMatch(/^HTTP\/1.1 200/);
    expect(() =>
      server?.setCertificate({ certificatePem: "nonsense", privateKeyPem: "nonsense" }),
    ).toThrow();
    expect(shown(await open(server?.port ?? 0))).toBe(1);
    early.destroy();
    late.destroy();
  });

  test("keeps to the TLS version that is asked for", async () => {
    const settings = {
      minVersion: "TLSv1.3",
      ciphers: "TLS_AES_128_GCM_SHA256",
      ecdhCurve: "X25519",
    } as const;
    await start({ "/": () => ({}) }, { tls: settings });
    await expect(open(server?.port ?? 0, "TLSv1.2")).rejects.toThrow(/protocol version/);
    const socket = await open(server?.port ?? 0);
    expect(socket.getCipher().standardName).toBe("TLS_AES_128_GCM_SHA256");
    socket.destroy();
  });
});

function open(port: number, maxVersion?: "TLSv1.2"): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const socket = connect(
      {
        host: HOST,
        port,
        ca: certificates.map(({ certificatePem }) => certificatePem),
        ...(maxVersion === undefined ? {} : { maxVersion }),
      },
      () => resolve(socket),
    );
    socket.once("error", reject);
  });
}

/** The index in `certificates` of the certificate that the server presents. */
function shown(socket: TLSSocket): number {
  // Node.js returns the peer's certificate only once, so read it before the search.
  const peer = socket.getPeerX509Certificate()?.toString().trim();
  return certificates.findIndex(({ certificatePem }) => certificatePem.trim() === peer);
}
