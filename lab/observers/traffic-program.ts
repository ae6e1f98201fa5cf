/**
 * Sends traffic to some addresses, and prints an `Attempt` for each new connection, each request on
 * an open one, and each UDP request. When its standard input ends, it uses each open connection
 * once more, so that it notices every broken one, and waits for the results of all attempts. A
 * line of input is a time (Unix ms) until which the open connections send nothing.
 *
 * Usage: `node traffic-program.ts LOAD`, with a complete `Load` as JSON
 */
import { spawnSync } from "node:child_process";
import { createSocket, type Socket } from "node:dgram";
import { connect, isIPv6 } from "node:net";
import { setPriority } from "node:os";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { BackendAnswer } from "../kubelet/backend-server.ts";
import type { Attempt, Load } from "./traffic.ts";

/**
 * The timeout for the handshake of a connection that stays open. After it, the program starts a new
 * connection, because the kernel would repeat its SYN at growing intervals.
 */
const RECONNECT_MS = 1_000;
/** A UDP request is lost after this time. On a busy machine, a pod can take seconds to answer. */
const UDP_TIMEOUT_MS = 5_000;
/**
 * How far the sender of UDP requests catches up after a delay. Requests that are overdue by more
 * than this time are never sent.
 */
const MAX_CATCH_UP_MS = 10;
/** Room for the UDP answers that arrive while this process is paused. The kernel limits it. */
const RECEIVE_BUFFER_BYTES = 1 << 20;

const load = JSON.parse(process.argv[2] ?? "") as Required<Load>;
let isEnding = false;
let idleUntil = 0;
createInterface({ input: process.stdin })
  .on("line", (line) => (idleUntil = Number(line)))
  .on("close", () => (isEnding = true));

for (let slot = 0; slot < load.openConnections; slot++) void keepOpen(slot);
if (load.perSecond > 0) void openNewConnections();
if (load.udpPerSecond > 0) {
  // UDP requests look for outages of milliseconds, which a client that waits for a CPU would miss.
  setPriority(-15);
  for (const address of load.addresses) void sendUdpRequests(address);
}

async function openNewConnections(): Promise<void> {
  for (;;) {
    if (isEnding) return;
    const sentAt = Date.now();
    if (load.forgetsNeighbors) forgetNeighbors();
    for (const address of load.addresses) void useNewConnection(address, sentAt);
    await sleep(1000 / load.perSecond);
  }
}

function forgetNeighbors(): void {
  // If earlier connections can still be waiting for a neighbor's MAC, flush only resolved entries.
  // Flushing an incomplete entry would drop the packets that are queued on it.
  const overlaps = load.timeoutMs > 1000 / load.perSecond;
  const states = overlaps ? ["reachable", "stale", "delay", "probe"] : [];
  spawnSync("ip", ["neigh", "flush", "all", ...states.flatMap((state) => ["nud", state])]);
}

async function useNewConnection(address: string, sentAt: number): Promise<void> {
  const connection = dial(address);
  let error = await connection.established(load.timeoutMs);
  for (let count = 0; count < load.requests && error === undefined; count++) {
    if (count > 0) await sleep(load.pauseMs);
    error = await connection.request(load.timeoutMs);
  }
  connection.close();
  print({ address, sentAt, error });
}

async function keepOpen(slot: number): Promise<void> {
  const address = load.addresses[slot % load.addresses.length] ?? "";
  await sleep((slot / load.openConnections) * load.pauseMs);
  for (;;) {
    await useOpenConnection(address, slot);
    if (isEnding) return;
    await sleep(load.pauseMs);
  }
}

/** Sends requests on one connection until it fails, or until the program ends. */
async function useOpenConnection(address: string, slot: number): Promise<void> {
  const connection = dial(address);
  let error = await connection.established(RECONNECT_MS);
  for (let hasWorked = false; ; hasWorked = true) {
    const isLast = isEnding;
    const sentAt = Date.now();
    error ??= await connection.request(load.silenceMs);
    print({ address, slot, sentAt, error, isCut: hasWorked && error !== undefined });
    if (error !== undefined || isLast) return connection.close();
    await sleep(Math.max(load.pauseMs, idleUntil - Date.now()));
  }
}

/** Sends numbered UDP requests, round-robin over the sockets. The answer repeats the number. */
async function sendUdpRequests(address: string): Promise<void> {
  const pending = new Map<string, (error?: string) => void>();
  const sockets = Array.from({ length: load.udpSockets }, () =>
    openUdpSocket(address, ({ echo = "" }) => pending.get(echo)?.()),
  );
  let dueAt = performance.now();
  for (let count = 0; ; count++) {
    if (isEnding) return;
    const request = String(count);
    const sentAt = Date.now();
    const finish = (error?: string): void => {
      clearTimeout(timer);
      if (pending.delete(request)) print({ address, isUdp: true, sentAt, error });
    };
    // After a pause of this process, timers run before the events of sockets.
    const timer = setTimeout(() => setImmediate(finish, "timeout"), UDP_TIMEOUT_MS);
    pending.set(request, finish);
    sockets[count % sockets.length]?.send(request, load.udpPort, address);
    // A late timer must not lower the rate, and a long pause must not cause a burst.
    dueAt = Math.max(dueAt + 1000 / load.udpPerSecond, performance.now() - MAX_CATCH_UP_MS);
    const waitMs = dueAt - performance.now();
    if (waitMs > 0) await sleep(waitMs);
  }
}

function openUdpSocket(address: string, onAnswer: (answer: BackendAnswer) => void): Socket {
  const type = isIPv6(address) ? "udp6" : "udp4";
  const socket = createSocket({ type, recvBufferSize: RECEIVE_BUFFER_BYTES });
  socket.on("message", (message) => onAnswer(JSON.parse(message.toString()) as BackendAnswer));
  // A request that can't be sent runs into its timeout.
  socket.on("error", () => undefined);
  // Only the timers of pending requests keep the process alive.
  return socket.unref();
}

/** A TCP connection to a pod. Each step returns why it failed, or undefined if it succeeded. */
interface Connection {
  established(timeoutMs: number): Promise<string | undefined>;
  request(timeoutMs: number): Promise<string | undefined>;
  close(): void;
}

/**
 * Opens a connection with a minimal HTTP client of its own, because `node:http` would silently
 * replace a connection that is reset between two requests.
 */
function dial(host: string): Connection {
  const socket = connect({ host, port: load.port, noDelay: true }).setEncoding("utf8");
  const failure = Promise.withResolvers<string>();
  let step = Promise.withResolvers<string | undefined>();
  let answer = "";
  socket.on("connect", () => step.resolve(undefined));
  socket.on("end", () => failure.resolve("closed by the server"));
  socket.on("error", ({ code, message }: NodeJS.ErrnoException) =>
    failure.resolve(code ?? message),
  );
  socket.on("data", (text: string) => {
    answer += text;
    if (!answer.startsWith("HTTP/1.1 200")) failure.resolve(answer.split("\r")[0] ?? "");
    // Each backend answers with one line of JSON.
    else if (answer.endsWith("}\n")) step.resolve(undefined);
  });
  const finish = (timeoutMs: number): Promise<string | undefined> => {
    const { promise, resolve } = step;
    // After a pause of this process, timers run before the events of sockets.
    const timer = setTimeout(() => setImmediate(resolve, "timeout"), timeoutMs);
    return Promise.race([failure.promise, promise]).finally(() => clearTimeout(timer));
  };
  return {
    established: finish,
    request(timeoutMs) {
      step = Promise.withResolvers();
      answer = "";
      socket.write("GET / HTTP/1.1\r\nHost: web\r\n\r\n");
      return finish(timeoutMs);
    },
    // A reset leaves no connection in TIME_WAIT.
    close: () => void (socket.readyState === "open" ? socket.resetAndDestroy() : socket.destroy()),
  };
}

function print(attempt: Omit<Attempt, "endedAt">): void {
  process.stdout.write(`${JSON.stringify({ ...attempt, endedAt: Date.now() })}\n`);
}
