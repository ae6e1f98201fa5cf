/**
 * The HTTPS server of the admission webhooks: JSON in a POST, JSON in the response. Clients aren't
 * authenticated, so every size, duration, and count is limited.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { Socket } from "node:net";
import type { SecureContextOptions } from "node:tls";
import { messageOf } from "../../lib/error-message.ts";
import type { IssuedCertificate } from "../../lib/server/certificates.ts";
import { limitConnections } from "../../lib/server/http-server.ts";
import type { TlsSettings } from "../../lib/server/tls-settings.ts";

/**
 * Maximum size of one body (bytes). An AdmissionReview has an object twice, with 1.5 MiB each at
 * most.
 */
export const MAX_BODY_BYTES = 4 * 1024 * 1024;
/**
 * Maximum number of JSON values in one body. In memory, an empty object takes 56 bytes and a new
 * key 200.
 */
export const MAX_VALUES = 200_000;
/** Maximum total size of the bodies that are being read or answered (bytes). */
export const MAX_BODIES_BYTES = 16 * 1024 * 1024;
/** Time to send a whole request (milliseconds). */
const REQUEST_MS = 10_000;
/**
 * The API server closes an idle connection after 90 s. Waiting longer avoids closing it while a
 * request is on its way.
 */
const KEEP_ALIVE_MS = 120_000;

/** An answer other than 200; the message goes to the client as plain text. */
export class HttpRefusal extends Error {
  override readonly name = "HttpRefusal";
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** Gets the parsed body of a request, and returns the body of the response. */
export type JsonRoute = (body: unknown) => object | Promise<object>;

export interface JsonServerOptions {
  readonly certificate: IssuedCertificate;
  readonly tls?: Omit<TlsSettings, "key">;
  /** REQUEST_MS unless a test says otherwise. */
  readonly requestMs?: number;
  /** By path. An HttpRefusal is answered with its own code, any other error with 500. */
  readonly routes: ReadonlyMap<string, JsonRoute>;
  /** Called for an error that isn't an HttpRefusal. */
  readonly onError?: (path: string, error: unknown) => void;
}

export interface JsonServer {
  /** Serves a TCP connection from which nothing has been read. */
  accept(socket: Socket): void;
  /**
   * New connections see this certificate; open ones continue.
   *
   * @throws Error when it isn't a certificate
   */
  setCertificate(certificate: IssuedCertificate): void;
}

/**
 * Creates a server without a port. It gets its connections from the controller.
 *
 * @throws Error when the certificate can't be used
 */
export function createJsonServer(options: JsonServerOptions): JsonServer {
  const { certificate, tls, requestMs = REQUEST_MS } = options;
  const contextOf = ({
    certificatePem,
    privateKeyPem,
  }: IssuedCertificate): SecureContextOptions => ({
    cert: certificatePem,
    key: privateKeyPem,
    ...(tls === undefined
      ? {}
      : { minVersion: tls.minVersion, ciphers: tls.ciphers, ecdhCurve: tls.ecdhCurve }),
  });
  const times = {
    handshakeTimeout: REQUEST_MS,
    requestTimeout: requestMs,
    headersTimeout: requestMs,
    connectionsCheckingInterval: 1_000,
    keepAliveTimeout: KEEP_ALIVE_MS,
  };
  const responder = new Responder(options);
  const server = createServer(
    { ...contextOf(certificate), ...times },
    (request, response) => void responder.respond(request, response),
  );
  limitConnections(server);
  // Node.js enforces the timeouts of requests only after this event.
  server.emit("listening");
  return {
    accept: (socket) => server.emit("connection", socket),
    setCertificate: (next) => server.setSecureContext(contextOf(next)),
  };
}

class Responder {
  readonly #options: JsonServerOptions;
  /** Connections with a request that has no answer yet. */
  readonly #busy = new WeakSet<Socket>();
  /** Bytes of all bodies in memory. */
  #bytes = 0;

  constructor(options: JsonServerOptions) {
    this.#options = options;
  }

  async respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { socket } = request;
    // Reject HTTP pipelining, which Node.js allows and the API server never uses.
    if (this.#busy.has(socket)) {
      socket.destroy();
      return;
    }
    this.#busy.add(socket);
    const path = (request.url ?? "").split("?", 1)[0] ?? "";
    let code = 200;
    let type = "application/json";
    let text: string;
    try {
      text = await this.#answer(path, request);
    } catch (error) {
      // The client has gone, perhaps in the middle of its body.
      if (socket.destroyed) return;
      code = error instanceof HttpRefusal ? error.code : 500;
      type = "text/plain; charset=utf-8";
      text = `${messageOf(error)}\n`;
      if (!(error instanceof HttpRefusal)) this.#options.onError?.(path, error);
    }
    this.#busy.delete(socket);
    // The rest of a body that was refused isn't worth reading.
    if (!request.readableEnded) response.setHeader("connection", "close");
    response.writeHead(code, {
      "content-type": type,
      "content-length": Buffer.byteLength(text),
      "x-content-type-options": "nosniff",
    });
    response.end(text);
    request.resume();
  }

  /** @throws HttpRefusal, or what the route throws */
  async #answer(path: string, request: IncomingMessage): Promise<string> {
    const route = this.#options.routes.get(path);
    if (route === undefined) throw new HttpRefusal(404, "not found");
    if (request.method !== "POST") throw new HttpRefusal(405, "only POST");
    if (!/^application\/json\b/i.test(request.headers["content-type"] ?? "")) {
      throw new HttpRefusal(415, "content-type must be application/json");
    }
    const chunks: Buffer[] = [];
    let bytes = 0;
    try {
      for await (const chunk of request as AsyncIterable<Buffer>) {
        chunks.push(chunk);
        bytes += chunk.length;
        this.#bytes += chunk.length;
        if (bytes > MAX_BODY_BYTES) {
          throw new HttpRefusal(413, `the body is longer than ${MAX_BODY_BYTES} bytes`);
        }
        if (this.#bytes > MAX_BODIES_BYTES) throw new HttpRefusal(503, "too many requests at once");
      }
      return JSON.stringify(await route(parse(Buffer.concat(chunks))));
    } finally {
      this.#bytes -= bytes;
    }
  }
}

/** @throws HttpRefusal */
function parse(body: Buffer): unknown {
  let values = 1;
  // Each value but the first follows one of these: , [ {
  for (const byte of body) if (byte === 0x2c || byte === 0x5b || byte === 0x7b) values++;
  if (values > MAX_VALUES) {
    throw new HttpRefusal(413, `the body has more than ${MAX_VALUES} values`);
  }
  try {
    return JSON.parse(body.toString("utf8"));
  } catch (error) {
    const reason = messageOf(error);
    throw new HttpRefusal(400, `the body isn't JSON: ${reason}`);
  }
}
