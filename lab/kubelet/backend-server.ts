/**
 * The server that stands in for application pods, in their network namespace. It answers HTTP on
 * each TCP port, and echoes on each UDP port. There is one process per node, or per pod with an
 * overlay. It reads one `BackendCommand` per line from standard input, and ends when that input
 * ends.
 */

import { createSocket } from "node:dgram";
import type { EventEmitter } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, isIPv6 } from "node:net";
import { createInterface } from "node:readline";

/**
 * A command for this server: the complete list of endpoints to serve from now on. The server prints
 * a line when it has opened them.
 */
export interface BackendCommand {
  readonly endpoints: readonly BackendEndpoint[];
}

/** A port of a pod at one of its addresses. */
export interface BackendEndpoint {
  readonly pod: string;
  readonly node: string;
  readonly address: string;
  readonly port: number;
  readonly protocol: "TCP" | "UDP";
}

/** The answer of a pod: one line of JSON for HTTP, and the same with the received text for UDP. */
export interface BackendAnswer {
  readonly pod: string;
  readonly node: string;
  /** Address and port of the client as the pod sees them. */
  readonly client: string;
  readonly clientPort: number;
  /** The pod's address that the client used. */
  readonly address: string;
  readonly port: number;
  readonly path?: string;
  readonly echo?: string;
}

/** The served endpoints, and functions that stop them. */
const open = new Map<string, Served>();

interface Served {
  /** Resolves when the socket listens, or has failed to. */
  readonly settled: Promise<void>;
  close(): void;
}

async function handleCommand(command: BackendCommand): Promise<void> {
  const wanted = new Map(command.endpoints.map((endpoint) => [keyOf(endpoint), endpoint]));
  for (const [key, served] of open) {
    if (wanted.has(key)) continue;
    served.close();
    open.delete(key);
  }
  for (const [key, endpoint] of wanted) {
    if (!open.has(key)) {
      open.set(key, endpoint.protocol === "TCP" ? serveHttp(endpoint) : serveUdp(endpoint));
    }
  }
  await Promise.all([...open.values()].map((served) => served.settled));
  console.log("listening");
}

function keyOf(endpoint: BackendEndpoint): string {
  return `${endpoint.protocol} ${endpoint.address} ${endpoint.port} ${endpoint.pod}`;
}

function serveHttp(endpoint: BackendEndpoint): Served {
  const server = createServer((request, response) => {
    const answer: BackendAnswer = {
      pod: endpoint.pod,
      node: endpoint.node,
      client: request.socket.remoteAddress ?? "",
      clientPort: request.socket.remotePort ?? 0,
      address: endpoint.address,
      port: endpoint.port,
      path: request.url ?? "",
    };
    response.setHeader("Content-Type", "application/json");
    response.end(`${JSON.stringify(answer)}\n`);
  });
  // Node.js would close an idle connection after 5 s, but on a busy machine, a client can be later
  // than that.
  server.keepAliveTimeout = 60_000;
  const settled = settledOf(server, endpoint);
  server.listen({ host: endpoint.address, port: endpoint.port, exclusive: true });
  // Running requests still get their answer.
  return { settled, close: () => void server.close().closeIdleConnections() };
}

function serveUdp(endpoint: BackendEndpoint): Served {
  const socket = createSocket({ type: isIPv6(endpoint.address) ? "udp6" : "udp4" });
  const settled = settledOf(socket, endpoint);
  socket.on("message", (message, client) => {
    const local: AddressInfo = socket.address();
    const answer: BackendAnswer = {
      pod: endpoint.pod,
      node: endpoint.node,
      client: client.address,
      clientPort: client.port,
      address: local.address,
      port: local.port,
      echo: message.toString(),
    };
    socket.send(JSON.stringify(answer), client.port, client.address);
  });
  socket.bind({ address: endpoint.address, port: endpoint.port });
  return { settled, close: () => void socket.close() };
}

function settledOf(server: EventEmitter, endpoint: BackendEndpoint): Promise<void> {
  return new Promise((resolve) => {
    server.once("listening", () => resolve());
    server.on("error", (error: Error) => {
      console.error(`${keyOf(endpoint)}: ${error.message}`);
      // The next command retries.
      open.delete(keyOf(endpoint));
      resolve();
    });
  });
}

const commands = createInterface({ input: process.stdin });
commands.on("line", (line) => void handleCommand(JSON.parse(line) as BackendCommand));
commands.on("close", () => process.exit(0));
