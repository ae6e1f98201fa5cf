/** A node that receives nothing waits for the hold time before it takes a live node's address. */

import { LEARN_CLAIMS_MS, PROFILES } from "../../../speaker/election/timing.ts";
import { type Instant, isWithin } from "../../../speaker/state-machine/machine.ts";
import type { Checker, ClusterState } from "../cluster-state.ts";
import { type NodeId, nodeName, type SimEvent } from "../events.ts";
import { mayPreempt } from "./priority.ts";

/** After other failures, takeovers can still be under way for this time. */
const REST_MS = 2400;
/** A node can't notice a shorter silence, so it still takes what the order gives it. */
const UNNOTICED_MS = 450;

export class IsolationChecker implements Checker {
  readonly invariant = "a node that receives nothing takes no address at first";
  /** Number of times that a node of a working cluster began to receive nothing. */
  checks = 0;
  readonly #since = new Map<NodeId, Instant>();
  /** When each node had last received nothing for the whole hold time. */
  readonly #timedOutAt = new Map<NodeId, Instant>();

  tick(cluster: ClusterState): void {
    const faultFreeSince = cluster.faultFreeSince(["inbound", "flap", "blackout"]) ?? Infinity;
    for (const { id, state, receivedAt } of cluster.nodes) {
      if (state !== "running" || cluster.now < faultFreeSince + REST_MS) {
        this.#since.delete(id);
      } else if (!cluster.receivesNothing(id)) {
        // The node can't notice a gap between two failures in which nothing arrives.
        if (receivedAt > (this.#since.get(id) ?? 0) + cluster.transitMs) this.#since.delete(id);
      } else if (!this.#since.has(id) && cluster.now === cluster.changedAt) {
        this.#since.set(id, cluster.now);
        this.checks += 1;
      } else if (
        cluster.now - (this.#since.get(id) ?? cluster.now) >=
        PROFILES.default.suspicionTimeoutMs
      ) {
        this.#timedOutAt.set(id, cluster.now);
      }
    }
  }

  event(event: SimEvent, cluster: ClusterState): void {
    if (event.kind !== "leads" || !event.taken || !cluster.receivesNothing(event.node)) return;
    const silentMs = cluster.now - (this.#since.get(event.node) ?? -Infinity);
    const leader = [...cluster.leaders(event.address)].find((node) => node !== event.node);
    if (silentMs >= PROFILES.default.suspicionTimeoutMs || leader === undefined) return;
    // The node has declared the others dead, and has had no time to learn that they're alive.
    const silentSince = cluster.now - silentMs;
    if (isWithin(LEARN_CLAIMS_MS, this.#timedOutAt.get(event.node), silentSince)) return;
    if (silentMs <= UNNOTICED_MS && mayPreempt(cluster, event.address, event.node, leader)) return;
    cluster.fail(
      this.invariant,
      `${nodeName(event.node)} has received nothing for ${silentMs.toFixed(0)} ms ` +
        `and takes ${event.address} (${event.reason})`,
    );
  }
}
