/**
 * Only a failed node loses its addresses. Nothing moves when speakers pause, crash, or are
 * replaced, when machines pause for up to 900 ms, or when the switch forwards nothing for a while.
 * Only a node that comes earlier in the order may take a VIP then.
 */

import { type NodeId, nodeName, type SimEvent } from "../events.ts";
import type { Checker, FaultKind, World } from "../world.ts";
import { mayPreempt } from "./order.ts";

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

export class Sticky implements Checker {
  readonly rule = "only a dead node loses its addresses";
  /** Number of harmless failures without another one at the same time. */
  applied = 0;
  readonly #leader = new Map<string, NodeId>();
  #excusedAt = Number.NEGATIVE_INFINITY;

  tick(world: World): void {
    if (!this.#mustHold(world)) this.#excusedAt = world.now;
  }

  event(event: SimEvent, world: World): void {
    if (event.kind === "fault" && event.text.endsWith("over") && this.#holds(world)) {
      this.applied += 1;
    }
    if (event.kind === "lost") this.#lost(event, world);
    if (event.kind !== "leads" || !event.taken) return;
    // What a node takes in a blackout counts only if the leader yields to it.
    const isIsolated =
      world.receivesNothing(event.node) || world.nodes[event.node]?.machine?.isIsolated === true;
    if (isIsolated && world.leaders(event.address).size > 1) return;
    const before = this.#leader.get(event.address);
    this.#leader.set(event.address, event.node);
    if (before === undefined || before === event.node || !this.#holds(world)) return;
    if (mayPreempt(world, event.address, event.node, before)) return;
    world.fail(
      this.rule,
      `${nodeName(event.node)} takes ${event.address} from ${nodeName(before)} (${event.reason})`,
    );
  }

  /**
   * If there are two leaders, one gives way to the other, whichever came last. The other one can be
   * a node without a speaker.
   */
  #lost({ address, node, reason }: Extract<SimEvent, { kind: "lost" }>, world: World): void {
    const [other, third] = world.leaders(address);
    const isRemoved = world.row(address) === undefined;
    if (!isRemoved && this.#leader.get(address) !== node) return;
    const isPreempted = other !== undefined && mayPreempt(world, address, other, node);
    if (!isRemoved && reason !== "HandedOver" && !isPreempted && this.#holds(world)) {
      world.fail(this.rule, `${nodeName(node)} loses ${address} (${reason})`);
    }
    // After a blackout, several nodes can have a provisional claim. Any of them may win.
    if (third !== undefined) this.#leader.delete(address);
    else if (!isRemoved && other !== undefined) this.#leader.set(address, other);
    else if (isRemoved || reason === "BetterClaim") this.#leader.delete(address);
  }

  #holds(world: World): boolean {
    const quietSince = world.quietSince(HARMLESS);
    return (
      quietSince !== undefined &&
      this.#mustHold(world) &&
      world.now - Math.max(quietSince, this.#excusedAt) >= REST_MS
    );
  }

  #mustHold(world: World): boolean {
    const isLong = world.nodes.some(
      ({ state, since }) =>
        (state === "frozen" && world.now - since > SHORT_MACHINE_PAUSE_MS + 1) ||
        (state !== "running" && world.now - since > LONGEST_ABSENCE_MS),
    );
    // When the last speaker with this knowledge has ended, no speaker knows the leaders any more.
    const isRemembered = world.nodes.some(
      ({ state, isSettled }) => isSettled && state === "running",
    );
    return (
      !isLong &&
      isRemembered &&
      world.nodes.every((node) => !node.isSettled || world.hasCurrentView(node.id))
    );
  }
}
