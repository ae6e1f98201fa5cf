/** What HTTP/2 and HTTP/1.1 have in common, for the code that sends requests and monitors them. */
import type { Readable } from "node:stream";

export interface ConnectionRequest {
  readonly method: "GET" | "POST" | "PATCH" | "DELETE";
  /** Path and query below the server's own address. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** The response lasts for minutes, and the caller can resume it. */
  readonly isWatch?: boolean;
  /** Ends the request and its response. */
  readonly signal?: AbortSignal | undefined;
}

export interface ConnectionResponse {
  readonly code: number;
  readonly retryAfter: string | undefined;
  readonly body: Readable & { setTimeout(ms: number, onIdle: () => void): unknown };
  /** Whether pings show that the connection of this response is alive. */
  readonly isMonitored: boolean;
}

export interface ConnectionListener {
  /** The connection accepts no more requests. `isOrderly`: the server asked for a new connection. */
  onEnd(isOrderly: boolean): void;
  /** `needsPings` has changed. */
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
  /** Resolves when the response begins. */
  send(request: ConnectionRequest): Promise<ConnectionResponse>;
  /** Resolves when the server answers. Has no timeout. */
  ping(): Promise<void>;
  /** Ends all requests, and sends nothing more. */
  close(): void;
}

/** The connection ended before the response began. The server may have acted on the request. */
export class StaleConnection extends Error {}

/** The server didn't act on the request, so even a POST is safe to repeat. RFC 9113 §8.7. */
export class RefusedStream extends StaleConnection {}

/** The path on the server, which may have a prefix, as behind Rancher's proxy. */
export function pathOn(server: URL, path: string): string {
  return server.pathname.replace(/\/$/, "") + path;
}
