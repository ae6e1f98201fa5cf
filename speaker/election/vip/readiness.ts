/**
 * The condition Ready of the Nodes. A NotReady node may still forward traffic, and a move would cut
 * its connections. So it gets no VIP while others can, but loses its own only with evidence that
 * kube-proxy's rules go stale there, and only to a node without such evidence.
 *
 * After a recent change, a Node counts as Ready if it leads the VIP, and as NotReady if it would
 * take the VIP from a leader. So the change moves no VIP yet. Otherwise, a Node that flaps would
 * move its VIPs each time, and after an outage of the control plane, all VIPs would go to the first
 * Node that recovers.
 */

import type { Instant } from "../../state-machine/machine.ts";
import type { MemberInfo } from "../messages/message.ts";
import { READINESS_DELAY_MS } from "../timing.ts";
import { PreemptDelay } from "./preempt-delay.ts";

/**
 * The role in which a node is compared. `successor`: the node would take the VIP from a leader.
 * `backup`: the VIP has no leader.
 */
export type Role = "leader" | "successor" | "backup";

/** What a speaker knows about kube-proxy's rules on its node. */
export type StaleRulesEvidence = Pick<MemberInfo, "isSynced" | "hasLostKubeProxy">;

/** Whether the node's rules probably don't follow the cluster's endpoints any more. */
export function hasStaleRules({ isSynced, hasLostKubeProxy }: StaleRulesEvidence): boolean {
  return !isSynced || hasLostKubeProxy === true;
}

export class Readiness {
  #notReady: ReadonlySet<string> = new Set();
  readonly #delay = new PreemptDelay<string>(READINESS_DELAY_MS);

  /** What the Node reports now. */
  isNotReady(node: string): boolean {
    return this.#notReady.has(node);
  }

  /** Whether the node counts as Ready in the order. */
  countsAsReady(node: string, role: Role, evidence: StaleRulesEvidence): boolean {
    const isUnsettled = this.#delay.isPending(node) && role !== "backup";
    if (isUnsettled) return role === "leader";
    return !this.isNotReady(node) || (role === "leader" && !hasStaleRules(evidence));
  }

  /** Records which Nodes are NotReady now, and starts the delay for each one that has changed. */
  set(nodes: readonly string[], now: Instant): void {
    const notReady = new Set(nodes);
    for (const node of notReady.symmetricDifference(this.#notReady)) this.#delay.start(node, now);
    this.#notReady = notReady;
  }

  /** New evidence against a NotReady node must last as long as a change of its readiness. */
  evidenceChanged(
    node: string,
    before: StaleRulesEvidence,
    after: StaleRulesEvidence,
    now: Instant,
  ): void {
    const isNew = hasStaleRules(after) && !hasStaleRules(before);
    if (isNew && this.isNotReady(node)) this.#delay.start(node, now);
  }

  /** This node reaches the API server again. The others may need some more seconds for that. */
  resynced(now: Instant): void {
    for (const node of this.#notReady) this.#delay.start(node, now);
  }

  /** Ends the delays that are due, so that their changes count. Returns true if any has ended. */
  expire(now: Instant): boolean {
    return this.#delay.expire(now);
  }
}
