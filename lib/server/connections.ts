/**
 * Limits the time and memory that a client of Herald's HTTP servers can use up. Anybody can connect
 * to these ports, and most of them share a thread with the program's real work. So all servers get
 * their connections, and their HTTP, from here:
 *
 * - A port limits its connections, its requests, and each client's new connections (`PortLimits`).
 * - In one iteration of the event loop, a port parses at most `CHUNKS_PER_ITERATION` chunks of its
 *   input.
 * - A connection carries one request at a time, and `MAX_REQUESTS` in all.
 * - Whenever the server waits for a client, there is a deadline.
 * - When a connection closes, all its responses count as done, whether or not they were sent.
 */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { createServer as createTlsServer, type SecureContextOptions } from "node:tls";
import { type Clock, systemClock, type Timer } from "../runtime/clock.ts";
import { StepQueue } from "../runtime/step-queue.ts";

/** How many clients a port serves at once. */
export interface PortLimits {
  /** Maximum number of open connections, and of requests in progress. */
  readonly connections: number;
  /**
   * Maximum number of new connections from one address in a second. Further ones are closed unread,
   * which is so quick that a flood doesn't keep the kubelet's probe waiting in the backlog.
   */
  readonly newPerSecond: number;
  /** Time for each step: the handshake, a request's headers, its body, and the response (ms). */
  readonly timeoutMs: number;
}

/**
 * The limits of a port that shares its thread with the program's real work. They leave room for the
 * kubelet's probes and a few scrapers. With higher ones, a flood takes more memory and CPU time
 * from that work.
 */
export const DEFAULT_LIMITS: PortLimits = { connections: 64, newPerSecond: 100, timeoutMs: 5_000 };
/** Maximum number of requests on one connection. Unread responses take the kernel's memory. */
export const MAX_REQUESTS = 100;
/**
 * The size of the chunks in which input is parsed. A chunk contains at most about 50 requests, TLS
 * records, or other things that take time.
 */
export const CHUNK_BYTES = 1024;
/**
 * The maximum number of chunks that a port parses in one iteration of the event loop. Node.js
 * accepts only one connection in each iteration, so long iterations would also keep the kubelet's
 * probes waiting.
 */
export const CHUNKS_PER_ITERATION = 4;

/** A complete HTTP response: its status code, content type, and body. */
export interface HttpResponse {
  readonly code: number;
  readonly type: string;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** A response in plain text. */
export function textResponse(code: number, body: string): HttpResponse {
  return { code, type: "text/plain; charset=utf-8", body };
}

/** The open connections of a port. */
export class Connections {
  /** The open sockets with their clients' addresses, the oldest first. */
  readonly #open = new Map<Socket, string | undefined>();
  readonly #limits: PortLimits;
  readonly #clock: Clock;
  /** The number of new connections from each address in the present second. */
  #recent = { second: 0, counts: new Map<string | undefined, number>() };

  constructor(limits: PortLimits = DEFAULT_LIMITS, clock: Clock = systemClock) {
    this.#limits = limits;
    this.#clock = clock;
  }

  /**
   * Adds a new connection, unless its client has opened too many in this second. Then it closes the
   * connection, and returns false.
   */
  admit(socket: Socket): boolean {
    const second = Math.floor(this.#clock.now() / 1000);
    if (second !== this.#recent.second) this.#recent = { second, counts: new Map() };
    const count = (this.#recent.counts.get(socket.remoteAddress) ?? 0) + 1;
    this.#recent.counts.set(socket.remoteAddress, count);
    const isAdmitted = count <= this.#limits.newPerSecond;
    if (isAdmitted) this.add(socket);
    else socket.destroy();
    return isAdmitted;
  }

  /**
   * Adds a connection. If there are then too many, closes the oldest one of the client that has the
   * most. Refusing the new one would let idle connections block the kubelet's probe or the API
   * server's call.
   */
  add(socket: Socket): void {
    this.#open.set(socket, socket.remoteAddress);
    socket.once("close", () => this.#open.delete(socket));
    if (this.#open.size <= this.#limits.connections) return;
    const byClient = Map.groupBy(this.#open.keys(), (each) => this.#open.get(each));
    const [oldest = socket] = [...byClient.values()].reduce((most, each) =>
      each.length > most.length ? each : most,
    );
    this.#open.delete(oldest);
    oldest.destroy();
  }

  close(): void {
    for (const socket of this.#open.keys()) socket.destroy();
  }
}

/** The request handler of an `HttpService`, its limits, and its TLS settings. */
export interface HttpServiceOptions {
  /**
   * Computes the response to a request. It must not reject. `done` resolves when the response has
   * been sent or the connection closes.
   */
  readonly answer: (request: IncomingMessage, done: Promise<void>) => Promise<HttpResponse>;
  /** The limits of the port. `DEFAULT_LIMITS` by default. */
  readonly limits?: PortLimits;
  /**
   * The TLS settings. Without them, the service speaks plain HTTP. With them, handshakes fail until
   * there is a certificate.
   */
  readonly tls?: SecureContextOptions;
  /** How long a connection may be idle after a response (ms). The port's timeout by default. */
  readonly idleMs?: number;
  readonly clock?: Clock;
}

/** Serves HTTP or HTTPS on the connections that it's given. */
export class HttpService {
  readonly #options: HttpServiceOptions;
  readonly #limits: PortLimits;
  /**
   * The HTTP parser. This server never listens, and gets its connections as streams. Its check of
   * the `Host` header is off, because Node.js would answer such a request itself, without these
   * limits.
   */
  readonly #http = createServer({ keepAliveTimeout: 0, requireHostHeader: false });
  readonly #tls: ReturnType<typeof createTlsServer> | undefined;
  readonly #clients = new WeakMap<Duplex, Client>();
  readonly #chunks = new StepQueue(CHUNKS_PER_ITERATION);
  /** The number of requests that `answer` works on. Their clients may have left. */
  #working = 0;

  /**
   * Creates the service, without opening a port.
   *
   * @throws Error when `tls` can't be used
   */
  constructor(options: HttpServiceOptions) {
    this.#options = options;
    this.#limits = options.limits ?? DEFAULT_LIMITS;
    // Node.js would answer a request with an unknown `Expect` header itself, without these limits.
    for (const event of ["request", "checkExpectation"]) {
      this.#http.on(event, (request, response) => void this.#respond(request, response));
    }
    if (options.tls === undefined) return;
    this.#tls = createTlsServer({
      ...options.tls,
      ALPNProtocols: ["http/1.1"],
      handshakeTimeout: this.#limits.timeoutMs,
    })
      .on("secureConnection", (socket) => this.#serve(inChunks(socket, this.#chunks)))
      .on("tlsClientError", (_error, socket) => socket.destroy());
  }

  /** Serves a TCP connection from which nothing has been read. `Connections` must have it too. */
  accept(socket: Socket): void {
    if (this.#tls === undefined) this.#serve(inChunks(socket, this.#chunks));
    else this.#tls.emit("connection", inChunks(socket, this.#chunks));
  }

  /**
   * Sets the certificate and key for new connections. Open connections continue.
   *
   * @throws Error when `cert` isn't a certificate
   */
  setCertificate(cert: string, key: string): void {
    this.#tls?.setSecureContext({ ...this.#options.tls, cert, key });
  }

  #serve(stream: Duplex): void {
    const { clock = systemClock } = this.#options;
    this.#clients.set(stream, new Client(stream, clock, this.#limits.timeoutMs));
    this.#http.emit("connection", stream);
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const client = this.#clients.get(request.socket);
    if (client?.begin(request) !== true) return;
    const { code, type, body, headers } = await this.#answer(request, client.done(response));
    client.end();
    response.once("finish", () => client.idle(this.#options.idleMs ?? this.#limits.timeoutMs));
    // Close the connection after its last allowed request, and also if the handler has answered
    // without reading the whole body, which saves reading the rest.
    const isLast = !request.complete || client.requests === MAX_REQUESTS;
    response.writeHead(code, {
      ...headers,
      ...(isLast ? { connection: "close" } : {}),
      "content-type": type,
      "content-length": Buffer.byteLength(body),
      "x-content-type-options": "nosniff",
    });
    response.end(request.method === "HEAD" ? undefined : body);
  }

  async #answer(request: IncomingMessage, done: Promise<void>): Promise<HttpResponse> {
    if (this.#working >= this.#limits.connections) {
      return textResponse(503, "too many requests at once\n");
    }
    this.#working++;
    return this.#options.answer(request, done).finally(() => this.#working--);
  }
}

/** The requests and the deadline of one connection. */
class Client {
  readonly #stream: Duplex;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  /** The request that has no answer yet. */
  #request: IncomingMessage | undefined;
  /** For each response that isn't sent yet: the function that resolves its `done`. */
  readonly #unsent = new Set<() => void>();
  #deadline: Timer | undefined;
  requests = 0;

  constructor(stream: Duplex, clock: Clock, timeoutMs: number) {
    this.#stream = stream;
    this.#timeoutMs = timeoutMs;
    this.#clock = clock;
    stream.once("close", () => {
      this.#deadline?.cancel();
      for (const resolve of this.#unsent) resolve();
    });
    this.#wait(this.#timeoutMs);
  }

  /**
   * Records the start of a request. If the client hasn't waited for the previous answer, or has
   * sent too many requests, closes the connection and returns false.
   */
  begin(request: IncomingMessage): boolean {
    if (this.#request !== undefined || this.requests === MAX_REQUESTS) this.#stream.destroy();
    if (this.#stream.destroyed) return false;
    this.#request = request;
    this.requests++;
    this.#wait(this.#timeoutMs);
    return true;
  }

  /**
   * Resolves when the response has been sent or the connection closes. The response's own events
   * aren't enough: after a CONNECT, Node.js emits none for responses that wait behind another one.
   */
  done(response: ServerResponse): Promise<void> {
    return new Promise((resolve) => {
      this.#unsent.add(resolve);
      response.once("finish", () => {
        this.#unsent.delete(resolve);
        resolve();
      });
    });
  }

  /** Records that the answer is ready, and starts the deadline for the client to read it. */
  end(): void {
    this.#request = undefined;
    this.#wait(this.#timeoutMs);
  }

  /**
   * Records that the answer was sent, and closes the connection after `ms` without a request. The
   * next request may have begun already.
   */
  idle(ms: number): void {
    if (this.#request === undefined) this.#wait(ms);
  }

  #wait(ms: number): void {
    this.#deadline?.cancel();
    if (this.#stream.destroyed) return;
    this.#deadline = this.#clock.after(ms, () => {
      // The deadline is only for the client. After a complete request, the delay is the server's
      // own.
      if (this.#request?.complete !== true) this.#stream.destroy();
    });
  }
}

/**
 * Wraps a socket in a stream that passes its input on in small chunks, at the pace of `queue`.
 * Given the socket itself, Node.js parses megabytes at once, and doesn't stop when the socket is
 * destroyed.
 */
function inChunks(socket: Duplex, queue: StepQueue): Duplex {
  let isWanted = false;
  const pass = (): void => {
    if (!isWanted) return;
    const chunk: Buffer | null = socket.read(CHUNK_BYTES) ?? socket.read();
    if (chunk === null && !socket.readableEnded) return;
    isWanted = false;
    queue.add(() => chunked.destroyed || chunked.push(chunk));
  };
  const chunked = new Duplex({
    readableHighWaterMark: CHUNK_BYTES,
    read() {
      isWanted = true;
      pass();
    },
    write: (chunk, _encoding, done) => socket.write(chunk, done),
    // Otherwise the client could go on sending after the last response.
    final: (done) => socket.end(() => done(void socket.destroy())),
    destroy: (_error, done) => done(void socket.destroy()),
  });
  // A client may end its side before the last chunk has been read.
  socket.allowHalfOpen = true;
  socket.on("readable", pass).on("end", pass);
  socket.on("error", () => chunked.destroy()).on("close", () => chunked.destroy());
  return chunked;
}
