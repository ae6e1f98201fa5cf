/** The server for health probes, over plain HTTP, and what all of Herald's servers share. */
import { createServer, type IncomingMessage, type RequestListener } from "node:http";
import type { Server, Socket } from "node:net";
import { messageOf } from "../error-message.ts";

/** Says what is wrong, in a few words, or undefined when all is well. Must not throw. */
export type HealthCheck = () => string | undefined;

export interface HttpServer {
  /** The port in use. */
  readonly port: number;
  close(): Promise<void>;
}

export interface HealthServerOptions {
  /** By default, all addresses: the kubelet probes the pod's first IP, which may be IPv6. */
  readonly host?: string;
  readonly port: number;
  readonly liveness: Readonly<Record<string, HealthCheck>>;
  readonly readiness: Readonly<Record<string, HealthCheck>>;
}

/** Maximum number of open connections of one server. */
const MAX_CONNECTIONS = 64;
/** Time for a whole request, and how often Node checks it (milliseconds). */
export const SERVER_LIMITS = {
  requestTimeout: 5_000,
  headersTimeout: 5_000,
  connectionsCheckingInterval: 1_000,
} as const;

/**
 * Serves /healthz and /readyz: 200 "ok", or 503 with a line `name: what is wrong` for each failed
 * check. Port 0 picks a free one. Rejects with an Error whose message is a sentence when the port
 * can't be used.
 */
export async function startHealthServer(options: HealthServerOptions): Promise<HttpServer> {
  const { host, port, liveness, readiness } = options;
  const routes = new Map([
    ["/healthz", () => checked(liveness)],
    ["/readyz", () => checked(readiness)],
  ]);
  return listen({
    purpose: "health probes",
    host,
    port,
    server: createServer(SERVER_LIMITS, listenerOf(routes)),
  });
}

export interface HttpResponse {
  readonly code: number;
  readonly type: string;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export type Route = (request: IncomingMessage) => HttpResponse | Promise<HttpResponse>;

/** A response in plain text. */
export function text(code: number, body: string): HttpResponse {
  return { code, type: "text/plain; charset=utf-8", body };
}

function checked(checks: Readonly<Record<string, HealthCheck>>): HttpResponse {
  const problems = Object.entries(checks).flatMap(([name, check]) => {
    const problem = check();
    return problem === undefined ? [] : [`${name}: ${problem}\n`];
  });
  return problems.length === 0 ? text(200, "ok\n") : text(503, problems.join(""));
}

/** Serves GET and HEAD on `routes`, and POST on `actions`. Everything else gets 404 or 405. */
export function listenerOf(
  routes: ReadonlyMap<string, Route>,
  actions: ReadonlyMap<string, Route> = new Map(),
): RequestListener {
  const byMethod = new Map([
    ["GET", routes],
    ["HEAD", routes],
    ["POST", actions],
  ]);
  return async (request, response) => {
    const [path = ""] = (request.url ?? "").split("?", 1);
    const route = byMethod.get(request.method ?? "")?.get(path);
    const { code, type, body, headers } = await respondTo(
      request,
      route ?? (routes.has(path) ? onlyGet : notFound),
    );
    response.writeHead(code, {
      ...headers,
      "content-type": type,
      "content-length": Buffer.byteLength(body),
      "x-content-type-options": "nosniff",
    });
    response.end(request.method === "HEAD" ? undefined : body);
    // No route reads a body, and an unread one would block the connection.
    request.resume();
  };
}

const onlyGet: Route = () => text(405, "only GET\n");
const notFound: Route = () => text(404, "not found\n");

async function respondTo(request: IncomingMessage, route: Route): Promise<HttpResponse> {
  try {
    return await route(request);
  } catch (error) {
    return text(500, `${messageOf(error)}\n`);
  }
}

export interface ListenOptions {
  /** What the port serves, for error messages. */
  readonly purpose: string;
  readonly host?: string | undefined;
  readonly port: number;
  readonly server: Server;
}

/**
 * Keeps at most MAX_CONNECTIONS open: a new one closes the oldest. Refusing the new one would let a
 * client with that many idle connections block the kubelet's probe or the API server's call.
 *
 * @returns the open connections, always up to date
 */
export function limitConnections(server: Server): ReadonlySet<Socket> {
  const connections = new Set<Socket>();
  server.on("connection", (socket: Socket) => {
    connections.add(socket);
    socket.once("close", () => connections.delete(socket));
    const [oldest] = connections;
    if (connections.size <= MAX_CONNECTIONS || oldest === undefined) return;
    connections.delete(oldest);
    oldest.destroy();
  });
  return connections;
}

/**
 * Opens the port of a server, and limits its connections. Rejects with an Error whose message is a
 * sentence when the port can't be used.
 */
export async function listen({ purpose, host, port, server }: ListenOptions): Promise<HttpServer> {
  const connections = limitConnections(server);
  await new Promise<void>((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => {
      const place = host === undefined ? `port ${port}` : `${host}:${port}`;
      const problem = LISTEN_PROBLEMS[error.code ?? ""] ?? error.message;
      reject(new Error(`Cannot serve ${purpose} on ${place}: ${problem}`, { cause: error }));
    });
    // Without a host Node listens for both families, or for IPv4 where the kernel has no IPv6.
    server.listen(host === undefined ? { port } : { host, port }, resolve);
  });
  const address = server.address();
  return {
    port: typeof address === "object" && address !== null ? address.port : port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        for (const socket of connections) socket.destroy();
      }),
  };
}

const LISTEN_PROBLEMS: Readonly<Record<string, string>> = {
  EADDRINUSE: "another process uses the port.",
  EACCES: "permission denied. Choose a port above 1023.",
  EADDRNOTAVAIL: "this node doesn't have that IP address.",
};
