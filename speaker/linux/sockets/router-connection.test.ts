import { once } from "node:events";
import {
  type AddressInfo,
  createConnection,
  createServer,
  type Server,
  type Socket,
} from "node:net";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { withoutNewFiles } from "../../../test/refusals.ts";
import {
  connectToRouter,
  type ConnectionEvents,
  type RouterConnection,
  type RouterTarget,
} from "./router-connection.ts";

const onLinux = describe.skipIf(process.platform !== "linux");

let router: Server | undefined;

/** Starts a TCP server as the router, which passes each connection to `onConnection`. */
async function listen(onConnection: (socket: Socket) => void): Promise<RouterTarget> {
  router = createServer({ allowHalfOpen: true }, onConnection).listen(0, "127.0.0.1");
  await once(router, "listening");
  return {
    address: "127.0.0.1",
    port: (router.address() as AddressInfo).port,
    sourceAddress: undefined,
    device: undefined,
    password: undefined,
  };
}

function connect(target: RouterTarget, events: Partial<ConnectionEvents>): RouterConnection {
  return connectToRouter(target, {
    onConnected: () => {},
    onReceived: () => {},
    onEnd: () => {},
    ...events,
  });
}

afterEach(() => router?.close());

onLinux("a connection to a router", () => {
  test("reports its own end, and what the router sends", async () => {
    const target = await listen((socket) => socket.end("hello"));
    const seen: unknown[] = [];
    await new Promise<void>((resolve) =>
      connect(
        { ...target, sourceAddress: "127.0.0.2" },
        {
          onConnected: ({ family, addresses }, address) =>
            seen.push([family, addresses.IPv4?.value, address]),
          onReceived: (bytes) => seen.push(new TextDecoder().decode(bytes)),
          onEnd: (reason) => {
            seen.push(reason);
            resolve();
          },
        },
      ),
    );
    expect(seen).toEqual([["IPv4", 0x7f000002n, "127.0.0.1"], "hello", "no reason given"]);
  });

  test("still knows its own end while the kernel refuses new sockets", async () => {
    const target = await listen((socket) => socket.resume().on("end", () => socket.end()));
    const connection = await new Promise<RouterConnection>((resolve) => {
      const opened = connect(target, { onConnected: () => resolve(opened) });
    });
    onTestFinished(() => connection.close());
    expect(withoutNewFiles(() => connection.localEnd())?.addresses.IPv4?.value).toBe(0x7f000001n);
  });

  test("ends with a reason if the router resets it at once, or refuses it", async () => {
    const target = await listen((socket) => socket.resetAndDestroy());
    const end = (): Promise<string> => new Promise((onEnd) => connect(target, { onEnd }));
    const reasons = await Promise.all(Array.from({ length: 50 }, end));
    expect(new Set(reasons)).toEqual(new Set(["connection reset"]));
    router?.close();
    expect(await end()).toBe("connection refused");
  });

  test("is closed when the router has closed its end too", async () => {
    // With fake timers, `close` can't resolve through its own timeout, but only through the router.
    const { setTimeout: after } = globalThis;
    vi.useFakeTimers({ toFake: ["setTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    let isClosedByRouter = false;
    const target = await listen((socket) =>
      socket.resume().on("end", () =>
        after(() => {
          isClosedByRouter = true;
          socket.end();
        }, 50),
      ),
    );
    const connection = await new Promise<RouterConnection>((resolve) => {
      const opened = connect(target, {
        onConnected: () => resolve(opened),
        onEnd: () => expect.unreachable(),
      });
    });
    await connection.close();
    expect(isClosedByRouter).toBe(true);
    expect(connection.defaultSource()).toBe("127.0.0.1");
  });

  test("ends if the router accepts nothing for too long", async () => {
    const sockets: Socket[] = [];
    const target = await listen((socket) => sockets.push(socket.pause()));
    const reason = await new Promise((onEnd) => {
      const connection = connect(target, {
        onConnected() {
          connection.limitSending(500);
          connection.send(new Uint8Array(32 << 20));
        },
        onEnd,
      });
    });
    expect(reason).toBe("no answer");
    for (const socket of sockets) socket.destroy();
  });

  test("doesn't wait longer than 10 s for a router that never closes its end", async () => {
    const sockets: Socket[] = [];
    const target = await listen((socket) => sockets.push(socket.resume()));
    const connection = await new Promise<RouterConnection>((resolve) => {
      const opened = connect(target, { onConnected: () => resolve(opened) });
    });
    vi.useFakeTimers({ toFake: ["setTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const closed = connection.close();
    vi.advanceTimersByTime(10_000);
    await closed;
    for (const socket of sockets) socket.destroy();
  });
});

onLinux("beside another session with the router", () => {
  /**
   * Connects, and resolves to "connected" or to the reason for the failure. The connection stays
   * open until the test ends.
   */
  function attempt(target: RouterTarget): Promise<string> {
    return new Promise((resolve) => {
      const connection = connect(target, {
        onConnected: () => resolve("connected"),
        onEnd: (why, reason) => resolve(reason ?? why),
      });
      onTestFinished(() => connection.close());
    });
  }

  async function connectAsOther(host: string, { port }: RouterTarget): Promise<Socket> {
    const other = createConnection({ host, port });
    onTestFinished(() => void other.destroy());
    await once(other, "connect");
    return other;
  }

  const closeWithPeer = (socket: Socket): void =>
    void socket.resume().on("end", () => socket.end());

  test("sends nothing until the other program's session has ended", async () => {
    let accepted = 0;
    const target = await listen((socket) => {
      accepted += 1;
      closeWithPeer(socket);
    });
    const other = await connectAsOther("127.0.0.1", target);
    expect(await attempt(target)).toBe("OtherSpeaker");
    await once(other.end(), "close");
    expect(accepted).toBe(1);
    expect(await attempt(target)).toBe("connected");
  });

  test("sends nothing if the router has opened the other program's session", async () => {
    const target = await listen(closeWithPeer);
    const other = createServer(closeWithPeer).listen(target.port, "127.0.0.2");
    onTestFinished(() => void other.close());
    await once(other, "listening");
    await connectAsOther("127.0.0.2", target);
    expect(await attempt({ ...target, sourceAddress: "127.0.0.2" })).toBe("OtherSpeaker");
  });

  test("connects from another source address", async () => {
    const target = await listen(closeWithPeer);
    await connectAsOther("127.0.0.1", target);
    expect(await attempt({ ...target, sourceAddress: "127.0.0.2" })).toBe("connected");
  });

  test("doesn't look for one right after a reset of its own session", async () => {
    const target = await listen(closeWithPeer);
    await connectAsOther("127.0.0.1", target);
    expect(await attempt({ ...target, wasOwnSession: true })).toBe("connected");
  });

  test("connects if the session is its own", async () => {
    const target = await listen(closeWithPeer);
    expect([await attempt(target), await attempt(target)]).toEqual(["connected", "connected"]);
  });
});
