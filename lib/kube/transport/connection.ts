/** What HTTP/2 and HTTP/1.1 have in common, for the code that sends requests and monitors them. */
import type { Readable } from "node:stream";

/** An HTTP request to the API server. */
export interface ConnectionRequest {
  readonly method: "GET" | "POST" | "PATCH" | "DELETE";
  /** Path and query below the server's own address. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /**
   * Whether the request is a watch, whose response lasts for minutes. The connection may end it
   * early, because the caller can resume it.
   */
  readonly isWatch?: boolean;
  /** Aborts the request and its response. */
  readonly signal?: AbortSignal | undefined;
}

/** An HTTP response whose headers have arrived. Its body may still be on its way. */
export interface ConnectionResponse {
  readonly code: number;
  readonly retryAfter: string | undefined;
  readonly body: Readable & { setTimeout(ms: number, onIdle: () => void): unknown };
  /** Whether pings show that the connection of this response is alive. */
  readonly isMonitored: boolean;
}

/** The callbacks through which a connection reports changes of its state. */
export interface ConnectionListener {
  /**
   * Called when the connection accepts no more requests. `isOrderly` is true if the server has
   * asked for a new connection with GOAWAY, and false if the connection was lost.
   */
  onEnd(isOrderly: boolean): void;
  /** Called when the connection's `needsPings` has changed. */
  onActivity(): void;
}

/** One HTTP/2 connection, or a pool of HTTP/1.1 connections. */
export interface Connection {
  listener: ConnectionListener | undefined;
  /** Whether the server's limit of streams allows another request. */
  readonly hasRoom: boolean;
  /**
   * Whether responses are pending, and only regular pings can show that their connection is
   * alive.
   */
  readonly needsPings: boolean;
  /**
   * A number that grows whenever data arrives. Like the answer to a ping, data proves the server
   * alive.
   */
  readonly received: number;
  readonly isClosed: boolean;
  /** Sends a request, and resolves when the response's headers arrive. */
  send(request: ConnectionRequest): Promise<ConnectionResponse>;
  /** Pings the server, and resolves when it answers. There is no timeout. */
  ping(): Promise<void>;
  /** Ends all requests, and sends nothing more. */
  close(): void;
}

/**
 * An error for a request whose connection ended before the response began. The server may have
 * acted on the request.
 */
export class StaleConnection extends Error {}

/**
 * An error for a request that the server didn't act on, so that even a POST is safe to repeat. RFC
 * 9113 §8.7.
 */
export class RefusedStream extends StaleConnection {}

/** The path on the server, which may have a prefix, as behind Rancher's proxy. */
export function pathOn(server: URL, path: string): string {
  return server.pathname.replace(/\/$/, "") + path;
}
