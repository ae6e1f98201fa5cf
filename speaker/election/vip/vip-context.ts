import type { NetworkInterface } from "../../layer2/network-interface.ts";
import type { Random } from "../../state-machine/machine.ts";
import type { OwnClaims } from "../claims/own-claims.ts";
import type { PeerClaims } from "../claims/peer-claims.ts";
import type { Withdrawals } from "../claims/withdrawals.ts";
import type { Membership } from "../membership/membership.ts";
import type { InterfaceMatchCache } from "./interface-match-cache.ts";
import type { Readiness } from "./readiness.ts";

/** What this speaker knows about the cluster. The state machines of all VIPs decide from it. */
export interface VipContext {
  readonly membership: Membership;
  /** The VIPs that this node claims, and what it publishes about itself. */
  readonly own: OwnClaims;
  /** The VIPs that the other nodes claim, and what they publish about themselves. */
  readonly peers: PeerClaims;
  readonly interfaceMatches: InterfaceMatchCache;
  readonly readiness: Readiness;
  readonly withdrawals: Withdrawals;
  /** The nodes on which a speaker pod of MetalLB runs, during a migration to Herald. */
  readonly metalLbNodes: ReadonlySet<string>;
  readonly random: Random;
  /** `rank`: each VIP returns to its first node by MetalLB's hash. `sticky`: leaders stay. */
  readonly failback: "sticky" | "rank";
  /** Whether this node receives no frames, or has received them again only for a short time. */
  isIsolated(): boolean;
  /** Whether this node has only just got its network back. It's also isolated then. */
  isRecovering(): boolean;
  /** Whether this node probes the member itself. In a large cluster, it probes only some. */
  observes(node: string): boolean;
  /** The interface that has lost this node's own IP address or its link, as it was before. */
  detachedFrom(): NetworkInterface | undefined;
  /** The interfaces of this node that have lost their links recently, as they were before. */
  lostLinks(): readonly NetworkInterface[];
  /** The time of day, in Unix milliseconds. */
  wallMs(): number;
}
