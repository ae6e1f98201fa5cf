/** The configuration and the status of a BFD session, as the two threads exchange them. */
import type { BfdProfile } from "../../lib/config/bgp/bfd-profile.ts";

/** A router to watch with BFD. Two BGPPeers for one router share the session. */
export interface BfdPeer {
  /**
   * The router's address, as canonical text. A link-local one has its interface, as in
   * "fe80::1%eth0".
   */
  readonly address: string;
  readonly sourceAddress: string | undefined;
  readonly vrf: string | undefined;
  /**
   * Whether the session is single-hop ("one") or multihop ("several"). With "byNetwork", it's
   * single-hop if the router is on a subnet of this node, and otherwise multihop.
   */
  readonly hops: "one" | "several" | "byNetwork";
  readonly profile: BfdProfile;
}

/** The state of the BFD session with one router, as the packet thread reports it. */
export interface BfdReport {
  readonly address: string;
  readonly vrf: string | undefined;
  readonly state: "AdminDown" | "Down" | "Init" | "Up";
  /** A sentence that tells the user why the session isn't up, if the reason is known. */
  readonly problem?: string;
}

/** Counters of a BFD session since it started. */
export interface BfdCounters extends BfdReport {
  readonly packetsReceived: number;
  readonly packetsSent: number;
  readonly upEvents: number;
  readonly downEvents: number;
}
