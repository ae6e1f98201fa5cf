/**
 * Inputs and outputs of the claims machine, which decides which node leads which address.
 * docs/contributing/leadership.md says when an address moves.
 */
import type { AddressRow } from "../../../lib/placement/address-table.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";

export type { AddressRow };

/**
 * One entry in the list of a node. `claim`: the node leads the address. `releasing`: it still
 * answers, and gives the address to `successor`. `inUse`: the node would lead the address, but the
 * machine with this `mac` answers for it.
 */
export interface ClaimEntry {
  /** In canonical form. */
  readonly address: string;
  readonly state: "claim" | "releasing" | "inUse";
  /**
   * When the claim was made: the larger of the highest known term plus 1 and the time in Unix ms. 0
   * for `inUse`.
   */
  readonly term: number;
  readonly successor?: string | undefined;
  readonly mac?: string | undefined;
}

/** An interface that can announce addresses. */
export interface PeerInterface {
  readonly name: string;
  /** Lower case with colons. */
  readonly mac: string;
  /** With prefix length, such as "192.0.2.1/24". Without link-local ones. */
  readonly addresses: readonly string[];
  /** It has an IPv6 link-local address, which announcements need. */
  readonly hasIpv6: boolean;
  /** Another interface of the node is in the same network. This one announces only what names it. */
  readonly isSecondary: boolean;
}

/**
 * The list that a node publishes, with facts about the node: either the whole list, or the changes
 * since the last version.
 */
export interface ClaimsUpdate {
  /** The node that publishes the list. */
  readonly publisher: string;
  /** When the publisher's process started, in Unix ms. Higher after each restart. */
  readonly boot: number;
  readonly facts: NodeFacts;
  readonly isWhole: boolean;
  /** Increases by one with each change of the list or the facts. */
  readonly version: number;
  readonly entries: readonly ClaimEntry[];
  /** Addresses that no longer have an entry. */
  readonly removed: readonly string[];
}

/** Facts about a node that the others can't find out themselves. */
export interface NodeFacts {
  /** The node can take addresses. False while it starts or stops. */
  readonly ready: boolean;
  /** The node receives changes from the API server, so it knows which nodes may announce an address. */
  readonly fresh: boolean;
  /**
   * The node has received messages from a majority of the speakers for at least a second. Its
   * claims win against those of nodes that were cut off.
   */
  readonly inMajority: boolean;
  /**
   * Its interfaces that can announce. The others answer with their MAC addresses while the node has
   * no speaker.
   */
  readonly stations: readonly PeerInterface[];
}

/** Identifies the state of a list, so that other nodes notice if their copy is outdated. */
export interface ClaimsDigest {
  readonly publisher: string;
  readonly boot: number;
  readonly version: number;
}

/**
 * The timers of the claims machine. Some are for one group, whose name follows.
 *
 * `take`: this node's turn to take a free group, or to ask the network about it. `handover`: the
 * successor had enough time. `doubt`: a leader without a majority asks whether another node answers
 * too. `interfaces`: an interface is gone for too long. `settle`: this node may begin to claim.
 * `majority`: this node has belonged to the majority for long enough. `relook`: other nodes have
 * changed. `groups`: groups must be checked.
 */
export type ClaimsTimer =
  | `${"take" | "handover" | "doubt"} ${string}`
  | "interfaces"
  | "settle"
  | "majority"
  | "relook"
  | "groups";

/** `away`: the node has no speaker, but isn't known to be dead. */
export type PeerState = "alive" | "away" | "dead";

/** Another node that runs Herald. */
export interface ElectionMember {
  readonly node: string;
  readonly state: PeerState;
}

export type ClaimsInput =
  | { readonly kind: "row"; readonly row: AddressRow }
  | { readonly kind: "removeRow"; readonly address: string }
  /** All rows of the first table were sent. Before that, this node leads nothing. */
  | { readonly kind: "ready" }
  | { readonly kind: "fresh"; readonly fresh: boolean }
  /**
   * Nodes whose condition Ready isn't true. If such a node has no speaker either, it loses its
   * addresses.
   */
  | { readonly kind: "notReady"; readonly nodes: readonly string[] }
  | { readonly kind: "interfaces"; readonly interfaces: readonly NetworkInterface[] }
  /** All other Herald nodes, in every state. */
  | { readonly kind: "members"; readonly members: readonly ElectionMember[] }
  /**
   * The nodes that count for a majority, including this one: those with a listed pod, and members
   * that didn't leave.
   */
  | { readonly kind: "known"; readonly nodes: readonly string[] }
  /** A member missed a heartbeat, or sends heartbeats again. */
  | { readonly kind: "suspected"; readonly node: string; readonly isSuspected: boolean }
  /** A frame from another station arrived. */
  | { readonly kind: "frame" }
  /** The machine with this MAC has the address: it answered a question, or announced the address. */
  | { readonly kind: "holder"; readonly address: string; readonly mac: string }
  /** The host with this MAC asks who has an address that another machine uses. */
  | { readonly kind: "wanted"; readonly address: string; readonly mac: string }
  | { readonly kind: "update"; readonly update: ClaimsUpdate }
  /**
   * `isReady`: the sender has loaded its table. If the digests don't include its own list, it has
   * published none since it started.
   */
  | {
      readonly kind: "heartbeat";
      readonly from: string;
      readonly boot: number;
      readonly isReady: boolean;
      readonly digests: readonly ClaimsDigest[];
    }
  /** `from` requests the whole list of `publisher`. */
  | { readonly kind: "pull"; readonly from: string; readonly publisher: string }
  /**
   * Others know a higher boot id of this node, because its clock was set back. Its list continues
   * with the given boot id.
   */
  | { readonly kind: "boot"; readonly boot: number }
  /** This node stops: hand everything over. */
  | { readonly kind: "release" }
  | { readonly kind: "timeout" };

export type ClaimsOutput =
  | LeadershipOutput
  /** Announce the address again, because another node announced it although its claim lost. */
  | { readonly kind: "reannounce"; readonly address: string }
  /**
   * Continue to answer requests, but send no announcements, because another node takes the address
   * over.
   */
  | { readonly kind: "handingOver"; readonly address: string; readonly to: string }
  /** Ask the network who has the address. The answers come as `holder`. */
  | {
      readonly kind: "whoHas";
      readonly address: string;
      readonly interfaces: readonly NetworkInterface[];
    }
  /** Read the frames that wait, and pass the answers on, before the next timeout. */
  | { readonly kind: "readFrames" }
  /**
   * The machine with this MAC uses an address that this node leads, or would lead. `node`: it's
   * this node of the cluster. `strangers`: it may be one of these, if its speaker runs and can't be
   * reached. `mac` is undefined when it has ended.
   */
  | {
      readonly kind: "inUse";
      readonly address: string;
      readonly mac: string | undefined;
      readonly node?: string | undefined;
      readonly strangers?: readonly string[];
    }
  /** Send to one speaker, or to "all". */
  | { readonly kind: "send"; readonly to: string; readonly update: ClaimsUpdate }
  | { readonly kind: "pull"; readonly to: string; readonly publisher: string }
  /**
   * Send a heartbeat now, to one Herald member or to "all". It reports how far this node's start
   * has come.
   */
  | { readonly kind: "greet"; readonly to: string }
  /** This node can take addresses from now on. Comes once. */
  | { readonly kind: "settled" }
  | { readonly kind: "dropped"; readonly reason: ClaimsDropReason }
  /** Everything was handed over after `release`, or the time for it is over. */
  | { readonly kind: "released" };

/** Outputs that the machine without membership has too. */
export type LeadershipOutput =
  | {
      readonly kind: "leads";
      readonly address: string;
      readonly reason: LeadReason;
      readonly interfaces: readonly NetworkInterface[];
      readonly taken: boolean;
    }
  | {
      readonly kind: "blocked";
      readonly address: string;
      readonly wanted: readonly string[] | "all";
    }
  | { readonly kind: "lost"; readonly address: string; readonly reason: LostReason };

export type ClaimsDropReason = "oldBoot" | "oldVersion" | "notAMember";

/**
 * Why this node got the address. `FirstInRank`: no node had it. `LeaderDead`: its leader died.
 * `HandedOver`: its leader gave it to this node. `Resumed`: this node had it before it restarted.
 * `LeaderNotFresh`: its leader may no longer announce it but has outdated information.
 * `GroupMerged`: it moves together with another address of this node. `InterfacesChanged`: this
 * node keeps it on other interfaces.
 */
export type LeadReason =
  | "FirstInRank"
  | "LeaderDead"
  | "HandedOver"
  | "Resumed"
  | "LeaderNotFresh"
  | "GroupMerged"
  | "InterfacesChanged";
/**
 * Why this node lost the address. `BetterClaim`: two nodes announced it, and the other one keeps
 * it. `InUse`: another machine has it.
 */
export type LostReason =
  | "Removed"
  | "NotFirstInRank"
  | "NotEligible"
  | "NoUsableInterface"
  | "HandedOver"
  | "BetterClaim"
  | "Stopping"
  | "InUse";
