/** The real packet thread, which leaks memory unless Node's event loop gets turns. */

import { EventEmitter, once } from "node:events";
import { setEnvironmentData } from "node:worker_threads";
import { describe, expect, onTestFinished, test } from "vitest";
import { inNetworkNamespace } from "../../lab/network-namespace.ts";
import {
  type PacketThreadHandle,
  startPacketThread,
} from "../../speaker/main-thread/thread-handle.ts";
import { makeVethPair, whyNoNamespaces } from "./veth-pair.ts";

/**
 * Runs the thread, and counts V8's tasks. V8 ends a `waitAsync` with a task in the same queue in
 * which each garbage collection leaves one.
 */
const PROGRAM = `
import { getEnvironmentData } from "node:worker_threads";
const tasks = getEnvironmentData("tasks");
function count(seen) {
  Atomics.store(tasks, 0, seen);
  Atomics.waitAsync(tasks, 0, seen).value.then(() => count(seen + 1));
}
count(0);
await import("${new URL("../../speaker/packet-thread/main.ts", import.meta.url).href}");
`;

/** Starts the thread. `events` has its messages by their kind, and "exit" for an unexpected end. */
function start(): { thread: PacketThreadHandle; events: EventEmitter; tasks: Int32Array } {
  const pair = makeVethPair("thread");
  onTestFinished(() => pair.remove());
  pair.ip(pair.speaker, "address", "add", "192.0.2.1/24", "dev", "eth0");
  const tasks = new Int32Array(new SharedArrayBuffer(4));
  setEnvironmentData("tasks", tasks);
  const events = new EventEmitter();
  const thread = inNetworkNamespace(pair.speaker, () =>
    startPacketThread({
      node: "node1",
      membership: {
        bindAddress: "192.0.2.1",
        bindPort: 7947,
        keys: [],
        profile: "default",
        failback: "sticky",
        bootUnixMs: 0,
      },
      excludeInterfaces: [],
      entry: new URL(`data:text/javascript,${encodeURIComponent(PROGRAM)}`),
      onMessage: ({ kind }) => events.emit(kind),
      onExit: (error) => events.emit("exit", error),
    }),
  );
  onTestFinished(() => thread.stop({ handsOver: false }));
  return { thread, events, tasks };
}

/** Keeps the thread busy with messages for some iterations. It hangs if a message is lost. */
async function exchangeMessages(thread: PacketThreadHandle, events: EventEmitter): Promise<void> {
  for (let count = 0; count < 1_000; count++) {
    thread.send({ kind: "collect" });
    await once(events, "counters");
  }
}

describe.skipIf(whyNoNamespaces() !== undefined)("the packet thread", () => {
  test("keeps running V8's tasks, loses no message meanwhile, and stops", async () => {
    const { thread, events, tasks } = start();
    await exchangeMessages(thread, events);
    for (let batch = 0; batch < 100 && Atomics.load(tasks, 0) < 3; batch++) {
      Atomics.notify(tasks, 0);
      await exchangeMessages(thread, events);
    }
    expect(Atomics.load(tasks, 0)).toBeGreaterThanOrEqual(3);

    // Unlike `thread.stop`, this message never ends the thread by force.
    thread.send({ kind: "stop", handsOver: false });
    expect(await once(events, "exit")).toEqual([undefined]);
  });

  test("ends with an error that comes after turns of the event loop", async () => {
    const { thread, events } = start();
    await exchangeMessages(thread, events);
    thread.send({ kind: "batch" } as never);
    expect(await once(events, "exit")).toMatchObject([{ name: "TypeError" }]);
  });
});
