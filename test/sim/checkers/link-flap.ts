/** The checker for links that go down and up again. */

import type { Checker, ClusterState } from "../cluster-state.ts";
import { type NodeId, nodeName, type SimEvent } from "../events.ts";
import { mayPreempt } from "./priority.ts";

/** How long after its end a flap, or any other fault, can still cause moves. */
const AFTER_MS = 4000;

/** Checks that no other node loses a VIP when one node's link flaps, and nothing else fails. */
export class LinkFlapChecker implements Checker {
  readonly invariant = "a flapping link moves only its node's addresses";
  /** Number of flaps that were checked, because no other fault happened meanwhile. */
  checks = 0;
  #flapper: NodeId | undefined;
  #leader = new Map<string, NodeId>();
  #beganAt = Number.NEGATIVE_INFINITY;
  #hasOtherFault = false;
  #lastActiveAt = Number.NEGATIVE_INFINITY;

  tick(cluster: ClusterState): void {
    const partitioned = cluster.nodes
      .filter((node) => node.state === "running" && cluster.isPartitionedAlone(node.id))
      .map((node) => node.id);
    const faultFreeSince = cluster.faultFreeSince(["flap"]);
    const isFaultFree =
      faultFreeSince !== undefined &&
      cluster.now - faultFreeSince > AFTER_MS &&
      cluster.nodes.every((node) => !node.hasProcess || cluster.hasCurrentView(node.id));
    if (this.#flapper === undefined) {
      const [node, another] = partitioned;
      // With two nodes, the flap affects both, because neither can know whose link it was.
      if (node === undefined || another !== undefined) return;
      const hasRested = cluster.now - this.#lastActiveAt >= AFTER_MS;
      if (isFaultFree && hasRested) this.#begin(cluster, node);
      return;
    }
    if (!isFaultFree || partitioned.some((node) => node !== this.#flapper)) {
      this.#hasOtherFault = true;
    }
    if (partitioned.includes(this.#flapper)) this.#lastActiveAt = cluster.now;
    if (cluster.now - this.#lastActiveAt < AFTER_MS) return;
    if (!this.#hasOtherFault) this.checks += 1;
    this.#flapper = undefined;
  }

  event(event: SimEvent, cluster: ClusterState): void {
    if (this.#flapper === undefined || this.#hasOtherFault) return;
    if (event.kind !== "lost" || event.node === this.#flapper) return;
    if (event.reason === "Removed" || this.#leader.get(event.address) !== event.node) return;
    const successors = [...cluster.leaders(event.address)];
    if (successors.some((node) => mayPreempt(cluster, event.address, node, event.node))) return;
    const afterMs = (cluster.now - this.#beganAt).toFixed(0);
    cluster.fail(
      this.invariant,
      `${nodeName(event.node)} lost ${event.address} (${event.reason}) ` +
        `${afterMs} ms after ${nodeName(this.#flapper)}'s link flapped`,
    );
  }

  #begin(cluster: ClusterState, node: NodeId): void {
    this.#flapper = node;
    this.#hasOtherFault = false;
    this.#beganAt = cluster.now;
    this.#lastActiveAt = cluster.now;
    this.#leader = new Map();
    for (const { address } of cluster.rows()) {
      const [leader] = cluster.leaders(address);
      if (leader !== undefined && leader !== node) this.#leader.set(address, leader);
    }
  }
}
