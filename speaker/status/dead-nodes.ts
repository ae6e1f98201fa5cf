/** Publishes the verdicts of the failure detector, as `deadNodes` of this node's SpeakerStatus. */
import { type DeadNode, MAX_DEAD_NODES } from "../../lib/placement/speaker-status.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import type { FromPacketThread } from "../io/packet/thread-protocol.ts";
import type { SpeakerStatusWriter } from "./speaker-status-writer.ts";

export class DeadNodes {
  readonly #clock: Clock;
  readonly #writer: Pick<SpeakerStatusWriter, "update" | "reconnect">;
  readonly #dead = new Map<string, DeadNode>();

  constructor(clock: Clock, writer: Pick<SpeakerStatusWriter, "update" | "reconnect">) {
    this.#clock = clock;
    this.#writer = writer;
  }

  take(message: FromPacketThread): void {
    // Only the observers report, or else one death would cause a write on every node.
    if (message.kind === "nodeDown" && message.isObserved) {
      const { node, silentForMs } = message;
      const since = new Date(this.#clock.wallMs() - silentForMs).toISOString();
      this.#dead.set(node, { node, since });
      // The dead node may have run an API server.
      this.#writer.reconnect();
      this.#publish();
    }
    if (message.kind === "member" && message.state !== "down" && this.#dead.delete(message.node)) {
      this.#publish();
    }
  }

  #publish(): void {
    this.#writer.update({ deadNodes: [...this.#dead.values()].slice(-MAX_DEAD_NODES) });
  }
}
