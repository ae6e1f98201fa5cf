import type { Random } from "../../state-machine/machine.ts";
import type { OwnClaims } from "../claims/own-claims.ts";
import type { PeerClaims } from "../claims/peer-claims.ts";
import type { Membership } from "../membership/membership.ts";
import type { InterfaceMatchCache } from "./interface-match-cache.ts";
import type { PreemptDelay } from "./preempt-delay.ts";
import type { Readiness } from "./readiness.ts";
import type { SubnetChanges } from "./subnet-changes.ts";

/** What this speaker knows about the cluster. The state machines of all VIPs decide from it. */
export interface VipContext {
  readonly membership: Membership;
  /** The VIPs that this node claims, and what it publishes about itself. */
  readonly own: OwnClaims;
  /** The VIPs that the other nodes claim, and what they publish about themselves. */
  readonly peers: PeerClaims;
  readonly interfaceMatches: InterfaceMatchCache;
  readonly readiness: Readiness;
  /**
   * The nodes on which an interface in a further subnet has just come up. For a few seconds, that
   * interface is no reason to take a VIP from its leader.
   */
  readonly newLinks: PreemptDelay<string>;
  readonly subnetChanges: SubnetChanges;
  /** The nodes on which a speaker pod of MetalLB runs, during a migration to Herald. */
  readonly metalLbNodes: ReadonlySet<string>;
  readonly random: Random;
  /** `rank`: each VIP returns to its first node by MetalLB's hash. `sticky`: leaders stay. */
  readonly failback: "sticky" | "rank";
  /** Whether this node receives no frames, or has received them again for less than a second. */
  isIsolated(): boolean;
  /** The time of day, in Unix milliseconds. */
  wallMs(): number;
}
