/** The checker for isolated nodes, which receive no frames from any host. */

import { LEARN_CLAIMS_MS, PROFILES } from "../../../speaker/election/timing.ts";
import { type Instant, isWithin } from "../../../speaker/state-machine/machine.ts";
import type { Checker, ClusterState } from "../cluster-state.ts";
import { type NodeId, nodeName, type SimEvent } from "../events.ts";
import { mayPreempt } from "./priority.ts";

/** How long after any other fault the checker stays off, because takeovers can be under way. */
const REST_MS = 2400;
/**
 * The time that a node needs to notice that it's isolated. Until then, it may preempt a leader with
 * a lower priority, as any node may.
 */
const UNNOTICED_MS = 450;

/**
 * Checks that an isolated node waits for the suspicion timeout before it takes a VIP that has a
 * leader. To such a node all others look dead, although they probably aren't.
 */
export class IsolationChecker implements Checker {
  readonly invariant = "a node that receives nothing takes no address at first";
  /** Number of times that a node of a working cluster began to receive nothing. */
  checks = 0;
  readonly #since = new Map<NodeId, Instant>();
  /** When each node last had been isolated for the whole suspicion timeout. */
  readonly #timedOutAt = new Map<NodeId, Instant>();

  tick(cluster: ClusterState): void {
    const faultFreeSince = cluster.faultFreeSince(["inbound", "flap", "blackout"]) ?? Infinity;
    for (const { id, state, receivedAt } of cluster.nodes) {
      if (state !== "running" || cluster.now < faultFreeSince + REST_MS) {
        this.#since.delete(id);
      } else if (!cluster.receivesNothing(id)) {
        // If no packet arrives between two faults, they are one isolation to the node.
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
    // An earlier isolation has made the node declare the others dead, and it has had no time since
    // to learn that they're alive.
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
