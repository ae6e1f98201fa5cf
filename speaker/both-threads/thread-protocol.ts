/**
 * The messages between the main thread and the packet thread. The packet thread doesn't know
 * Kubernetes. It receives the address table (each VIP with its candidates and interfaces), and
 * reports results, such as that this node became the leader of a VIP.
 */
import type { AddressRow } from "../../lib/placement/address-table.ts";
import type { BfdCounters, BfdPeer, BfdReport } from "../bfd/bfd-peer.ts";
import type { ElectionInput, ElectionOutput, LeadReason } from "../election/election-protocol.ts";
import type { NetworkInterface } from "../layer2/network-interface.ts";
import type { ApiService } from "./forwarding-wait.ts";

/** A default gateway, and the interface that leads to it. */
export interface GatewayRoute {
  readonly address: string;
  readonly interfaceName: string;
}

/** The inputs of the election that the main thread sends unchanged. */
type PassedKind = "peers" | "synced" | "kubeProxy" | "notReady" | "metalLbNodes" | "stop";

/** The outputs of the election that the main thread receives unchanged. */
type ForwardedKind =
  | "blocked"
  | "lost"
  | "inUse"
  | "handingOver"
  | "settled"
  | "unreachable"
  | "unreadable"
  | "nodeDown"
  | "nodeMayBeDown"
  | "takeoverConfirmed"
  | "isolation"
  | "member"
  | "memberInfo";

/** A message from the main thread to the packet thread. */
export type ToPacketThread =
  /** A change of the address table: new or changed rows, and the addresses of removed rows. */
  | {
      readonly kind: "table";
      readonly upsert: readonly AddressRow[];
      readonly remove: readonly string[];
    }
  /**
   * What the election needs to know about the cluster. Each message replaces the previous one of
   * its kind. After `stop`, the packet thread answers `stopped` and ends.
   */
  | Extract<ElectionInput, { kind: PassedKind }>
  /** The default gateways of this node, best first. Their answers show that the network works. */
  | { readonly kind: "gateways"; readonly gateways: readonly GatewayRoute[] }
  /** The Service `kubernetes`. A rule for it shows that this node has kube-proxy. */
  | { readonly kind: "apiService"; readonly service: ApiService }
  /** All routers to watch with BFD from now on. */
  | { readonly kind: "bfdPeers"; readonly peers: readonly BfdPeer[] }
  /** Requests a `counters` message. */
  | { readonly kind: "collect" };

/** The ARP and NDP packets for one VIP, counted since the packet thread started. */
export interface AddressCounters {
  readonly address: string;
  readonly requestsReceived: number;
  readonly responsesSent: number;
  readonly gratuitousSent: number;
}

/** A message from the packet thread to the main thread. */
export type FromPacketThread =
  | { readonly kind: "started"; readonly interfaces: readonly NetworkInterface[] }
  /** This node now announces the address. `interfaces` are those on which it answers. */
  | {
      readonly kind: "leads";
      readonly address: string;
      readonly sinceUnixMs: number;
      readonly reason: LeadReason;
      /** The node that led the address last, if it's known and is another node. */
      readonly previous?: string | undefined;
      /** This node is isolated. `takeoverConfirmed` follows if it keeps the VIP afterwards. */
      readonly isUnconfirmed?: true | undefined;
      readonly interfaces: readonly NetworkInterface[];
    }
  | Extract<ElectionOutput, { kind: ForwardedKind }>
  /**
   * A BFD session has changed. `isFailure`: the session was up, and the path to the router or the
   * router itself has failed.
   */
  | { readonly kind: "bfd"; readonly session: BfdReport; readonly isFailure: boolean }
  | { readonly kind: "interfaces"; readonly interfaces: readonly NetworkInterface[] }
  /** The packet thread has applied all changes of the address table that were sent so far. */
  | { readonly kind: "tableApplied" }
  /** The first VIP has begun to wait for a leader, or the last one has stopped waiting. */
  | { readonly kind: "electing"; readonly isElecting: boolean }
  | {
      readonly kind: "counters";
      readonly addresses: readonly AddressCounters[];
      readonly dropped: Readonly<Record<string, number>>;
      readonly bfd: readonly BfdCounters[];
    }
  | {
      readonly kind: "warning";
      readonly event: string;
      readonly fields: Readonly<Record<string, string | number>>;
    }
  | { readonly kind: "invariantViolated"; readonly statement: string }
  | { readonly kind: "stopped" };
