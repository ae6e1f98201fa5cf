/**
 * Node.js loads this module into both threads of an unchanged speaker, and into a controller. It
 * reads their memory, and skips their idle time. Clocks advance only with the work that is done, so
 * a slow machine takes longer, but starves no program.
 */

import { subscribe } from "node:diagnostics_channel";
import { readdirSync } from "node:fs";
import type { ServerResponse } from "node:http";
import http2 from "node:http2";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { getHeapSpaceStatistics } from "node:v8";
import { getEnvironmentData, isMainThread, setEnvironmentData } from "node:worker_threads";
import type { Reading } from "./growth.ts";
import { mallocBytesInUse } from "./malloc.ts";

/** A request to this module, which arrives as JSON on the Unix socket `ENDURANCE_SOCKET`. */
export type Command =
  /** Runs the main thread's timers of the next `ms` milliseconds. */
  | { readonly kind: "skip"; readonly ms: number }
  /** From now on, advances the packet thread's clock by `ms` in each iteration of its loop. */
  | { readonly kind: "accelerate"; readonly ms: number }
  /** Answers with a `Reading`. */
  | { readonly kind: "read" };

/** The positions in the memory that both threads share. */
const SLOT = { state: 0, heap: 1, code: 2, msPerIteration: 3 };
/** The values of `SLOT.state`. The packet thread is parked while the main thread reads malloc. */
const STATE = { running: 0, asked: 1, parked: 2 };
const MAX_PARKED_MS = 2_000;
/** The API server skips no time, so it has to end each watch sooner than usual. */
const WATCH_TIMEOUT = "timeoutSeconds=4";

const shared = isMainThread
  ? new Int32Array(new SharedArrayBuffer(16))
  : (getEnvironmentData("endurance") as Int32Array);
const program = /(speaker|controller)\.mjs$/.exec(process.argv[1] ?? "")?.[1];
const timers = new Map<unknown, { readonly at: number; readonly run: () => void }>();
const work = { pings: 0, watches: 0, leaseWrites: 0, probes: 0, scrapes: 0 };
/** No time is skipped while a request is open, so that no timeout fires early. */
const openRequests = new Set<object>();

const { uptime } = process;
let skippedMs = 0;
process.uptime = () => uptime() + skippedMs / 1000;
const now = (): number => process.uptime() * 1000;

if (!isMainThread) {
  observePacketThread();
} else if (program !== undefined) {
  setEnvironmentData("endurance", shared);
  observeTimers();
  observeServers();
  observeApiClient();
  const server = createServer((socket) => {
    socket.unref().on("error", () => socket.destroy());
    socket.on("data", async (text) => {
      const answer = await obey(JSON.parse(String(text)) as Command);
      socket.write(JSON.stringify(answer ?? null));
    });
  });
  server.listen(process.env["ENDURANCE_SOCKET"]).unref();
}

async function obey(command: Command): Promise<Reading | undefined> {
  if (command.kind === "read") return read();
  if (command.kind === "skip") await skipTo(now() + command.ms);
  else Atomics.store(shared, SLOT.msPerIteration, command.ms);
  return undefined;
}

async function read(): Promise<Reading> {
  if (program === "speaker") Atomics.store(shared, SLOT.state, STATE.asked);
  do await untilIdle();
  while (Atomics.load(shared, SLOT.state) === STATE.asked);
  const { heap, code } = heapAfterCollection();
  const used = {
    malloc: mallocBytesInUse(),
    heap,
    packetHeap: Atomics.load(shared, SLOT.heap),
    code: code + Atomics.load(shared, SLOT.code),
    descriptors: readdirSync("/proc/self/fd").length,
  };
  Atomics.store(shared, SLOT.state, STATE.running);
  Atomics.notify(shared, SLOT.state);
  return { used, work: { ...work, seconds: process.uptime() } };
}

/** The bytes of this thread's live data, and of its compiled code. */
function heapAfterCollection(): { heap: number; code: number } {
  // The second collection frees what the finalizers of the first have released.
  globalThis.gc?.();
  globalThis.gc?.();
  const bytes = { heap: 0, code: 0 };
  for (const space of getHeapSpaceStatistics()) {
    bytes[/code|trusted/.test(space.space_name) ? "code" : "heap"] += space.space_used_size;
  }
  return bytes;
}

/** The packet thread runs no timers, but its heartbeat reads hrtime once in each iteration. */
function observePacketThread(): void {
  const { bigint } = process.hrtime;
  process.hrtime.bigint = () => {
    skippedMs += Atomics.load(shared, SLOT.msPerIteration);
    if (Atomics.load(shared, SLOT.state) === STATE.asked) {
      const { heap, code } = heapAfterCollection();
      Atomics.store(shared, SLOT.heap, heap);
      Atomics.store(shared, SLOT.code, code);
      Atomics.store(shared, SLOT.state, STATE.parked);
      Atomics.wait(shared, SLOT.state, STATE.parked, MAX_PARKED_MS);
    }
    return bigint();
  };
}

function observeTimers(): void {
  const { setTimeout: set, clearTimeout: clear } = globalThis;
  globalThis.clearTimeout = (timer) => {
    timers.delete(timer);
    clear(timer);
  };
  globalThis.setTimeout = ((callback: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) => {
    const run = (): void => {
      clearTimeout(timer);
      callback(...args);
    };
    const timer = set(run, ms);
    timers.set(timer, { at: now() + ms, run });
    return timer;
  }) as typeof setTimeout;
  // After a skip, a timer is due before Node.js would run it.
  setInterval(() => {
    while (runNextTimer(now()));
  }, 50).unref();
}

async function skipTo(end: number): Promise<void> {
  do await untilIdle();
  while (runNextTimer(end));
}

/** Advances the clock to the next timer, and runs it. Returns false if `end` comes first. */
function runNextTimer(end: number): boolean {
  let next: { readonly at: number; readonly run?: () => void } = { at: end };
  for (const timer of timers.values()) if (timer.at < next.at) next = timer;
  skippedMs += Math.max(0, next.at - now());
  next.run?.();
  return next.run !== undefined;
}

async function untilIdle(): Promise<void> {
  do await sleep(1);
  while (openRequests.size > 0);
}

function observeServers(): void {
  subscribe("http.server.request.start", (message) => {
    const { response } = message as { response: ServerResponse };
    openRequests.add(response);
    response.once("close", () => {
      openRequests.delete(response);
      if (response.statusCode !== 200) return;
      work[response.req.url === "/metrics" ? "scrapes" : "probes"]++;
    });
  });
}

function observeApiClient(): void {
  const { connect } = http2;
  http2.connect = ((...args: Parameters<typeof connect>) => {
    const session = connect(...args);
    const ping = session.ping.bind(session);
    const request = session.request.bind(session);
    session.ping = ((callback: (error: Error | null) => void) => {
      work.pings++;
      openRequests.add(callback);
      return ping((error) => {
        openRequests.delete(callback);
        callback(error);
      });
    }) as typeof ping;
    session.request = (headers: http2.OutgoingHttpHeaders, options) => {
      const path = String(headers[":path"]).replace(/timeoutSeconds=\d+/, WATCH_TIMEOUT);
      if (path.includes("watch=")) work.watches++;
      if (path.includes("/leases") && headers[":method"] !== "GET") work.leaseWrites++;
      const stream = request({ ...headers, ":path": path }, options);
      const end = (): boolean => openRequests.delete(stream);
      openRequests.add(stream);
      return stream.once("response", end).once("close", end);
    };
    return session;
  }) as typeof connect;
}
