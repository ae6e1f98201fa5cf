/** The metric from which the alert HeraldNodeDead names the nodes that have failed. */
import { Gauge, type Registry } from "@prometheus-io/client";
import type { Clock } from "../../../lib/runtime/clock.ts";
import type { FromPacketThread } from "../../both-threads/thread-protocol.ts";
import type { Instant } from "../../state-machine/machine.ts";

/**
 * How long a failure stays in the metric (milliseconds). It's longer than the alert lasts, because
 * the alert also needs to know whether a reporter has failed itself.
 */
const KEEP_MS = 3_600_000;

/** The dependencies of `NodeFailures`. */
export interface NodeFailuresOptions {
  readonly clock: Clock;
  readonly registry: Registry;
  /** Name of this node. */
  readonly node: string;
  /** Whether the Node is cordoned. A deleted Node counts as cordoned. */
  readonly isCordoned: (node: string) => boolean;
}

/**
 * Remembers when this speaker last declared each node down, unless that was planned. The metric is
 * an age, so it also shows a failure between two scrapes, and needs no synchronized clocks.
 */
export class NodeFailures {
  readonly #options: NodeFailuresOptions;
  readonly #failedAt = new Map<string, Instant>();

  constructor(options: NodeFailuresOptions) {
    this.#options = options;
    const gauge: Gauge<"node" | "reporter"> = new Gauge({
      name: "herald_node_failure_age_seconds",
      help:
        "Time since this speaker declared a node down, for up to an hour. " +
        "Cordoned and deleted nodes don't count.",
      labelNames: ["node", "reporter"],
      registers: [options.registry],
      collect: () => {
        this.#forgetOld();
        gauge.reset();
        for (const [node, at] of this.#failedAt) {
          gauge.set({ node, reporter: options.node }, (options.clock.now() - at) / 1000);
        }
      },
    });
  }

  onThreadMessage(message: FromPacketThread): void {
    if (message.kind !== "nodeDown" || message.neverHeard) return;
    const { clock, node, isCordoned } = this.#options;
    // If this node is unplugged for maintenance, but hears its gateway in another network, it isn't
    // isolated, and all the others look down to it.
    if (isCordoned(message.node) || isCordoned(node)) return;
    this.#forgetOld();
    this.#failedAt.set(message.node, clock.now());
  }

  #forgetOld(): void {
    const oldest = this.#options.clock.now() - KEEP_MS;
    for (const [node, at] of this.#failedAt) if (at < oldest) this.#failedAt.delete(node);
  }
}
