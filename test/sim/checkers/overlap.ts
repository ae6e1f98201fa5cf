/**
 * Two nodes with the same address notice each other within a limited time, if they can. They can if
 * packets get through between them in both directions, or between each of them and a third
 * speaker.
 *
 * The time of a pair begins when both run, both answer, and they can notice each other. It ends
 * when one of these ends.
 */

import { type NodeId, nodeName } from "../events.ts";
import type { SimNode } from "../node.ts";
import type { Checker, World } from "../world.ts";

/**
 * Without loss. Each node sends a ping to one absent peer every 250 ms, so the sides of a split
 * usually find each other within a second. Claims follow at once, or after a heartbeat and an
 * exchange over TCP.
 */
export const OVERLAP_BOUND_MS = 2000;
/** Through a third speaker, whose heartbeats each report a few other lists. */
export const RELAYED_OVERLAP_BOUND_MS = 3000;
/**
 * With loss. Each step can need several attempts, and a lost segment of a stream takes 200, 400,
 * ... ms.
 */
export const LOSSY_OVERLAP_BOUND_MS = 3000;

export class Overlap implements Checker {
  readonly rule = "no two leaders that can learn of each other";
  /** Longest overlap without lost packets, and with them. */
  longestMs = 0;
  longestLossyMs = 0;
  /** Number of checked pairs. */
  applied = 0;
  readonly #since = new Map<string, number>();
  /** When the links last lost packets. */
  #lossyAt = Number.NEGATIVE_INFINITY;

  tick(world: World): void {
    if (world.loss > 0) this.#lossyAt = world.now;
    const present = new Set<string>();
    for (const address of world.contested()) {
      const leaders = [...world.leaders(address)].filter(
        (node) => world.nodes[node]?.names(address) === node,
      );
      for (const [index, left] of leaders.entries()) {
        for (const right of leaders.slice(index + 1)) {
          this.#pair(world, { address, left, right }, present);
        }
      }
    }
    for (const key of this.#since.keys()) if (!present.has(key)) this.#since.delete(key);
  }

  #pair(
    world: World,
    {
      address,
      left,
      right,
    }: { readonly address: string; readonly left: NodeId; readonly right: NodeId },
    present: Set<string>,
  ): void {
    const isDirect = world.areConnected(left, right);
    const isRelay = ({ id, state, isSettled }: SimNode): boolean =>
      state === "running" &&
      isSettled &&
      world.areConnected(id, left) &&
      world.areConnected(id, right);
    if (!isDirect && !world.nodes.some(isRelay)) return;
    const key = `${isDirect ? "direct" : "relayed"} ${address} ${Math.min(left, right)} ${Math.max(left, right)}`;
    present.add(key);
    const since = this.#since.get(key);
    if (since === undefined) {
      this.#since.set(key, world.now);
      this.applied += 1;
      return;
    }
    const lasted = world.now - since;
    const isLossy = this.#lossyAt >= since;
    if (isLossy) this.longestLossyMs = Math.max(this.longestLossyMs, lasted);
    else if (isDirect) this.longestMs = Math.max(this.longestMs, lasted);
    const bound =
      (isLossy ? LOSSY_OVERLAP_BOUND_MS : isDirect ? OVERLAP_BOUND_MS : RELAYED_OVERLAP_BOUND_MS) +
      2 * world.transitMs;
    if (lasted > bound) {
      world.fail(
        this.rule,
        `${nodeName(left)} and ${nodeName(right)} both answer for ${address} since ${lasted.toFixed(0)} ms, at most ${bound.toFixed(0)}`,
      );
    }
  }
}
