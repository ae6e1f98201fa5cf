/**
 * The probe schedule: which node observes which. SWIM probes members in random order, so a failure
 * is noticed after some intervals on average. Fixed observers notice it in the next interval.
 *
 * In a small cluster, all observe all. In a larger one, a node is observed by the OBSERVERS running
 * speakers that follow it on a ring of hashes. A speaker that comes or goes changes few observers.
 */
import { hash } from "node:crypto";
import { compareText } from "../../../lib/compare-text.ts";

/**
 * Up to this number of nodes, every speaker probes every other one, and so notices each failure
 * itself. The traffic grows with the square of the number, so larger clusters use `OBSERVERS`.
 */
export const MAX_ALL_PAIRS = 16;
/**
 * The number of speakers that probe each node in a cluster above `MAX_ALL_PAIRS`. With fewer, a
 * failure of several nodes more often takes all observers of one. More cost more idle CPU time.
 */
export const OBSERVERS = 8;

/** All nodes on a hash ring, which decides which speakers probe which nodes. */
export class ObserverRing {
  readonly #nodes: readonly string[];

  /** @param nodes all nodes, each once, in any order */
  constructor(nodes: readonly string[]) {
    const places = nodes.map((node) => ({ node, place: hash("sha1", node) }));
    this.#nodes = places.sort((a, b) => compareText(a.place, b.place)).map(({ node }) => node);
  }

  /** The other nodes, beginning with the first observer of `node`. */
  after(node: string): Generator<string> {
    return this.#walk(node, 1);
  }

  /**
   * The nodes that `observer` probes. Nodes without a running speaker are included, but don't count
   * toward `OBSERVERS`.
   */
  observedBy(observer: string, isRunning: (node: string) => boolean): string[] {
    const limit = this.#nodes.length <= MAX_ALL_PAIRS ? Infinity : OBSERVERS;
    const observed: string[] = [];
    let running = 0;
    for (const node of this.#walk(observer, -1)) {
      if (running >= limit) break;
      observed.push(node);
      if (isRunning(node)) running += 1;
    }
    return observed;
  }

  *#walk(from: string, direction: 1 | -1): Generator<string> {
    const start = this.#nodes.indexOf(from);
    if (start < 0) return;
    for (let step = 1; step < this.#nodes.length; step++) {
      const node = this.#nodes.at((start + direction * step) % this.#nodes.length);
      if (node !== undefined) yield node;
    }
  }
}
