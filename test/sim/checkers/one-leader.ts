/** The checker for the steady state of a cluster, after its faults have ended. */

import type { AddressRow } from "../../../lib/placement/address-table.ts";
import type { Checker, ClusterState } from "../cluster-state.ts";
import { type NodeId, nodeIdOf, nodeName, type SimEvent } from "../events.ts";
import { SERVED_WITHIN_MS } from "./reachability.ts";

/**
 * The time that the cluster gets to settle after the last fault, the last start of a speaker, and
 * the last change of the address table.
 */
export const SETTLE_MS = 3000;
/** How long both nodes may answer in a handover, until the successor's claim arrives. */
const CLAIM_MS = 50;

/**
 * Checks that every client gets the same node for a VIP, once all links work and all speakers have
 * the current address table. That node must be a candidate and forward traffic. All VIPs of a
 * group, such as the two of a dual-stack Service, must be on one node.
 */
export class OneLeaderChecker implements Checker {
  readonly invariant = "one leader";
  /** Number of checked groups. */
  checks = 0;
  #unsettledAt = 0;
  readonly #handedOverAt = new Map<string, number>();

  event(event: SimEvent): void {
    if (event.kind !== "leads" || event.reason !== "HandedOver" || !event.taken) return;
    this.#handedOverAt.set(event.address, event.at);
  }

  tick(cluster: ClusterState): void {
    const faultFreeSince = cluster.faultFreeSince(["order"]);
    if (
      faultFreeSince === undefined ||
      !cluster.nodes.every((node) => !node.hasProcess || cluster.hasCurrentView(node.id))
    ) {
      this.#unsettledAt = cluster.now;
      return;
    }
    // The last running node may be isolated, and then waits for the suspicion timeout.
    const isLastNode = cluster.nodes.filter(({ state }) => state !== "off").length === 1;
    const settleMs = isLastNode ? SERVED_WITHIN_MS : SETTLE_MS;
    if (cluster.now - Math.max(faultFreeSince, this.#unsettledAt) < settleMs) return;
    const groups = Map.groupBy(cluster.rows(), ({ group }) => group);
    for (const [group, rows] of groups) this.#checkGroup(cluster, group, rows);
  }

  #checkGroup(cluster: ClusterState, group: string, rows: readonly AddressRow[]): void {
    if (cluster.now - (this.#handedOverAt.get(group) ?? -Infinity) < CLAIM_MS) return;
    this.checks += 1;
    const leaders = new Set<NodeId>();
    for (const { address, candidates } of rows) {
      const answers = [...cluster.answers(address)];
      const names = answers.map(nodeName);
      const able = candidates.filter(
        ({ node }) => cluster.nodes[nodeIdOf(node)]?.state === "running",
      );
      if (answers.length > 1 || (answers.length === 0 && able.length > 0)) {
        cluster.fail(
          this.invariant,
          `clients get ${answers.length} nodes for ${address} of group ${group} ` +
            `(${names.join(", ")}); ${able.length} speakers can have it`,
        );
      }
      for (const node of answers) {
        // Without any candidate that can answer, clients remember the last node for a while.
        if (able.length > 0 && !candidates.some((candidate) => candidate.node === nodeName(node))) {
          cluster.fail(this.invariant, `${nodeName(node)} leads ${address}, but isn't a candidate`);
        }
        if (cluster.nodes[node]?.forwards !== true) {
          cluster.fail(
            this.invariant,
            `clients get ${nodeName(node)} for ${address}, but it has failed`,
          );
        }
        leaders.add(node);
      }
    }
    if (leaders.size > 1) {
      const names = [...leaders].map(nodeName).join(", ");
      cluster.fail(this.invariant, `the VIPs of group ${group} have different leaders: ${names}`);
    }
  }
}
