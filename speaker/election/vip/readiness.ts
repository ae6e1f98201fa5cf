/**
 * Decides how the condition Ready of the Nodes counts in the election. A NotReady node may still
 * forward traffic, and a move would cut its connections. So it gets no new VIP while others can.
 * But it loses its own only with evidence that its kube-proxy rules are stale, and only to a node
 * without such evidence.
 *
 * After a recent change, a Node counts as Ready if it leads the VIP, and as NotReady if it would
 * take the VIP from a leader. So the change moves no VIP yet. Otherwise, a Node that flaps would
 * move its VIPs each time, and after an outage of the control plane, all VIPs would go to the first
 * Node that recovers.
 */

import type { Instant } from "../../state-machine/machine.ts";
import type { MemberInfo } from "../messages/message.ts";
import { READINESS_DELAY_MS } from "../timing.ts";
import { PreemptDelay, type Role } from "./preempt-delay.ts";

/** The two signs from which a speaker concludes that kube-proxy's rules on its node are stale. */
export type StaleRulesEvidence = Pick<MemberInfo, "isSynced" | "hasLostKubeProxy">;

/**
 * Whether kube-proxy's rules on the node probably don't follow the cluster's endpoints any more,
 * because the node has lost the API server or its kube-proxy.
 */
export function hasStaleRules({ isSynced, hasLostKubeProxy }: StaleRulesEvidence): boolean {
  return !isSynced || hasLostKubeProxy === true;
}

/** Tracks which Nodes are NotReady, and which of them have changed recently. */
export class Readiness {
  #notReady: ReadonlySet<string> = new Set();
  readonly #delay = new PreemptDelay<string>(READINESS_DELAY_MS);

  /** Whether the Node is NotReady now, however recently it became so. */
  isNotReady(node: string): boolean {
    return this.#notReady.has(node);
  }

  /** Whether the node counts as Ready when its priority for a VIP is computed. */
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

  /**
   * Starts the delay when a NotReady node first shows signs of stale rules, so that a short loss of
   * the API server moves no VIP.
   */
  evidenceChanged(
    node: string,
    before: StaleRulesEvidence,
    after: StaleRulesEvidence,
    now: Instant,
  ): void {
    const isNew = hasStaleRules(after) && !hasStaleRules(before);
    if (isNew && this.isNotReady(node)) this.#delay.start(node, now);
  }

  /**
   * Starts the delay for all NotReady Nodes when this node reaches the API server again. After an
   * outage of the control plane, the other nodes may need some more seconds for that.
   */
  resynced(now: Instant): void {
    for (const node of this.#notReady) this.#delay.start(node, now);
  }

  /** Ends the delays that are due, so that their changes count. Returns true if any has ended. */
  expire(now: Instant): boolean {
    return this.#delay.expire(now);
  }
}
