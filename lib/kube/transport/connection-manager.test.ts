import { once } from "node:events";
import { expect, test } from "vitest";
import { FakeClock } from "../../runtime/clock-fake.ts";
import { type MonitoredConnection, ConnectionManager } from "./connection-manager.ts";
import type {
  Connection,
  ConnectionListener,
  ConnectionRequest,
  ConnectionResponse,
} from "./connection.ts";
import type { DialOptions } from "./dial.ts";

/**
 * A fake API server. A dead one completes no TCP handshake. A stalled one does, because its kernel
 * runs.
 */
class Server {
  state: "up" | "stalled" | "dead" = "up";
  readyz: number | "hangs" = 200;
  requests = 0;
  handshakes = 0;
  readonly #backlog: (() => void)[] = [];

  async answer(): Promise<void> {
    if (this.state !== "up") await new Promise<void>((resolve) => this.#backlog.push(resolve));
  }

  resume(): void {
    this.state = "up";
    for (const answer of this.#backlog.splice(0)) answer();
  }
}

class FakeConnection implements Connection {
  listener: ConnectionListener | undefined;
  hasRoom = true;
  needsPings = true;
  received = 0;
  isClosed = false;
  pings = 0;
  readonly server: Server;

  constructor(server: Server) {
    this.server = server;
  }

  async send({ signal }: ConnectionRequest): Promise<ConnectionResponse> {
    this.server.requests += 1;
    if (this.server.readyz === "hangs") throw await once(signal ?? expect.unreachable(), "abort");
    return { code: this.server.readyz, body: { resume() {} } } as ConnectionResponse;
  }

  async ping(): Promise<void> {
    this.pings += 1;
    await this.server.answer();
    this.received += 1;
  }

  close(): void {
    this.isClosed = true;
  }
}

interface ConnectionManagerFixture {
  readonly clock: FakeClock;
  readonly manager: ConnectionManager;
  readonly connections: readonly FakeConnection[];
  readonly count: { dials: number };
  /** The first connection as the manager sees it. `connection` is the fake behind it. */
  readonly first: MonitoredConnection;
  readonly connection: FakeConnection;
}

/**
 * Creates a manager that is connected to the first server. Each later dial reaches the next server,
 * or else the last one.
 */
async function connect(...servers: [Server, ...Server[]]): Promise<ConnectionManagerFixture> {
  const clock = new FakeClock();
  const connections: FakeConnection[] = [];
  const count = { dials: 0 };
  const dial = async ({ signal, onConnected }: DialOptions): Promise<Connection> => {
    const server = servers[Math.min(count.dials++, servers.length - 1)] ?? servers[0];
    if (server.state !== "dead") onConnected();
    await server.answer();
    await Promise.resolve();
    signal.throwIfAborted();
    server.handshakes += 1;
    const connection = new FakeConnection(server);
    connections.push(connection);
    return connection;
  };
  const manager = new ConnectionManager({ clock, dial, pingIntervalMs: 400, headers: () => ({}) });
  await manager.untilAlive(new AbortController().signal);
  const first = manager.usable ?? expect.unreachable();
  return {
    clock,
    manager,
    connections,
    count,
    first,
    connection: connections[0] ?? expect.unreachable(),
  };
}

test("pings only while responses are pending, and leaves no timer otherwise", async () => {
  const { clock, connection, count } = await connect(new Server());
  await clock.advance(4_000);
  expect([connection.pings, count.dials]).toEqual([10, 1]);
  connection.needsPings = false;
  connection.listener?.onActivity();
  expect(clock.timers).toBe(0);
});

test("a stall of 5 s causes one dial, and ends no watch", async () => {
  const server = new Server();
  const { clock, manager, first, count } = await connect(server);
  server.state = "stalled";
  await clock.advance(5_000);
  expect(manager.usable).toBeUndefined();
  server.resume();
  await clock.advance(0);
  expect(manager.usable).toBe(first);
  expect([count.dials, server.handshakes]).toEqual([2, 1]);
});

test("a dead server is replaced within 1.2 s, even if two dials lead to it again", async () => {
  const [dead, live] = [new Server(), new Server()];
  const { clock, manager, first } = await connect(dead, dead, dead, live);
  dead.state = "dead";
  await clock.advance(1_201);
  expect(manager.usable?.connection).toMatchObject({ server: live });
  expect(first).toMatchObject({ end: "Replaced", connection: { isClosed: true } });
});

test("after checkNow, a server has 50 ms to answer", async () => {
  const [dead, live] = [new Server(), new Server()];
  const { clock, manager, first } = await connect(dead, live);
  manager.checkNow();
  await clock.advance(100);
  expect(manager.usable).toBe(first);
  dead.state = "dead";
  manager.checkNow();
  await clock.advance(51);
  expect(manager.usable?.connection).toMatchObject({ server: live });
});

test("any frame counts as an answer", async () => {
  const server = new Server();
  const { clock, connection, count } = await connect(server);
  server.state = "stalled";
  for (let frame = 0; frame < 20; frame++) {
    connection.received += 1;
    await clock.advance(300);
  }
  expect(count.dials).toBe(1);
});

test("a stall of the own process isn't silence", async () => {
  const server = new Server();
  const { clock, count } = await connect(server);
  server.state = "stalled";
  await clock.advance(401);
  clock.stall(5_000);
  await clock.advance(100);
  expect(count.dials).toBe(1);
});

test("after a long outage, a server is found in a second, and watches can't resume", async () => {
  const [dead, rebooted] = [new Server(), new Server()];
  const { clock, manager, first } = await connect(dead, rebooted);
  dead.state = "dead";
  rebooted.state = "dead";
  await clock.advance(60_000);
  rebooted.state = "up";
  await clock.advance(1_000);
  expect(manager.usable?.connection).toMatchObject({ server: rebooted });
  expect(first.end).toBe("Silent");
});

test.each([
  { code: "CERT_HAS_EXPIRED", mostDials: 21, recoversMs: 15_000 },
  { code: "ECONNREFUSED", mostDials: 600, recoversMs: 500 },
])("dials that keep failing with $code back off", async ({ code, mostDials, recoversMs }) => {
  const clock = new FakeClock();
  let error: Error | undefined = Object.assign(new Error(code), { code });
  let dials = 0;
  const dial = async (): Promise<Connection> => {
    dials += 1;
    if (error !== undefined) throw error;
    return new FakeConnection(new Server());
  };
  const manager = new ConnectionManager({ clock, dial, pingIntervalMs: 400, headers: () => ({}) });
  const failures = new Set<unknown>();
  const requestFor = async (ms: number): Promise<void> => {
    for (let passed = 0; passed <= ms; passed += 100) {
      await manager.untilAlive(new AbortController().signal).catch((each) => failures.add(each));
      await clock.advance(100);
    }
  };
  await requestFor(300_000);
  dials = 0;
  await requestFor(299_900);
  expect(dials).toBeLessThanOrEqual(mostDials);
  expect([...failures]).toEqual([error]);
  error = undefined;
  await requestFor(recoversMs);
  expect(manager.usable).toBeDefined();
});

test.each([500, 401, "hangs"] as const)(
  "leaves a server within a minute: /readyz %s",
  async (readyz) => {
    const [sick, healthy] = [new Server(), new Server()];
    const { clock, manager, first } = await connect(sick, healthy);
    sick.readyz = readyz;
    await clock.advance(51_000);
    expect(manager.usable?.connection).toMatchObject({ server: healthy, isClosed: false });
    expect(first).toMatchObject({ end: "Replaced", connection: { isClosed: true } });
  },
);

test.each([200, 403, 404, 429])("stays, and asks every 45 s: /readyz %s", async (readyz) => {
  const server = Object.assign(new Server(), { readyz });
  const { clock, count } = await connect(server, new Server());
  await clock.advance(200_000);
  expect([server.requests, count.dials]).toEqual([4, 1]);
});

test("keeps the watches of the only server while it isn't ready, and backs off", async () => {
  const server = Object.assign(new Server(), { readyz: 500 });
  const { clock, manager, first, count, connections } = await connect(server);
  for (let second = 0; second < 600; second++) {
    first.readiness.checkSoon();
    await clock.advance(1_000);
  }
  expect(count.dials).toBeLessThan(30);
  expect(connections.filter(({ isClosed }) => !isClosed)).toEqual([first.connection]);

  server.readyz = 200;
  await clock.advance(46_000);
  expect(manager.usable).toBe(first);

  // The next fault starts with short pauses again.
  server.readyz = 500;
  count.dials = 0;
  first.readiness.checkSoon();
  await clock.advance(10_000);
  expect(count.dials).toBeGreaterThanOrEqual(3);
});

test("a manager that is closed during a check dials no more", async () => {
  const server = new Server();
  const { clock, manager, count } = await connect(server, new Server());
  server.readyz = "hangs";
  await clock.advance(46_000);
  manager.close(new Error("closed"));
  await clock.advance(0);
  expect([count.dials, clock.timers]).toEqual([1, 0]);
});
