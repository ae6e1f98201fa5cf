/** The leaders of each VIP, as the events of a run report them. */

import type { NodeId, SimEvent } from "./events.ts";

const NOBODY: ReadonlySet<NodeId> = new Set();

/** Keeps the current leaders of each VIP, and counts how often VIPs have moved. */
export class LeaderTracker {
  /** Number of times that a VIP moved to another node. */
  moves = 0;
  /** Number of times that a node replaced a dead leader. */
  takeovers = 0;
  /** VIPs with more than one leader (split brain). */
  readonly splitBrainVips = new Set<string>();
  readonly #leaders = new Map<string, Set<NodeId>>();
  readonly #lastLeader = new Map<string, NodeId>();

  leadersOf(address: string): ReadonlySet<NodeId> {
    return this.#leaders.get(address) ?? NOBODY;
  }

  record(event: SimEvent): void {
    if (event.kind === "leads") {
      this.#add(event.address, event.node);
      if (event.reason === "LeaderDead") this.takeovers += 1;
    } else if (event.kind === "lost") {
      this.#release(event.address, event.node);
    } else if (event.kind === "gone") {
      for (const address of this.#leaders.keys()) this.#release(address, event.node);
    }
  }

  #add(address: string, node: NodeId): void {
    const leaders = this.#leaders.get(address) ?? new Set();
    leaders.add(node);
    this.#leaders.set(address, leaders);
    if (leaders.size > 1) this.splitBrainVips.add(address);
    const last = this.#lastLeader.get(address);
    if (last !== undefined && last !== node) this.moves += 1;
    this.#lastLeader.set(address, node);
  }

  #release(address: string, node: NodeId): void {
    this.#leaders.get(address)?.delete(node);
    if (this.leadersOf(address).size < 2) this.splitBrainVips.delete(address);
  }
}
