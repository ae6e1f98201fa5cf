/** The interface between a simulated cluster and the checkers that watch it. */

import type { AddressRow } from "../../lib/placement/address-table.ts";
import type { Instant } from "../../speaker/state-machine/machine.ts";
import type { ApiServer } from "./api-server.ts";
import type { NodeId, SimEvent } from "./events.ts";
import type { History } from "./history.ts";
import type { HostId } from "./links.ts";
import type { Network } from "./network.ts";
import type { SimNode } from "./node.ts";

/** The kinds of faults that a run can inject. */
export type FaultKind =
  | "pause"
  | "machinePause"
  | "kill"
  /** A speaker hands over its VIPs and stops, as when its node shuts down. */
  | "stop"
  /** A speaker is replaced by a new one, as in a rolling update. */
  | "update"
  /** No packet gets through between any two hosts. */
  | "blackout"
  | "powerOff"
  /** A node lacks its speaker or its power for so long that the others settle without it. */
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
  /** A node loses the link, the address, or the forwarding of one of its ports. */
  | "port"
  /** VIPs are withdrawn for a while. */
  | "withdrawal"
  | "loss"
  | "apiAway"
  | "apiHung"
  | "apiLag"
  | "clockStep"
  /** Preferences or readiness change. VIPs may move, but clients must reach them. */
  | "order"
  | "rows";

/** What checkers can see of a simulated cluster. It's more than any single node knows. */
export interface ClusterState {
  readonly now: Instant;
  readonly nodes: readonly SimNode[];
  readonly network: Network;
  readonly api: ApiServer;
  readonly gateway: HostId;
  readonly client: HostId;
  /** Whether the network has no background traffic from a gateway or a client. */
  readonly isSilent: boolean;
  readonly failback: "sticky" | "rank";
  /** The true state of the cluster, now and earlier. */
  readonly history: History;
  /** The nodes that believe that they lead the VIP, including paused and unreachable ones. */
  leaders(address: string): ReadonlySet<NodeId>;
  /** The nodes whose MAC addresses the speakers would give to a client that asks for the VIP. */
  answers(address: string): ReadonlySet<NodeId>;
  /** The VIPs that have more than one leader. */
  splitBrainVips(): Iterable<string>;
  /** The current address table in the API server: one row for each VIP, with its candidates. */
  rows(): readonly AddressRow[];
  row(address: string): AddressRow | undefined;
  /** Whether messages between the speakers of two nodes get through in both directions. */
  areConnected(left: NodeId, right: NodeId): boolean;
  /** Whether the node is isolated: it receives no frames at all, not even from the gateway. */
  receivesNothing(node: NodeId): boolean;
  /** Share of packets that are lost at random. */
  readonly loss: number;
  /** The longest time that a packet can take with the present quality of the links. */
  readonly transitMs: number;
  /** Whether the node's speaker has the current address table, and knows that its watch works. */
  hasCurrentView(node: NodeId): boolean;
  /** When the last fault ended, ignoring the kinds in `except`. Undefined while one is active. */
  faultFreeSince(except?: readonly FaultKind[]): Instant | undefined;
  /**
   * Ends the run because an invariant is violated.
   *
   * @throws Violation always
   */
  fail(invariant: string, text: string): never;
}

/** Watches a simulated run, and calls `ClusterState.fail` if its invariant is violated. */
export interface Checker {
  /** What must be true in every run, as a sentence. It names the checker in a failure. */
  readonly invariant: string;
  /** Is called after each event of the run. */
  event?(event: SimEvent, cluster: ClusterState): void;
  /** Is called every 50 ms of virtual time. */
  tick?(cluster: ClusterState): void;
  /** Is called for each datagram that a speaker sends. */
  sent?(node: SimNode, bytes: Uint8Array, cluster: ClusterState): void;
  /** Is called once, at the end of the run. */
  end?(cluster: ClusterState): void;
}

/** The error that ends a simulated run when a checker finds that its invariant is violated. */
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
