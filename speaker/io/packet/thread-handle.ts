/**
 * The main thread's side of the packet thread. Starts it, sends it the table, receives its facts,
 * and checks that it is alive.
 */

import {
  MessageChannel,
  type MessagePort,
  receiveMessageOnPort,
  Worker,
} from "node:worker_threads";
import { systemClock } from "../../../lib/runtime/clock.ts";
import { Heartbeat } from "../../linux/heartbeat.ts";
import { closeWakeFd, wake } from "../../linux/wake.ts";
import type { MembershipSettings } from "../../membership-settings.ts";
import { STOP_STEPS_MS } from "../../stop-times.ts";
import { type PacketThreadMessage, TableQueue } from "./table-queue.ts";
import type { FromPacketThread, ToPacketThread } from "./thread-protocol.ts";

/** What the thread gets when it starts. */
export interface PacketThreadData {
  readonly node: string;
  readonly membership: MembershipSettings | undefined;
  readonly excludeInterfaces: readonly string[];
  readonly heartbeat: SharedArrayBuffer;
  readonly inbox: MessagePort;
  readonly outbox: MessagePort;
}

/** What the thread sends back: facts, and requests for the next slice of the table. */
export type PacketThreadOutput = FromPacketThread | { readonly kind: "sliceTaken" };

export interface PacketThreadOptions {
  /** Name of this node, as in the candidates. */
  readonly node: string;
  /** If undefined there is no membership, and every candidate counts as alive. */
  readonly membership?: MembershipSettings | undefined;
  /** Regular expressions for interfaces that never announce. */
  readonly excludeInterfaces: readonly string[];
  /** The thread's program: `packet-thread.ts` or its bundle. */
  readonly entry: URL;
  /** Called for each message, in order. */
  readonly onMessage: (message: FromPacketThread) => void;
  /** The thread ended unexpectedly. `error` has the reason if it threw. The process must end too. */
  readonly onExit: (error: Error | undefined) => void;
}

export interface PacketThreadHandle {
  /**
   * Sends a message, in order. If the thread is behind, changes of the table are merged, so at most
   * one row per address waits.
   */
  send(message: ToPacketThread): void;
  /**
   * Milliseconds since the thread last showed that it is alive. More than about a second means that
   * it is stuck.
   */
  lastTurnAgoMs(): number;
  /**
   * Stops the thread, by force if it hasn't ended after STOP_TIMEOUT_MS. Facts still arrive until
   * it ended.
   */
  stop(options: { readonly handsOver: boolean }): Promise<void>;
}

/** Longest time for a normal stop. */
const STOP_TIMEOUT_MS = STOP_STEPS_MS.leave + STOP_STEPS_MS.thread;

/**
 * Memory for young objects. Few objects live long here, and a larger space would stay large after a
 * burst. bench/arp-latency.ts and bench/memory.ts measure with this value.
 */
const YOUNG_GENERATION_MB = 4;

/** Starts the thread in the network namespace of the caller. */
export function startPacketThread(options: PacketThreadOptions): PacketThreadHandle {
  const heartbeat = new Heartbeat();
  const inbox = new MessageChannel();
  const outbox = new MessageChannel();
  const queue = new TableQueue();
  const data: PacketThreadData = {
    node: options.node,
    membership: options.membership,
    excludeInterfaces: options.excludeInterfaces,
    heartbeat: heartbeat.buffer,
    inbox: inbox.port2,
    outbox: outbox.port2,
  };
  const worker = new Worker(options.entry, {
    name: "packet",
    workerData: data,
    transferList: [inbox.port2, outbox.port2],
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB },
  });
  let stopping = false;
  let over = false;
  let failure: Error | undefined;

  const post = (message: PacketThreadMessage): void => {
    // The number of the closed eventfd may already belong to another file.
    if (over) return;
    inbox.port1.postMessage(message);
    // If there is no eventfd yet, the thread is starting and reads the port before its first wait.
    const fd = heartbeat.wakeFd;
    if (fd !== undefined) wake(fd);
  };
  const pump = (): void => {
    for (let slice = queue.take(); slice !== undefined; slice = queue.take()) post(slice);
  };
  const hear = (answer: PacketThreadOutput): void => {
    if (answer.kind !== "sliceTaken") return options.onMessage(answer);
    queue.taken();
    if (!stopping) pump();
  };
  outbox.port1.on("message", hear);
  worker.on("error", (error) => {
    failure = error instanceof Error ? error : new Error(String(error));
  });
  const ended = new Promise<void>((resolve) => {
    worker.on("exit", () => {
      over = true;
      const fd = heartbeat.wakeFd;
      if (fd !== undefined) closeWakeFd(fd);
      inbox.port1.close();
      // Facts that are still on their way come first.
      for (
        let left = receiveMessageOnPort(outbox.port1);
        left !== undefined;
        left = receiveMessageOnPort(outbox.port1)
      ) {
        hear(left.message as PacketThreadOutput);
      }
      outbox.port1.close();
      if (!stopping || failure !== undefined) options.onExit(failure);
      resolve();
    });
  });

  return {
    send(message) {
      if (message.kind !== "table") return post(message);
      queue.push(message);
      pump();
    },
    lastTurnAgoMs: () => heartbeat.lastBeatAgoMs(),
    async stop({ handsOver }) {
      if (!stopping) post({ kind: "stop", handsOver });
      stopping = true;
      const timer = systemClock.after(STOP_TIMEOUT_MS, () => void worker.terminate());
      await ended;
      timer.cancel();
    },
  };
}
