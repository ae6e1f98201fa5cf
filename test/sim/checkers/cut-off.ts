/** A node that receives nothing doesn't take any address. */

import { type NodeId, nodeName, type SimEvent } from "../events.ts";
import type { Checker, World } from "../world.ts";

/**
 * Takeovers that began before can still finish. With the default profile, a node without power is
 * noticed after 1.24 s, and then the candidates wait for their turn.
 */
export const GRACE_MS = 1300;
/** The same if all other nodes worked when it lost its connection. */
export const QUIET_GRACE_MS = 150;

/** A time in which a node receives nothing. */
interface Silence {
  readonly at: number;
  readonly graceMs: number;
  isCounted: boolean;
}

export class CutOff implements Checker {
  readonly rule = "a node that receives nothing takes no address";
  /** Nodes that received nothing for longer than this time. */
  applied = 0;
  readonly #since = new Map<NodeId, Silence>();

  tick(world: World): void {
    for (const node of world.nodes) {
      if (node.state !== "running" || !world.receivesNothing(node.id)) {
        this.#since.delete(node.id);
        continue;
      }
      const known = this.#since.get(node.id);
      if (known === undefined) {
        this.#since.set(node.id, {
          at: world.now,
          graceMs: this.#isElsewhereQuiet(world) ? QUIET_GRACE_MS : GRACE_MS,
          isCounted: false,
        });
      } else if (!known.isCounted && world.now - known.at > known.graceMs) {
        known.isCounted = true;
        this.applied += 1;
      }
    }
  }

  event(event: SimEvent, world: World): void {
    if (event.kind !== "leads" || !event.taken) return;
    const since = this.#since.get(event.node);
    if (since === undefined || world.now - since.at <= since.graceMs) return;
    const silentMs = (world.now - since.at).toFixed(0);
    world.fail(
      this.rule,
      `${nodeName(event.node)} has received nothing for ${silentMs} ms ` +
        `and takes ${event.address} (${event.reason})`,
    );
  }

  #isElsewhereQuiet(world: World): boolean {
    const since = world.quietSince(["inbound", "flap"]);
    return since !== undefined && world.now - since > GRACE_MS;
  }
}
