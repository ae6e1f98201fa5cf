/**
 * Publishes the nodes that the failure detector has declared down, as `downNodes` of this node's
 * SpeakerStatus.
 */
import type { Clock } from "../../../../lib/runtime/clock.ts";
import {
  type DownNode,
  MAX_DOWN_NODES,
  type SpeakerProcess,
} from "../../../../lib/status/speaker-status.ts";
import type { FromPacketThread } from "../../../both-threads/thread-protocol.ts";
import type { SpeakerStatusWriter } from "./speaker-status.ts";

/** Adds a node to `downNodes` when it's declared down, and removes it when it answers again. */
export class DownNodeReporter {
  readonly #clock: Clock;
  readonly #writer: Pick<SpeakerStatusWriter, "update" | "reconnect">;
  readonly #down = new Map<string, DownNode>();

  constructor(
    clock: Clock,
    writer: Pick<SpeakerStatusWriter, "update" | "reconnect">,
    process: SpeakerProcess | undefined,
  ) {
    this.#clock = clock;
    this.#writer = writer;
    if (process !== undefined) writer.update({ process });
  }

  onThreadMessage(message: FromPacketThread): void {
    // Only the speakers that probe a node regularly (its observers) report that it's down.
    // Otherwise, one failure would cause a write from every node of a large cluster.
    if (message.kind === "nodeDown" && message.isObserved) {
      const { node, silentForMs, neverHeard } = message;
      const since = new Date(this.#clock.wallMs() - silentForMs).toISOString();
      this.#down.set(node, { node, since, ...(neverHeard && { neverHeard }) });
      // The node that is down may have run the API server to which this speaker is connected.
      this.#writer.reconnect();
      this.#publish();
    }
    const isUp = message.kind === "member" && message.state !== "down";
    if (isUp && this.#down.delete(message.node)) this.#publish();
  }

  #publish(): void {
    this.#writer.update({ downNodes: [...this.#down.values()].slice(-MAX_DOWN_NODES) });
  }
}
