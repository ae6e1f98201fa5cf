/**
 * Publishes the nodes that the failure detector has declared down, as `downNodes` of this node's
 * SpeakerStatus.
 */
import type { Clock, Timer } from "../../../../lib/runtime/clock.ts";
import {
  type DownNode,
  MAX_DOWN_NODES,
  type SpeakerProcess,
} from "../../../../lib/status/speaker-status.ts";
import type { FromPacketThread } from "../../../both-threads/thread-protocol.ts";
import type { SpeakerStatusWriter } from "./speaker-status.ts";

/**
 * How long an isolated speaker waits before it lists a node as down (milliseconds). With less, each
 * reboot of a switch shows all nodes as down. With more, the last node alive stays quiet for
 * longer.
 */
const UNCONFIRMED_AFTER_MS = 120_000;

/** Adds a node to `downNodes` when it's declared down, and removes it when it answers again. */
export class DownNodeReporter {
  readonly #clock: Clock;
  readonly #writer: Pick<SpeakerStatusWriter, "update" | "reconnect">;
  readonly #down = new Map<string, DownNode>();
  /** By node that was declared down during an isolation: the timer that lists it. */
  readonly #waiting = new Map<string, Timer>();

  constructor(
    clock: Clock,
    writer: Pick<SpeakerStatusWriter, "update" | "reconnect">,
    process: SpeakerProcess | undefined,
  ) {
    this.#clock = clock;
    this.#writer = writer;
    if (process !== undefined) writer.update({ process });
  }

  stop(): void {
    for (const timer of this.#waiting.values()) timer.cancel();
  }

  onThreadMessage(message: FromPacketThread): void {
    if (message.kind === "member" && message.state !== "down") {
      this.#endWait(message.node);
      if (this.#down.delete(message.node)) this.#publish();
    }
    if (message.kind !== "nodeDown" && message.kind !== "nodeMayBeDown") return;
    // Only the speakers that probe a node regularly (its observers) report that it's down.
    // Otherwise, one failure would cause a write from every node of a large cluster.
    if (!message.isObserved) return;
    const { node, silentForMs, neverHeard } = message;
    const since = new Date(this.#clock.wallMs() - silentForMs).toISOString();
    const entry = { node, since, ...(neverHeard && { neverHeard }) };
    // The node that is down may have run the API server to which this speaker is connected.
    this.#writer.reconnect();
    if (message.kind === "nodeDown") return this.#add(entry);
    const addUnconfirmed = (): void => this.#add({ ...entry, isUnconfirmed: true });
    this.#waiting.set(node, this.#clock.after(UNCONFIRMED_AFTER_MS, addUnconfirmed));
  }

  #add(entry: DownNode): void {
    this.#endWait(entry.node);
    this.#down.set(entry.node, entry);
    this.#publish();
  }

  #endWait(node: string): void {
    this.#waiting.get(node)?.cancel();
    this.#waiting.delete(node);
  }

  #publish(): void {
    this.#writer.update({ downNodes: [...this.#down.values()].slice(-MAX_DOWN_NODES) });
  }
}
