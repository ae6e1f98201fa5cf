/**
 * Only a failed node loses its addresses. Nothing moves when speakers pause, crash, or are
 * replaced, when machines pause for up to 900 ms, or when the switch forwards nothing for a while.
 * Only a node that comes earlier in the order may take a VIP then.
 */

import type { Checker, FaultKind, ClusterState } from "../cluster-state.ts";
import { type NodeId, nodeName, type SimEvent } from "../events.ts";
import { mayPreempt } from "./priority.ts";

/** Longest pause of a machine that moves nothing, with the default profile. */
export const SHORT_MACHINE_PAUSE_MS = 900;
/** Longest time without a speaker that moves nothing, with the default profile. */
const LONGEST_ABSENCE_MS = 3_500;
/** Kinds of failures in which no node dies. */
const HARMLESS: readonly FaultKind[] = [
  "pause",
  "machinePause",
  "kill",
  "update",
  "blackout",
  "replay",
];
/** Time for the cluster to become stable after other failures. */
const REST_MS = 5000;

export class NeedlessMoveChecker implements Checker {
  readonly invariant = "only a dead node loses its addresses";
  /** Number of harmless failures without another one at the same time. */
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
    if (event.kind !== "leads" || !event.taken) return;
    // What a node takes in a blackout counts only if the leader yields to it.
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
   * If there are two leaders, one gives way to the other, whichever came last. The other one can be
   * a node without a speaker.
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
    // When the last speaker with this knowledge has ended, no speaker knows the leaders any more.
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
