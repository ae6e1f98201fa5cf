/** If only one node's link goes down and up again, only the addresses of that node move. */

import { type NodeId, nodeName, type SimEvent } from "../events.ts";
import type { Checker, World } from "../world.ts";
import { mayPreempt } from "./order.ts";

/** Time after the flap in which it can still cause moves. */
const AFTER_MS = 4000;

export class Flap implements Checker {
  readonly rule = "a flapping link moves only its node's addresses";
  /** Number of flaps without another failure. */
  applied = 0;
  #flapper: NodeId | undefined;
  #leader = new Map<string, NodeId>();
  #beganAt = Number.NEGATIVE_INFINITY;
  #hasOtherFault = false;
  #lastActiveAt = Number.NEGATIVE_INFINITY;

  tick(world: World): void {
    const cutOff = world.nodes
      .filter((node) => node.state === "running" && world.isIsolated(node.id))
      .map((node) => node.id);
    const quietSince = world.quietSince(["flap"]);
    const isQuiet =
      quietSince !== undefined &&
      world.now - quietSince > AFTER_MS &&
      world.nodes.every((node) => !node.hasProcess || world.hasCurrentView(node.id));
    if (this.#flapper === undefined) {
      const [node, another] = cutOff;
      // With two nodes, the flap affects both, because neither can know whose link it was.
      if (node === undefined || another !== undefined) return;
      const hasRested = world.now - this.#lastActiveAt >= AFTER_MS;
      if (isQuiet && hasRested) this.#begin(world, node);
      return;
    }
    if (!isQuiet || cutOff.some((node) => node !== this.#flapper)) this.#hasOtherFault = true;
    if (cutOff.includes(this.#flapper)) this.#lastActiveAt = world.now;
    if (world.now - this.#lastActiveAt < AFTER_MS) return;
    if (!this.#hasOtherFault) this.applied += 1;
    this.#flapper = undefined;
  }

  event(event: SimEvent, world: World): void {
    if (this.#flapper === undefined || this.#hasOtherFault) return;
    if (event.kind !== "lost" || event.node === this.#flapper) return;
    if (event.reason === "Removed" || this.#leader.get(event.address) !== event.node) return;
    const successors = [...world.leaders(event.address)];
    if (successors.some((node) => mayPreempt(world, event.address, node, event.node))) return;
    const afterMs = (world.now - this.#beganAt).toFixed(0);
    world.fail(
      this.rule,
      `${nodeName(event.node)} lost ${event.address} (${event.reason}) ` +
        `${afterMs} ms after ${nodeName(this.#flapper)}'s link flapped`,
    );
  }

  #begin(world: World, node: NodeId): void {
    this.#flapper = node;
    this.#hasOtherFault = false;
    this.#beganAt = world.now;
    this.#lastActiveAt = world.now;
    this.#leader = new Map();
    for (const { address } of world.rows()) {
      const [leader] = world.leaders(address);
      if (leader !== undefined && leader !== node) this.#leader.set(address, leader);
    }
  }
}
