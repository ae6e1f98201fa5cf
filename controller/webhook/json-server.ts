/**
 * The HTTPS server of the admission webhooks: JSON in a POST, JSON in the response. Clients aren't
 * authenticated, so this file limits the size of the bodies. The limits on connections are in
 * `lib/server/connections.ts`.
 */
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { messageOf } from "../../lib/error-message.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import type { IssuedCertificate } from "../../lib/server/certificates.ts";
import {
  Connections,
  type HttpResponse,
  HttpService,
  textResponse,
} from "../../lib/server/connections.ts";
import type { TlsSettings } from "../../lib/server/tls-settings.ts";
import { WEBHOOK_LIMITS } from "./port-limits.ts";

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
/**
 * Maximum total size of the bodies that are being read or answered (bytes). It bounds the memory
 * that clients can take. A request beyond it gets a 503, so it must leave room for several bodies
 * of the maximum size.
 */
export const MAX_BODIES_BYTES = 16 * 1024 * 1024;
/** A parsed body counts with at least this size for each of its values (bytes). */
const VALUE_BYTES = Math.floor(MAX_BODIES_BYTES / MAX_VALUES);
/**
 * How long an idle connection stays open (milliseconds). The API server closes its end after 90 s.
 * Waiting longer than that avoids closing a connection while a request is on its way.
 */
const KEEP_ALIVE_MS = 120_000;
/** Shortest time between two calls of `onError`, because any client can cause errors (ms). */
export const ERROR_INTERVAL_MS = 10_000;

/** An error that becomes an HTTP response with this status code, and the message as plain text. */
export class HttpRefusal extends Error {
  override readonly name = "HttpRefusal";
  readonly code: number;

  constructor(code: number, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** Gets the parsed body of a request, and returns the body of the response. */
export type JsonRoute = (body: unknown) => object | Promise<object>;

/** The certificate and the request handlers of a `JsonServer`. */
export interface JsonServerOptions {
  readonly certificate: IssuedCertificate;
  readonly tls?: Omit<TlsSettings, "key">;
  readonly clock: Clock;
  /** The handlers, by path. An HttpRefusal gets its own status code, any other error 500. */
  readonly routes: ReadonlyMap<string, JsonRoute>;
  /** Called for an error that isn't an HttpRefusal, at most once in ERROR_INTERVAL_MS. */
  readonly onError?: (path: string, error: unknown) => void;
}

/** An HTTPS server for JSON requests. It doesn't listen itself, but is handed its connections. */
export interface JsonServer {
  /** Serves a TCP connection from which nothing has been read. */
  accept(socket: Socket): void;
  /**
   * Replaces the certificate for new connections. Open connections continue.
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
  const { certificate, tls, clock } = options;
  const responder = new Responder(options);
  const connections = new Connections(WEBHOOK_LIMITS);
  const service = new HttpService({
    answer: (request, done) => responder.answer(request, done),
    limits: WEBHOOK_LIMITS,
    idleMs: KEEP_ALIVE_MS,
    clock,
    tls: {
      cert: certificate.certificatePem,
      key: certificate.privateKeyPem,
      ...(tls && { minVersion: tls.minVersion, ciphers: tls.ciphers, ecdhCurve: tls.ecdhCurve }),
    },
  });
  return {
    accept(socket) {
      connections.add(socket);
      service.accept(socket);
    },
    setCertificate: (next) => service.setCertificate(next.certificatePem, next.privateKeyPem),
  };
}

/**
 * Sets how many bytes of memory one request takes now, out of the budget for all requests.
 *
 * @throws HttpRefusal if all requests together take too many
 */
type Reserve = (bytes: number) => void;

class Responder {
  readonly #options: JsonServerOptions;
  /** Bytes of all bodies in memory. */
  #bytes = 0;
  #reportedAt = -Infinity;

  constructor(options: JsonServerOptions) {
    this.#options = options;
  }

  async answer(request: IncomingMessage, done: Promise<void>): Promise<HttpResponse> {
    const { socket } = request;
    const [path = ""] = (request.url ?? "").split("?", 1);
    let reserved = 0;
    const reserve: Reserve = (bytes) => {
      this.#bytes += bytes - reserved;
      reserved = bytes;
      if (this.#bytes > MAX_BODIES_BYTES) throw new HttpRefusal(503, "too many requests at once");
    };
    try {
      const route = this.#routeOf(path, request);
      const result = await route(parse(await readBody(request, reserve), reserve));
      return { code: 200, type: "application/json", body: JSON.stringify(result) };
    } catch (error) {
      if (error instanceof HttpRefusal) return textResponse(error.code, `${error.message}\n`);
      // A client can go away in the middle of its body.
      if (!socket.destroyed) this.#report(path, error);
      return textResponse(500, `${messageOf(error)}\n`);
    } finally {
      // The response can be as large as the request, and its client may not read it.
      void done.then(() => (this.#bytes -= reserved));
    }
  }

  #report(path: string, error: unknown): void {
    const { clock, onError } = this.#options;
    if (clock.now() < this.#reportedAt + ERROR_INTERVAL_MS) return;
    this.#reportedAt = clock.now();
    onError?.(path, error);
  }

  /**
   * Finds the handler of a request.
   *
   * @throws HttpRefusal for an unknown path, and for anything but a POST of JSON
   */
  #routeOf(path: string, request: IncomingMessage): JsonRoute {
    const route = this.#options.routes.get(path);
    if (route === undefined) throw new HttpRefusal(404, "not found");
    if (request.method !== "POST") throw new HttpRefusal(405, "only POST");
    if (!/^application\/json\b/i.test(request.headers["content-type"] ?? "")) {
      throw new HttpRefusal(415, "content-type must be application/json");
    }
    return route;
  }
}

/**
 * Reads the body of a request, and reserves memory as it grows.
 *
 * @throws HttpRefusal if the body is too large, or Error if the client goes away
 */
async function readBody(request: IncomingMessage, reserve: Reserve): Promise<Buffer> {
  // One buffer that doubles, because a list of tiny chunks takes far more memory than their bytes.
  let body = Buffer.alloc(0);
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    const end = bytes + chunk.length;
    if (end > MAX_BODY_BYTES) {
      throw new HttpRefusal(413, `the body is longer than ${MAX_BODY_BYTES} bytes`);
    }
    if (end > body.length) {
      const size = 2 ** Math.ceil(Math.log2(end));
      reserve(size);
      body = Buffer.concat([body], size);
    }
    bytes += chunk.copy(body, bytes);
  }
  return body.subarray(0, bytes);
}

/**
 * Parses a body as JSON, after estimating how much memory the result takes.
 *
 * @throws HttpRefusal if the body has too many values, or isn't JSON
 */
function parse(body: Buffer, reserve: Reserve): unknown {
  let values = 1;
  // Each value but the first follows one of these: , [ {
  for (const byte of body) if (byte === 0x2c || byte === 0x5b || byte === 0x7b) values++;
  if (values > MAX_VALUES) {
    throw new HttpRefusal(413, `the body has more than ${MAX_VALUES} values`);
  }
  reserve(Math.max(body.length, values * VALUE_BYTES));
  try {
    return JSON.parse(body.toString("utf8"));
  } catch (error) {
    const reason = messageOf(error);
    throw new HttpRefusal(400, `the body isn't JSON: ${reason}`, { cause: error });
  }
}
