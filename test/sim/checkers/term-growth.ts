/**
 * The checker for terms. A claim is a node's statement that it leads a VIP, and its term is the
 * number that decides between two claims.
 */

import { PROVISIONAL_TERM } from "../../../speaker/election/claims/tie-break.ts";
import { ClaimDecoder } from "../claim-decoder.ts";
import type { Checker, FaultKind, ClusterState } from "../cluster-state.ts";
import type { SimEvent } from "../events.ts";
import type { SimNode } from "../node.ts";

/** The faults that leave the network working, so that all nodes learn of each claim. */
const HARMLESS: readonly FaultKind[] = [
  "pause",
  "machinePause",
  "kill",
  "stop",
  "powerOff",
  "apiAway",
  "apiHung",
  "apiLag",
  "rows",
  "withdrawal",
];
/** The age at which all nodes know a claim, if the network works. */
const KNOWN_AFTER_MS = 1000;
/** How long after a network fault the two sides can still lack each other's claims. */
const HEALED_AFTER_MS = 4000;

/**
 * The largest difference between two wall clocks that counts as none. If no node remembers a term,
 * the next one comes from the wall clock, so a node whose clock is further behind may use a lower
 * one.
 */
const SAME_CLOCK_MS = 250;

/** A claim that a node has sent, and the state of its process and clock at that time. */
interface Term {
  readonly term: number;
  readonly leader: SimNode;
  /** When the leader's process started. It tells that process from later ones on the node. */
  readonly boot: number;
  readonly wallOffsetMs: number;
  readonly madeAt: number;
}

/**
 * Checks that the terms of a VIP only grow:
 *
 * - The terms that one process uses for a VIP grow, unless its clock was set back.
 * - The term of a new claim is higher than all earlier ones, unless a network fault hid them.
 *
 * When groups merge, a leader claims the other addresses with the term that it already has. Another
 * leader that was elected in the same millisecond has that term too, and the lower name wins.
 *
 * It skips provisional claims, which have no term yet, and forgets the terms of a removed VIP.
 */
export class TermGrowthChecker implements Checker {
  readonly invariant = "terms only grow";
  /** Number of new claims that were compared with earlier ones. */
  checks = 0;
  readonly #decoder: ClaimDecoder;
  /** The last claim of each leader, by VIP and then by node. */
  readonly #byLeader = new Map<string, Map<string, Term>>();
  /** The newest version of each process's list of claims. Older lists can be sent again. */
  readonly #version = new Map<string, number>();

  constructor(keys: readonly Uint8Array[]) {
    this.#decoder = new ClaimDecoder(keys);
  }

  event(event: SimEvent): void {
    if (event.kind === "lost" && event.reason === "Removed") this.#byLeader.delete(event.address);
  }

  sent(node: SimNode, bytes: Uint8Array, cluster: ClusterState): void {
    for (const { entry, version } of this.#decoder.claimsIn(node.name, bytes)) {
      const list = `${node.name} ${node.bootUnixMs}`;
      if (version < (this.#version.get(list) ?? 0)) continue;
      this.#version.set(list, version);
      if (entry.state !== "leader" || entry.term === PROVISIONAL_TERM) continue;
      this.#claimed(node, entry.address, entry.term, cluster);
    }
  }

  #claimed(node: SimNode, address: string, term: number, cluster: ClusterState): void {
    const leaders = this.#byLeader.get(address) ?? new Map<string, Term>();
    this.#byLeader.set(address, leaders);
    const before = leaders.get(node.name);
    if (before !== undefined && before.term === term) return;
    const { wallOffsetMs } = node.clock;
    if (
      before?.boot === node.bootUnixMs &&
      term < before.term &&
      wallOffsetMs >= before.wallOffsetMs
    ) {
      cluster.fail(
        this.invariant,
        `${node.name} claims ${address} with term ${term} after ${before.term}`,
      );
    }
    leaders.set(node.name, {
      term,
      leader: node,
      boot: node.bootUnixMs,
      wallOffsetMs,
      madeAt: cluster.now,
    });
    const faultFreeSince = cluster.faultFreeSince(HARMLESS);
    if (
      faultFreeSince === undefined ||
      (faultFreeSince > 0 && cluster.now - faultFreeSince < HEALED_AFTER_MS)
    ) {
      return;
    }
    this.checks += 1;
    for (const other of leaders.values()) {
      if (other.leader === node || cluster.now - other.madeAt < KNOWN_AFTER_MS) continue;
      // Nobody remembers a withdrawn claim, so a node whose clock is behind may use a lower term.
      const isRemembered =
        other.leader.ledVips.has(address) && other.leader.bootUnixMs === other.boot;
      if (!isRemembered && wallOffsetMs < other.wallOffsetMs - SAME_CLOCK_MS) continue;
      const winsTie = term === other.term && node.name < other.leader.name;
      if (winsTie && this.#isInherited(node, term, cluster.now)) continue;
      if (term <= other.term) {
        const ageMs = (cluster.now - other.madeAt).toFixed(0);
        cluster.fail(
          this.invariant,
          `${node.name} claims ${address} with term ${term}; ` +
            `${other.leader.name} had ${other.term} ${ageMs} ms ago`,
        );
      }
    }
  }

  /** Whether the node has had this term before, for an address that it still leads. */
  #isInherited(node: SimNode, term: number, now: number): boolean {
    return this.#byLeader.entries().some(([address, leaders]) => {
      const own = leaders.get(node.name);
      return own?.term === term && own.madeAt < now && node.ledVips.has(address);
    });
  }
}
