/**
 * The times of the election, in milliseconds. docs/contributing/leadership.md shows them at work.
 * Unless a comment names a measurement, a time was chosen by reasoning, and the comment says what
 * goes wrong on either side. test/sim/rules.ts names the scenario that fails without it.
 */

/**
 * The timing of the failure detector. The flag `--profile` selects one of `PROFILES`. Shorter times
 * give a faster failover, but mistake shorter pauses and packet losses for a failure.
 */
export interface Profile {
  readonly name: "fast" | "default" | "calm";
  /** Time between two probes of a member that answers. */
  readonly probeIntervalMs: number;
  /** Time after which a probe counts as failed, and is retried. A later answer still counts. */
  readonly ackTimeoutMs: number;
  /** Time between two probes of a member that doesn't answer. */
  readonly retryIntervalMs: number;
  /** The longest outage of a node or of its link that causes no failover. */
  readonly outageMs: number;
  /**
   * SWIM's suspicion timeout: how long a silent speaker keeps its VIPs while its node's kernel
   * still answers. It leaves time for a crashed speaker to restart. A node that receives no frames
   * at all also waits this long before it declares any member dead.
   */
  readonly suspicionTimeoutMs: number;
}

/** The failure detector's timing for each value of the flag `--profile`. */
export const PROFILES: Readonly<Record<Profile["name"], Profile>> = {
  /** For physical machines on a quiet network. Detects a dead node within 0.29 s. */
  fast: {
    name: "fast",
    probeIntervalMs: 100,
    ackTimeoutMs: 20,
    retryIntervalMs: 30,
    outageMs: 150,
    suspicionTimeoutMs: 4_000,
  },
  /** For most networks. Detects a dead node within 1.24 s. */
  default: {
    name: "default",
    probeIntervalMs: 300,
    ackTimeoutMs: 20,
    retryIntervalMs: 100,
    outageMs: 900,
    suspicionTimeoutMs: 4_000,
  },
  /** For virtual machines that pause for migrations and backups. Detects a dead node in 7.2 s. */
  calm: {
    name: "calm",
    probeIntervalMs: 1_000,
    ackTimeoutMs: 100,
    retryIntervalMs: 500,
    outageMs: 6_000,
    suspicionTimeoutMs: 10_000,
  },
};

/** The longest time from a node's failure until the failure detector declares it dead. */
export function detectionTimeMs({ probeIntervalMs, ackTimeoutMs, outageMs }: Profile): number {
  return probeIntervalMs + ackTimeoutMs + outageMs + ackTimeoutMs;
}

/**
 * How long a speaker that has announced its restart keeps its VIPs while its kernel answers. If
 * this is shorter than the replacement of a pod, each upgrade moves VIPs and cuts connections. If
 * it's longer, a node whose speaker never returns keeps its VIPs for longer.
 */
export const RESTART_TIMEOUT_MS = 20_000;
/**
 * How long a speaker listens for the claims of the others before it relies on its own view: once
 * it knows them at its start, after it has regained a majority, and after an isolation. With less
 * time, it takes VIPs that have a leader. More time delays the first announcement after a start.
 */
export const LEARN_CLAIMS_MS = 1_000;
/**
 * How long a starting speaker listens at least after its address table has arrived. One that lacks
 * CPU time reads few messages while it loads, and with less time, takes VIPs that have a leader.
 */
export const AFTER_LOADING_MS = 100;
/**
 * If an iteration of the packet thread's loop starts this much too late, the process counts as
 * having been paused, and reads its messages before it answers ARP again. With a lower value,
 * ordinary scheduling delays would delay ARP replies. It must stay below the shortest `outageMs`,
 * after which another node may have taken the VIPs.
 */
export const PAUSE_MS = 100;
/**
 * The longest time for which a speaker only reads the waiting messages of its peers, without acting
 * on its timers. Without a limit, a speaker that always has too little CPU time would never take a
 * VIP. With too low a limit, a speaker acts on claims that are outdated.
 */
export const MAX_DEFERRAL_MS = 500;
/**
 * The highest factor by which an overloaded speaker stretches all other times of the election. See
 * `election-clock.ts`. Without a slowdown, the retries of overloaded speakers keep each other
 * overloaded. Without a limit, such a speaker might never act.
 */
export const MAX_SLOWDOWN = 10;
/**
 * VRRP's skew time: how long a backup waits for each better candidate to take a VIP that has no
 * leader. If it's shorter than the time by which two speakers can differ in noticing a failure,
 * both take the VIP. If it's longer, the outage grows whenever the first candidate fails too.
 */
export const SKEW_MS = 1_500;
/**
 * Time between two ARP probes, and from the last one to the announcement. RFC 5227 §2.1.1 waits for
 * seconds, which would prolong each failover that needs probes. A host in the same network replies
 * within a few milliseconds.
 */
export const ARP_PROBE_INTERVAL_MS = 35;
/** Replaces `ARP_PROBE_INTERVAL_MS` after a host has replied, because that host may be slow. */
export const SLOW_PROBE_INTERVAL_MS = 250;
/**
 * Time from the last probe to the first announcement of a VIP for which a host answers only ARP or
 * NDP. The controller needs one to two seconds to hear of that host and to replace the address.
 */
export const REASSIGN_MS = 4_000;
/**
 * Time until a node sends the next ARP probe for another leader that it can't exchange messages
 * with. It's also the shortest time between two defenses of a VIP (RFC 5227 §2.4), so that two
 * hosts with one address don't flood the network. A longer time prolongs a split brain.
 */
export const RECHECK_MS = 3_000;
/**
 * The longest time that a handover takes. The successor waits this long for kube-proxy to forward
 * the VIP's traffic, while the old leader still answers. With less time, clients reach a node that
 * drops their packets. With more, a successor that never responds blocks the handover for longer.
 */
export const HANDOVER_MS = 3_000;
/**
 * Time between two gratuitous ARPs for a VIP that doesn't move. It limits how long a wrong entry
 * stays in a client's ARP cache, at the cost of one broadcast per VIP.
 */
export const REFRESH_MS = 60_000;
/**
 * For this time, the first leader of a VIP hands it to the first node in rank, whose speaker may
 * have started later. With less time, the first speaker of an installation keeps all VIPs. With
 * more, the move cuts the connections of a Service that is already in use.
 */
export const NEW_VIP_MS = 60_000;
/**
 * How long a Node's readiness must stay the same before the change moves VIPs. After an outage of
 * the control plane, the Nodes become Ready several seconds apart, and with a shorter delay, the
 * first one would get all VIPs. A longer delay leaves VIPs on a broken node for longer.
 */
export const READINESS_DELAY_MS = 15_000;
/**
 * How long the subnets of all nodes must stay the same before a change of them moves VIPs. With a
 * shorter delay, VIPs move while a DHCP lease is renewed, or while an administrator configures the
 * nodes one by one. A longer delay leaves VIPs on a node outside their subnet for longer.
 */
export const SUBNET_DELAY_MS = 15_000;
/**
 * How long a node that has got a link, or has ended an isolation, takes no VIP from a leader. The
 * ports of a switch come up one by one, and with a shorter time, the node on the first port would
 * get all VIPs. A longer time prolongs the outage if a port or a node doesn't return.
 */
export const RECOVERY_MS = 3_000;
/**
 * For this time, a VIP that is withdrawn returns to its leader. With less time, a pod that is
 * unready for a while moves the VIP, and its connections are cut. With more, an address that is
 * reused for another Service goes to its former node more often than to its first node in rank.
 */
export const WITHDRAWAL_MS = 300_000;
/**
 * While a node or an interface keeps changing, its preempt delay grows up to this multiple. Without
 * a limit, a Node that flaps would prevent a necessary move forever.
 */
export const MAX_PREEMPT_DELAY_FACTOR = 4;
