/** The checker for VIPs that are down without an explanation. */

import type { AddressRow } from "../../../lib/placement/address-table.ts";
import type { Instant } from "../../../speaker/state-machine/machine.ts";
import type { Checker, ClusterState } from "../cluster-state.ts";
import { nodeIdOf } from "../events.ts";
import type { NodeFacts } from "../history.ts";

/** The longest time for which a VIP may have neither a leader nor a published reason. */
export const EXPLAINED_WITHIN_MS = 10_000;

/**
 * Checks that each VIP has a leader, or that a speaker has published why it has none, whatever
 * fails. It skips a VIP if none of its candidates has a working speaker, because the controller
 * gives the reason then.
 */
export class LeaderOrReasonChecker implements Checker {
  readonly invariant = "a VIP has a leader or a published reason";
  /** Number of times that a VIP began to have neither a leader nor a published reason. */
  checks = 0;
  #since = new Map<string, Instant>();

  tick(cluster: ClusterState): void {
    const unexplained = cluster.rows().filter((row) => isUnexplained(cluster, row));
    const before = this.#since;
    this.#since = new Map();
    for (const { address } of unexplained) {
      const since = before.get(address) ?? cluster.now;
      this.#since.set(address, since);
      if (since === cluster.now) this.checks += 1;
      if (cluster.now - since > EXPLAINED_WITHIN_MS) {
        cluster.fail(this.invariant, `${address} has neither`);
      }
    }
  }
}

function isUnexplained(cluster: ClusterState, { address, candidates }: AddressRow): boolean {
  if (cluster.leaders(address).size > 0 || cluster.answers(address).size > 0) return false;
  if (cluster.nodes.some(({ explainedVips }) => explainedVips.has(address))) return false;
  // A leader whose speaker restarts publishes its reason again when it's back.
  const isRestarting = ({ stopReason, isAbandoned }: NodeFacts): boolean =>
    stopReason === "update" && !isAbandoned;
  if (cluster.history.present.nodes.some(isRestarting)) return false;
  return candidates.some(({ node }) => {
    const id = nodeIdOf(node);
    const { hasSpeaker, hasIp, isOnFirstNetwork } = cluster.history.present.node(id);
    return hasSpeaker && hasIp && isOnFirstNetwork && cluster.hasCurrentView(id);
  });
}
