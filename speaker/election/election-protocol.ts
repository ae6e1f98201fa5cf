/**
 * Inputs and outputs of the agreement, which joins the membership, detection, and claims into one
 * machine. The packet thread connects it to real sockets, and the simulation to a simulated
 * network.
 */

import type { Machine } from "../machine.ts";
import type {
  ClaimsDropReason,
  ClaimsInput,
  ClaimsOutput,
  LeadershipOutput,
  PeerState,
} from "./claims/claims-protocol.ts";
import type { DetectionProfile } from "./failure-detector/failure-detector-protocol.ts";
import type { EnvelopeDropReason } from "./membership/envelope.ts";
import type { ListedPeer } from "./membership/membership.ts";

export interface ElectionOptions {
  /** The node's name in Kubernetes. */
  readonly node: string;
  /** When the process started, in Unix ms. This is the boot id. */
  readonly bootUnixMs: number;
  /** AES keys of 32 bytes. The first one encrypts. Without keys, messages aren't encrypted. */
  readonly keys: readonly Uint8Array[];
  readonly profile: DetectionProfile;
  /**
   * `sticky`: a node that returns gets nothing back. `rank`: it gets back the addresses for which
   * it is first in rank.
   */
  readonly failback: "sticky" | "rank";
}

export type ElectionInput =
  /** A datagram from the speaker at this address. */
  | { readonly kind: "datagram"; readonly from: string; readonly bytes: Uint8Array }
  /** The other speakers' pods that the API server lists. */
  | { readonly kind: "peers"; readonly peers: readonly ListedPeer[] }
  | Extract<
      ClaimsInput,
      {
        kind:
          | "row"
          | "removeRow"
          | "ready"
          | "fresh"
          | "notReady"
          | "interfaces"
          | "holder"
          | "wanted";
      }
    >
  /** Another host sent a frame, so the network works. One input per 20 ms is enough. */
  | { readonly kind: "frame" }
  /** The kernel at this address answered a question. */
  | { readonly kind: "answer"; readonly address: string }
  /**
   * The process was paused for `lagMs`, in addition to the time that it meant to wait. The
   * datagrams that arrived during the pause must follow, and only then `timeout`. Otherwise, their
   * senders would look silent.
   */
  | { readonly kind: "woke"; readonly lagMs: number }
  /** Leaves the cluster. With `handsOver`, hands all addresses over first. `stopped` follows. */
  | { readonly kind: "stop"; readonly handsOver: boolean }
  | { readonly kind: "timeout" };

export type ElectionOutput =
  /** Send to the speaker at this address. All speakers use the same port. */
  | { readonly kind: "datagram"; readonly to: string; readonly bytes: Uint8Array }
  /**
   * Ask the kernel at this address, by ICMP echo and by a TCP connection to the speakers' port.
   * Also ask the default gateway, so that this node knows whether it receives anything.
   */
  | { readonly kind: "ask"; readonly address: string }
  | Extract<
      ClaimsOutput,
      {
        kind:
          | LeadershipOutput["kind"]
          | "reannounce"
          | "handingOver"
          | "settled"
          | "whoHas"
          | "readFrames"
          | "inUse";
      }
    >
  /** Another node, or a new state of it. */
  | {
      readonly kind: "member";
      readonly node: string;
      readonly state: PeerState;
      readonly before: PeerState | undefined;
    }
  /** The node is alive, and whether messages of its speaker arrive has changed. */
  | { readonly kind: "unreachable"; readonly node: string; readonly isUnreachable: boolean }
  /** The speakers agree that this node is dead, because its kernel doesn't answer. */
  | { readonly kind: "nodeDead"; readonly node: string; readonly silentForMs: number }
  | { readonly kind: "dropped"; readonly reason: ElectionDropReason }
  | { readonly kind: "stopped" };

export type ElectionDropReason =
  | ClaimsDropReason
  | EnvelopeDropReason
  | "oldMessage"
  | "tooManySpeakers";

/** Decides which addresses this node announces: the agreement, or without membership `FirstInRank`. */
export interface Elector extends Machine<ElectionInput, ElectionOutput> {
  /**
   * The MAC address that this node answers with for a node without a speaker. Undefined if it
   * doesn't answer. See `Claims.proxyMac`.
   */
  proxyMac?(address: string, interfaceIndex: number): string | undefined;
}
