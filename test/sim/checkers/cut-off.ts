/** A node that receives nothing waits for the hold time before it takes a live node's address. */

import { LEARN_CLAIMS_MS, PROFILES } from "../../../speaker/election/timing.ts";
import { type Instant, isWithin } from "../../../speaker/state-machine/machine.ts";
import { type NodeId, nodeName, type SimEvent } from "../events.ts";
import type { Checker, World } from "../world.ts";
import { mayPreempt } from "./order.ts";

/** After other failures, takeovers can still be under way for this time. */
const REST_MS = 2400;
/** A node can't notice a shorter silence, so it still takes what the order gives it. */
const UNNOTICED_MS = 450;

export class CutOff implements Checker {
  readonly rule = "a node that receives nothing takes no address at first";
  /** Number of times that a node of a working cluster began to receive nothing. */
  applied = 0;
  readonly #since = new Map<NodeId, Instant>();
  /** When each node had last received nothing for the whole hold time. */
  readonly #holdOverAt = new Map<NodeId, Instant>();

  tick(world: World): void {
    const quietSince = world.quietSince(["inbound", "flap", "blackout"]) ?? Infinity;
    for (const { id, state, receivedAt } of world.nodes) {
      if (state !== "running" || world.now < quietSince + REST_MS) {
        this.#since.delete(id);
      } else if (!world.receivesNothing(id)) {
        // The node can't notice a gap between two failures in which nothing arrives.
        if (receivedAt > (this.#since.get(id) ?? 0) + world.transitMs) this.#since.delete(id);
      } else if (!this.#since.has(id) && world.now === world.changedAt) {
        this.#since.set(id, world.now);
        this.applied += 1;
      } else if (
        world.now - (this.#since.get(id) ?? world.now) >=
        PROFILES.default.suspicionTimeoutMs
      ) {
        this.#holdOverAt.set(id, world.now);
      }
    }
  }

  event(event: SimEvent, world: World): void {
    if (event.kind !== "leads" || !event.taken || !world.receivesNothing(event.node)) return;
    const silentMs = world.now - (this.#since.get(event.node) ?? -Infinity);
    const leader = [...world.leaders(event.address)].find((node) => node !== event.node);
    if (silentMs >= PROFILES.default.suspicionTimeoutMs || leader === undefined) return;
    // The node has declared the others dead, and has had no time to learn that they're alive.
    const silentSince = world.now - silentMs;
    if (isWithin(LEARN_CLAIMS_MS, this.#holdOverAt.get(event.node), silentSince)) return;
    if (silentMs <= UNNOTICED_MS && mayPreempt(world, event.address, event.node, leader)) return;
    world.fail(
      this.rule,
      `${nodeName(event.node)} has received nothing for ${silentMs.toFixed(0)} ms ` +
        `and takes ${event.address} (${event.reason})`,
    );
  }
}
