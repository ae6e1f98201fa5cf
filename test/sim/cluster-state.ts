/** The complete state of a run for checkers. No node knows all of it. */

import type { AddressRow } from "../../lib/placement/address-table.ts";
import type { Instant } from "../../speaker/state-machine/machine.ts";
import type { ApiServer } from "./api-server.ts";
import type { NodeId, SimEvent } from "./events.ts";
import type { HostId } from "./links.ts";
import type { Network } from "./network.ts";
import type { SimNode } from "./node.ts";

/** Kinds of failures. */
export type FaultKind =
  | "pause"
  | "machinePause"
  | "kill"
  /** Its speaker hands over its addresses and stops, as when the node shuts down. */
  | "stop"
  /** Its speaker is replaced by another. */
  | "update"
  /** No packet gets through between any two hosts. */
  | "blackout"
  | "powerOff"
  /** Without its process or its power for so long that the others become stable. */
  | "absent"
  | "partition"
  | "oneWay"
  /** Two nodes can't reach each other. All others can reach both. */
  | "pair"
  /** A node sends, but receives nothing. */
  | "inbound"
  /** Speakers stall again and again, or read their sockets late. */
  | "busy"
  /** A host repeats a datagram that it has recorded. */
  | "replay"
  | "flap"
  | "loss"
  | "apiAway"
  | "apiHung"
  | "apiLag"
  | "clockStep"
  /** Preferences or readiness change. VIPs may move, but clients must reach them. */
  | "order"
  | "rows";

export interface ClusterState {
  readonly now: Instant;
  readonly nodes: readonly SimNode[];
  readonly network: Network;
  readonly api: ApiServer;
  readonly gateway: HostId;
  readonly client: HostId;
  readonly failback: "sticky" | "rank";
  /** When a failure last began or ended. */
  readonly changedAt: Instant;
  /** Nodes that own the address, including paused and silent ones. */
  leaders(address: string): ReadonlySet<NodeId>;
  /** The nodes that clients get for the address, from any speaker. */
  answers(address: string): ReadonlySet<NodeId>;
  /** Addresses with more than one leader. */
  splitBrainVips(): Iterable<string>;
  /** All current rows of the API server. */
  rows(): readonly AddressRow[];
  row(address: string): AddressRow | undefined;
  /** Both directions between two nodes work. */
  areConnected(left: NodeId, right: NodeId): boolean;
  /** The node receives nothing at all, not even frames of the gateway. */
  receivesNothing(node: NodeId): boolean;
  /** No packet gets through between the node and any other node, in either direction. */
  isPartitionedAlone(node: NodeId): boolean;
  /** Share of packets that are lost at random. */
  readonly loss: number;
  /** Maximum delay of a packet. */
  readonly transitMs: number;
  /** The node's process has the current rows. */
  hasCurrentView(node: NodeId): boolean;
  /** Start of the time without failures, except for these kinds. Undefined while there is one. */
  faultFreeSince(except?: readonly FaultKind[]): Instant | undefined;
  /**
   * Reports that the invariant is broken.
   *
   * @throws Violation always
   */
  fail(invariant: string, text: string): never;
}

/** A invariant that must be true in every run. */
export interface Checker {
  readonly invariant: string;
  /** After each event. */
  event?(event: SimEvent, cluster: ClusterState): void;
  /** About every TICK_MS, and whenever a failure begins or ends. */
  tick?(cluster: ClusterState): void;
  /** Each datagram that a node sends. */
  sent?(node: SimNode, bytes: Uint8Array, cluster: ClusterState): void;
  /** The run has ended. */
  end?(cluster: ClusterState): void;
}

/** A invariant was broken. */
export class Violation extends Error {
  readonly invariant: string;
  readonly at: Instant;

  constructor(invariant: string, at: Instant, text: string, options?: ErrorOptions) {
    super(`at ${at.toFixed(1)} ms: ${text}`, options);
    this.name = "Violation";
    this.invariant = invariant;
    this.at = at;
  }
}
