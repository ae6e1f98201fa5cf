/**
 * Publishes the nodes that the failure detector has declared down, as `downNodes` of this node's
 * SpeakerStatus, and those that have just returned, as `startingNodes`.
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
/** The time that the pods of a node get to start, after its speaker is back (milliseconds). */
export const PODS_START_MS = 5_000;
/**
 * For how long the loss of a node explains why its pods fail (milliseconds). Kubernetes stops using
 * them after 50 seconds. If it doesn't, the node is only unreachable, and the failure is news.
 */
export const LOST_PODS_MS = 60_000;

/** Adds a node to `downNodes` when it's declared down, and removes it when it answers again. */
export class DownNodeReporter {
  readonly #clock: Clock;
  readonly #writer: Pick<SpeakerStatusWriter, "update" | "reconnect">;
  readonly #down = new Map<string, DownNode>();
  /** By node that was declared down during an isolation: the timer that lists it. */
  readonly #waiting = new Map<string, Timer>();
  /** By node that was listed as down, and answers again: the timer that ends its start. */
  readonly #starting = new Map<string, Timer>();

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
    for (const timer of [...this.#waiting.values(), ...this.#starting.values()]) timer.cancel();
  }

  onThreadMessage(message: FromPacketThread): void {
    if (message.kind === "member" && message.state !== "down") {
      this.#endWait(message.node);
      if (this.#down.delete(message.node) || this.#starting.has(message.node)) {
        this.#setStarting(message.node, message.state === "alive" ? PODS_START_MS : LOST_PODS_MS);
      }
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
    this.#setStarting(entry.node, undefined);
  }

  /** Lists the node as starting for this time, or no longer, and publishes both lists. */
  #setStarting(node: string, ms: number | undefined): void {
    const end = (): void => this.#setStarting(node, undefined);
    this.#starting.get(node)?.cancel();
    if (ms === undefined) this.#starting.delete(node);
    else this.#starting.set(node, this.#clock.after(ms, end));
    this.#publish();
  }

  #endWait(node: string): void {
    this.#waiting.get(node)?.cancel();
    this.#waiting.delete(node);
  }

  #publish(): void {
    const starting = [...this.#starting.keys()].slice(-MAX_DOWN_NODES);
    this.#writer.update({
      downNodes: [...this.#down.values()].slice(-MAX_DOWN_NODES),
      // A CRD without this field would refuse the whole write, and with it the report of a death.
      startingNodes: starting.length > 0 ? starting : undefined,
    });
  }
}
