import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { connect, Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { FakeClock } from "../runtime/clock-fake.ts";
import {
  Connections,
  DEFAULT_LIMITS,
  type HttpResponse,
  HttpService,
  MAX_REQUESTS,
  CHUNK_BYTES,
  CHUNKS_PER_ITERATION,
  textResponse,
} from "./connections.ts";
import { listen } from "./http-server.ts";

const host = "127.0.0.1";
const GET = "GET / HTTP/1.1\r\nhost: x\r\n\r\n";
const IDLE_MS = 60_000;
const { connections: MAX_CONNECTIONS, newPerSecond: MAX_NEW_PER_SECOND } = DEFAULT_LIMITS;
const OK = textResponse(200, "ok");

const post = (length: number): string => GET.replace("\r\n", `\r\ncontent-length: ${length}\r\n`);

interface Fixture {
  readonly clock: FakeClock;
  /** The requests that have reached `answer`. */
  readonly requests: readonly IncomingMessage[];
  /** Connects and sends. Resolves when the server has accepted the connection. */
  readonly open: (sent?: string, localAddress?: string) => Promise<Socket>;
  /** The positions of the connections that the server has closed. */
  readonly closed: () => number[];
}

async function start(answer = async (_request: IncomingMessage) => OK): Promise<Fixture> {
  const clock = new FakeClock();
  const requests: IncomingMessage[] = [];
  /** The server's ends of the connections. */
  const accepted: Socket[] = [];
  const http = new HttpService({
    answer(request) {
      requests.push(request);
      return answer(request);
    },
    idleMs: IDLE_MS,
    clock,
  });
  const accept = (socket: Socket): void => {
    accepted.push(socket);
    http.accept(socket);
  };
  const server = await listen({ purpose: "tests", host, port: 0, service: { accept } });
  onTestFinished(() => server.close());
  const open = async (sent = "", localAddress = host): Promise<Socket> => {
    const before = accepted.length;
    const socket = connect({ host, port: server.port, localAddress }).on("error", () => {});
    onTestFinished(() => void socket.destroy());
    socket.write(sent);
    await expect.poll(() => accepted.length, { interval: 1 }).toBe(before + 1);
    return socket;
  };
  const closed = (): number[] => accepted.flatMap((each, index) => (each.destroyed ? [index] : []));
  return { clock, requests, open, closed };
}

async function reply(socket: Socket): Promise<string> {
  return String((await once(socket, "data"))[0]);
}

const never = (): Promise<HttpResponse> => new Promise(() => {});

test.each([GET, GET.replace("\r\n", "\r\nexpect: more\r\n"), "GET / HTTP/1.1\r\n\r\n"])(
  "closes a connection that sends a request before the last one is answered: %j",
  async (request) => {
    const { open, closed, requests } = await start(never);
    await open(request.repeat(1_000));
    await expect.poll(closed).toEqual([0]);
    expect(requests).toHaveLength(1);
  },
);

test("parses only a few chunks of all connections in each iteration", async () => {
  const [CLIENTS, BYTES] = [3 * CHUNKS_PER_ITERATION, 20 * CHUNK_BYTES];
  const { open, requests } = await start(never);
  const sockets: Socket[] = [];
  while (sockets.length < CLIENTS) sockets.push(await open(post(BYTES)));
  await expect.poll(() => requests.length).toBe(CLIENTS);
  let parsed = 0;
  for (const request of requests) request.on("data", ({ length }: Buffer) => (parsed += length));
  for (const socket of sockets) socket.write("a".repeat(BYTES));
  for (let before = 0; before < CLIENTS * BYTES; before = parsed) {
    await new Promise(setImmediate);
    expect(parsed - before).toBeLessThanOrEqual(CHUNKS_PER_ITERATION * CHUNK_BYTES);
  }
});

test("answers a client that has ended its side", async () => {
  const socket = await (await start()).open();
  expect(await reply(socket.end(GET))).toMatch(/^HTTP\/1.1 200/);
});

test("closes a connection after its last request, or with a body that nobody reads", async () => {
  const { open, closed } = await start();
  const socket = await open();
  for (let number = 1; number <= MAX_REQUESTS; number++) {
    socket.write(GET);
    expect((await reply(socket)).includes("connection: close")).toBe(number === MAX_REQUESTS);
  }
  expect(await reply(await open(post(1)))).toMatch(/^HTTP\/1.1 200/);
  await expect.poll(closed).toEqual([0, 1]);
});

test("waits for a client until a deadline, and for an answer as long as it takes", async () => {
  const { open, closed, clock, requests } = await start(never);
  for (const sent of ["", GET.slice(0, -2), post(1), GET]) await open(sent);
  await expect.poll(() => requests.length).toBe(2);
  await clock.advance(DEFAULT_LIMITS.timeoutMs - 1);
  expect(closed()).toEqual([]);
  await clock.advance(IDLE_MS);
  expect(closed()).toEqual([0, 1, 2]);
});

test("closes an idle connection, even if it sends empty lines", async () => {
  const { open, closed, clock } = await start();
  const socket = await open(GET);
  await reply(socket);
  await clock.advance(IDLE_MS - 1);
  expect(closed()).toEqual([]);
  await new Promise((resolve) => socket.write("\r\n", resolve));
  await clock.advance(1);
  expect(closed()).toEqual([0]);
});

test("works on a limited number of requests, also if their clients have left", async () => {
  const release = Promise.withResolvers<HttpResponse>();
  const { open, requests } = await start(() => release.promise);
  for (let number = 0; number < MAX_CONNECTIONS; number++) (await open(GET)).end();
  await expect.poll(() => requests.length).toBe(MAX_CONNECTIONS);
  expect(await reply(await open(GET))).toMatch(/^HTTP\/1.1 503/);
  release.resolve(OK);
  expect(await reply(await open(GET))).toMatch(/^HTTP\/1.1 200/);
});

test("a client that opens too many connections is refused for the rest of the second", async () => {
  const clock = new FakeClock();
  const connections = new Connections(DEFAULT_LIMITS, clock);
  const admits = (value: string): boolean =>
    connections.admit(Object.defineProperty(new Socket(), "remoteAddress", { value }));
  const flood = Array.from({ length: MAX_NEW_PER_SECOND + 1 }, () => admits("192.0.2.66"));
  expect(flood.indexOf(false)).toBe(MAX_NEW_PER_SECOND);
  expect(admits("192.0.2.1")).toBe(true);
  await clock.advance(1_000);
  expect(admits("192.0.2.66")).toBe(true);
});

// Only Linux has a second IPv4 address on loopback.
test.runIf(process.platform === "linux")(
  "a new connection closes the oldest one of the client that has the most",
  async () => {
    const { open, closed } = await start();
    await open("", "127.0.0.2");
    for (let number = 0; number < MAX_CONNECTIONS; number++) await open();
    expect(await reply(await open(GET))).toMatch(/^HTTP\/1.1 200/);
    expect(closed()).toEqual([1, 2]);
  },
);
