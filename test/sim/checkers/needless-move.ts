/** The checker for VIPs that move without need. Each move cuts the connections of clients. */

import type { Checker, FaultKind, ClusterState } from "../cluster-state.ts";
import { type NodeId, nodeName, type SimEvent } from "../events.ts";
import { mayPreempt } from "./priority.ts";

/** The longest pause of a whole machine that must move no VIP, with the default profile. */
export const SHORT_MACHINE_PAUSE_MS = 900;
/** The longest absence of a node's speaker that must move no VIP, with the default profile. */
const LONGEST_ABSENCE_MS = 3_500;
/** The kinds of faults in which no node dies, so that no VIP may move. */
const HARMLESS: readonly FaultKind[] = [
  "pause",
  "machinePause",
  "kill",
  "update",
  "blackout",
  "replay",
];
/** How long the checker stays off after a fault that may move VIPs. */
const REST_MS = 5000;

/**
 * Checks that only a failed node loses its VIPs. Nothing may move when speakers pause, crash, or
 * are replaced, when machines pause for up to 900 ms, or when the switch forwards nothing for a
 * while. Only a node with a higher priority may take a VIP then.
 */
export class NeedlessMoveChecker implements Checker {
  readonly invariant = "only a dead node loses its addresses";
  /** Number of `HARMLESS` faults that ended while the checker was on. */
  checks = 0;
  readonly #leader = new Map<string, NodeId>();
  #excusedAt = Number.NEGATIVE_INFINITY;

  tick(cluster: ClusterState): void {
    if (!this.#preconditionsAreMet(cluster)) this.#excusedAt = cluster.now;
  }

  event(event: SimEvent, cluster: ClusterState): void {
    if (event.kind === "fault" && event.text.endsWith("over") && this.#applies(cluster)) {
      this.checks += 1;
    }
    if (event.kind === "lost") this.#lost(event, cluster);
    if (event.kind === "gone") this.#gone(event.node, cluster);
    if (event.kind !== "leads" || !event.taken) return;
    // No client sees an isolated node take a VIP. That's a move only if the leader yields later.
    const isIsolated =
      cluster.receivesNothing(event.node) ||
      cluster.nodes[event.node]?.elector?.isIsolated === true;
    if (isIsolated && cluster.leaders(event.address).size > 1) return;
    const before = this.#leader.get(event.address);
    this.#leader.set(event.address, event.node);
    if (before === undefined || before === event.node || !this.#applies(cluster)) return;
    if (mayPreempt(cluster, event.address, event.node, before)) return;
    cluster.fail(
      this.invariant,
      `${nodeName(event.node)} takes ${event.address} from ${nodeName(before)} (${event.reason})`,
    );
  }

  /**
   * Checks a node's loss of a VIP, and records who leads the VIP now. After a split brain, that's
   * the leader that remains, even if it took the VIP first or has no speaker at the moment.
   */
  #lost(
    { address, node, reason }: Extract<SimEvent, { kind: "lost" }>,
    cluster: ClusterState,
  ): void {
    const [other, third] = cluster.leaders(address);
    const isRemoved = cluster.row(address) === undefined;
    if (!isRemoved && this.#leader.get(address) !== node) return;
    const isPreempted = other !== undefined && mayPreempt(cluster, address, other, node);
    if (!isRemoved && reason !== "HandedOver" && !isPreempted && this.#applies(cluster)) {
      cluster.fail(this.invariant, `${nodeName(node)} loses ${address} (${reason})`);
    }
    // After a blackout, several nodes can have a provisional claim. Any of them may win.
    if (third !== undefined) this.#leader.delete(address);
    else if (!isRemoved && other !== undefined) this.#leader.set(address, other);
    else if (isRemoved || reason === "BetterClaim") this.#leader.delete(address);
  }

  /** If one of two leaders of a VIP fails before they notice each other, the other one remains. */
  #gone(node: NodeId, cluster: ClusterState): void {
    for (const [address, leader] of this.#leader) {
      const other = [...cluster.leaders(address)].find((id) => id !== node);
      if (leader === node && other !== undefined) this.#leader.set(address, other);
    }
  }

  #applies(cluster: ClusterState): boolean {
    const faultFreeSince = cluster.faultFreeSince(HARMLESS);
    return (
      faultFreeSince !== undefined &&
      this.#preconditionsAreMet(cluster) &&
      cluster.now - Math.max(faultFreeSince, this.#excusedAt) >= REST_MS
    );
  }

  #preconditionsAreMet(cluster: ClusterState): boolean {
    const isLong = cluster.nodes.some(
      ({ state, since }) =>
        (state === "frozen" && cluster.now - since > SHORT_MACHINE_PAUSE_MS + 1) ||
        (state !== "running" && cluster.now - since > LONGEST_ABSENCE_MS),
    );
    // If all speakers were down together, none knows the former leaders, so VIPs may move.
    const isRemembered = cluster.nodes.some(
      ({ state, isSettled }) => isSettled && state === "running",
    );
    return (
      !isLong &&
      isRemembered &&
      cluster.nodes.every((node) => !node.isSettled || cluster.hasCurrentView(node.id))
    );
  }
}
