/** One HTTP/2 connection to the API server. RFC 9113. */
import { once } from "node:events";
import http2, { type ClientHttp2Session, type ClientHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import {
  type Connection,
  type ConnectionListener,
  type ConnectionRequest,
  type ConnectionResponse,
  pathOn,
  RefusedStream,
  StaleConnection,
} from "./connection.ts";

/**
 * The flow control window of a stream (bytes). The connection's window is larger, so that one large
 * list can't fill it, and watches and pings wait for at most one stream's window.
 */
const STREAM_WINDOW = 512 * 1024;
const CONNECTION_WINDOW = 8 * STREAM_WINDOW;
/**
 * Node.js refuses streams while its buffers exceed this size (megabytes). It must be well above the
 * connection's window, so that large lists don't make other requests fail.
 */
const MAX_SESSION_MB = 64;

/** A `Connection` that sends all requests and pings over one HTTP/2 session. */
export class Http2Connection implements Connection {
  listener: ConnectionListener | undefined;
  readonly #server: URL;
  readonly #socket: Socket;
  readonly #session: ClientHttp2Session;
  /** The watches whose response has begun. */
  readonly #watches = new Set<ClientHttp2Stream>();
  #streams = 0;

  /**
   * Starts HTTP/2 on a connected socket. Resolves when the server has sent its settings, which
   * include the limit of streams.
   */
  static async open(server: URL, socket: Socket, signal: AbortSignal): Promise<Http2Connection> {
    const connection = new Http2Connection(server, socket);
    const session = connection.#session;
    const closed = once(session, "close").then(() => {
      throw new Error("the server closed the connection");
    });
    await Promise.race([once(session, "remoteSettings", { signal }), closed]);
    session.setLocalWindowSize(CONNECTION_WINDOW);
    // An idle connection must not keep the process running. While a request or ping is pending, its
    // timer does.
    session.unref();
    return connection;
  }

  private constructor(server: URL, socket: Socket) {
    this.#server = server;
    this.#socket = socket;
    this.#session = http2.connect(server.origin, {
      createConnection: () => socket,
      settings: { enablePush: false, initialWindowSize: STREAM_WINDOW },
      maxSessionMemory: MAX_SESSION_MB,
    });
    const onLost = (): void => this.listener?.onEnd(false);
    this.#session.on("error", onLost).on("close", onLost);
    this.#session.on("goaway", (code: number) => {
      this.listener?.onEnd(code === http2.constants.NGHTTP2_NO_ERROR);
      // Node.js can't ping after GOAWAY, so watches must move. Other requests may finish.
      for (const watch of this.#watches) watch.destroy();
    });
  }

  get hasRoom(): boolean {
    return this.#streams < (this.#session.remoteSettings?.maxConcurrentStreams ?? Infinity);
  }

  get needsPings(): boolean {
    return this.#streams > 0;
  }

  get received(): number {
    return this.#socket.bytesRead;
  }

  get isClosed(): boolean {
    return this.#session.destroyed;
  }

  send({
    method,
    path,
    headers,
    body,
    isWatch,
    signal,
  }: ConnectionRequest): Promise<ConnectionResponse> {
    return new Promise((resolve, reject) => {
      if (this.#hasEnded) throw this.#lost(new RefusedStream("the connection has ended"));
      const target = { ":authority": this.#server.host, ":path": pathOn(this.#server, path) };
      const stream = this.#session.request(
        { ":method": method, ...target, ...headers },
        { endStream: body === undefined, ...(signal === undefined ? {} : { signal }) },
      );
      let failure: Error | undefined;
      stream.on("error", (error) => (failure = error));
      stream.once("close", () => {
        this.#watches.delete(stream);
        this.#count(-1);
        reject(this.#whyClosed(stream, failure));
      });
      stream.once("response", ({ ":status": code = 0, "retry-after": retryAfter }) => {
        resolve({ code, retryAfter, body: stream, isMonitored: true });
        if (isWatch !== true || code !== 200) return;
        this.#watches.add(stream);
        if (this.#hasEnded) stream.destroy();
      });
      this.#count(1);
      if (body !== undefined) stream.end(body);
    });
  }

  ping(): Promise<void> {
    return new Promise((resolve, reject) => {
      const fail = (): void => reject(new StaleConnection("the connection has ended"));
      if (this.#hasEnded) fail();
      else this.#session.ping((error) => (error === null ? resolve() : fail()));
    });
  }

  close(): void {
    // The socket comes first, because the session would send the frames that it has queued.
    this.#socket.destroy();
    this.#session.destroy();
  }

  get #hasEnded(): boolean {
    return this.#session.closed || this.#session.destroyed;
  }

  #count(change: 1 | -1): void {
    const before = this.needsPings;
    this.#streams += change;
    if (this.needsPings !== before) this.listener?.onActivity();
  }

  #whyClosed(stream: ClientHttp2Stream, failure: Error | undefined): Error {
    const message = failure?.message ?? "the connection ended before the response";
    const options = failure && { cause: failure };
    if (stream.rstCode === http2.constants.NGHTTP2_REFUSED_STREAM) {
      return new RefusedStream(message, options);
    }
    if (this.#hasEnded) return this.#lost(new StaleConnection(message, options));
    return new Error(message, options);
  }

  /**
   * Tells the listener that the connection has ended. Streams end before the session reports its
   * own end, and a retry in between must not get this connection again.
   */
  #lost(error: StaleConnection): StaleConnection {
    this.listener?.onEnd(false);
    return error;
  }
}
