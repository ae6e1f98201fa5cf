/**
 * The main thread's side of the packet thread. Starts it, sends it the address table, receives its
 * messages, and checks that it is alive.
 */

import { MessageChannel, receiveMessageOnPort, Worker } from "node:worker_threads";
import { systemClock } from "../../lib/runtime/clock.ts";
import { STOP_STEPS_MS } from "../both-threads/stop-times.ts";
import { type PacketThreadMessage, TableQueue } from "../both-threads/table-queue.ts";
import type { PacketThreadData, PacketThreadOutput } from "../both-threads/thread-data.ts";
import type { FromPacketThread, ToPacketThread } from "../both-threads/thread-protocol.ts";
import { Heartbeat } from "../linux/heartbeat.ts";
import { closeWakeFd, wake } from "../linux/wake.ts";
import type { MembershipSettings } from "../settings/membership-settings.ts";

/** The settings of the packet thread, and the main thread's callbacks for it. */
export interface PacketThreadOptions {
  /** Name of this speaker's Node. */
  readonly node: string;
  readonly membership: MembershipSettings;
  /** Regular expressions for interfaces that never announce. */
  readonly excludeInterfaces: readonly string[];
  /** If true, VIPs leave this node when it's cordoned. */
  readonly connectionDraining?: boolean;
  /** The thread's program: `speaker/packet-thread/main.ts` or its bundle. */
  readonly entry: URL;
  /** Called for each message, in order. */
  readonly onMessage: (message: FromPacketThread) => void;
  /** Called if the thread ends unexpectedly, with `error` if it threw. The process must end too. */
  readonly onExit: (error: Error | undefined) => void;
}

/** The main thread's handle on the running packet thread. */
export interface PacketThreadHandle {
  /**
   * Sends a message, in order. If the thread is behind, changes of the address table are merged, so
   * at most one row per address waits.
   */
  send(message: ToPacketThread): void;
  /**
   * Milliseconds since the thread last showed that it is alive. After more than about a second, the
   * thread is stuck.
   */
  lastIterationAgoMs(): number;
  /**
   * Stops the thread, by force after `STOP_TIMEOUT_MS`. With `handsOver`, it first hands its VIPs
   * to other nodes. Its messages still arrive until it has ended.
   */
  stop(options: { readonly handsOver: boolean }): Promise<void>;
}

/** How long the packet thread may take to stop before it's terminated. */
const STOP_TIMEOUT_MS = STOP_STEPS_MS.leave + STOP_STEPS_MS.thread;

/**
 * The size of V8's young generation in the packet thread. Few objects live long there, and a larger
 * space would stay large after a burst. bench/scaling/ measures with this value.
 */
const YOUNG_GENERATION_MB = 4;

/** Starts the thread in the network namespace of the caller. */
export function startPacketThread(options: PacketThreadOptions): PacketThreadHandle {
  return new PacketThread(options);
}

class PacketThread implements PacketThreadHandle {
  readonly #options: PacketThreadOptions;
  readonly #heartbeat = new Heartbeat();
  readonly #toThread = new MessageChannel();
  readonly #fromThread = new MessageChannel();
  readonly #queue = new TableQueue();
  readonly #worker: Worker;
  readonly #ended = Promise.withResolvers<void>();
  #isStopping = false;
  #hasEnded = false;
  #failure: Error | undefined;

  constructor(options: PacketThreadOptions) {
    this.#options = options;
    const data: PacketThreadData = {
      node: options.node,
      membership: options.membership,
      excludeInterfaces: options.excludeInterfaces,
      connectionDraining: options.connectionDraining === true,
      heartbeat: this.#heartbeat.buffer,
      inbox: this.#toThread.port2,
      outbox: this.#fromThread.port2,
    };
    this.#worker = new Worker(options.entry, {
      name: "packet",
      workerData: data,
      transferList: [data.inbox, data.outbox],
      resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB },
    });
    this.#fromThread.port1.on("message", (outputs: PacketThreadOutput[]) => this.#receive(outputs));
    this.#worker.on("error", (error) => {
      this.#failure = error instanceof Error ? error : new Error(String(error), { cause: error });
    });
    this.#worker.on("exit", () => this.#onExit());
  }

  send(message: ToPacketThread): void {
    if (message.kind === "table") {
      this.#queue.push(message);
      this.#postBatches();
    } else {
      this.#post(message);
    }
  }

  lastIterationAgoMs(): number {
    return this.#heartbeat.lastBeatAgoMs();
  }

  async stop({ handsOver }: { readonly handsOver: boolean }): Promise<void> {
    if (!this.#isStopping) this.#post({ kind: "stop", handsOver });
    this.#isStopping = true;
    const timer = systemClock.after(STOP_TIMEOUT_MS, () => void this.#worker.terminate());
    await this.#ended.promise;
    timer.cancel();
  }

  #post(message: PacketThreadMessage): void {
    // Don't wake a thread that has ended: the number of its closed eventfd may already belong to
    // another file.
    if (this.#hasEnded) return;
    this.#toThread.port1.postMessage(message);
    // If there is no eventfd yet, the thread is starting and reads the port before its first wait.
    const fd = this.#heartbeat.wakeFd;
    if (fd !== undefined) wake(fd);
  }

  #postBatches(): void {
    for (
      let batch = this.#queue.nextBatch();
      batch !== undefined;
      batch = this.#queue.nextBatch()
    ) {
      this.#post(batch);
    }
  }

  #receive(outputs: readonly PacketThreadOutput[]): void {
    for (const output of outputs) {
      if (output.kind === "batchRead") {
        this.#queue.acknowledge();
        if (!this.#isStopping) this.#postBatches();
      } else {
        this.#options.onMessage(output);
      }
    }
  }

  #onExit(): void {
    this.#hasEnded = true;
    const fd = this.#heartbeat.wakeFd;
    if (fd !== undefined) closeWakeFd(fd);
    this.#toThread.port1.close();
    // Deliver the messages that are still queued before reporting the exit.
    const port = this.#fromThread.port1;
    for (;;) {
      const queued = receiveMessageOnPort(port);
      if (queued === undefined) break;
      this.#receive(queued.message as PacketThreadOutput[]);
    }
    port.close();
    if (!this.#isStopping || this.#failure !== undefined) this.#options.onExit(this.#failure);
    this.#ended.resolve();
  }
}
