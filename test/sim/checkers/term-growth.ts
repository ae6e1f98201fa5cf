/**
 * Terms only grow. The terms that one process gives an address grow unless its clock was set back.
 * The term of a new claim is higher than all known ones, unless a network failure hid them.
 * A provisional claim has no term yet. Nobody remembers the terms of a VIP that was removed.
 */

import { PROVISIONAL_TERM } from "../../../speaker/election/vip/vip-machine.ts";
import { ClaimDecoder } from "../claim-decoder.ts";
import type { Checker, FaultKind, ClusterState } from "../cluster-state.ts";
import type { SimEvent } from "../events.ts";
import type { SimNode } from "../node.ts";

/** Failures that don't delay messages between nodes. */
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
];
/** If the network works, all nodes know a claim of this age. */
const KNOWN_AFTER_MS = 1000;
/** Time after a network failure in which its sides can lack each other's claims. */
const HEALED_AFTER_MS = 4000;

/**
 * Wall clocks that differ by more aren't compared. If all nodes have lost their memory, terms
 * follow the clocks.
 */
const SAME_CLOCK_MS = 250;

interface Term {
  readonly term: number;
  readonly leader: SimNode;
  /** Start number of the leader's process at that time. */
  readonly boot: number;
  readonly wallOffsetMs: number;
  readonly madeAt: number;
}

export class TermGrowthChecker implements Checker {
  readonly invariant = "terms only grow";
  /** Number of new claims that were compared with earlier ones. */
  checks = 0;
  readonly #decoder: ClaimDecoder;
  /** The last claim of each leader, by address. */
  readonly #byLeader = new Map<string, Map<string, Term>>();
  /** From the newest list of each start of a node. */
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
      // Nobody remembers a claim that was withdrawn.
      const isRemembered =
        other.leader.ledVips.has(address) && other.leader.bootUnixMs === other.boot;
      if (!isRemembered && wallOffsetMs < other.wallOffsetMs - SAME_CLOCK_MS) continue;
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
}
