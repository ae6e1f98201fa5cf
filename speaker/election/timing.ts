/** All times of the election, in milliseconds. docs/contributing/leadership.md explains them. */

/** The failure detector's timing. The flag `--profile` selects one. */
export interface Profile {
  readonly name: "fast" | "default" | "calm";
  /** Time between two probes of a member that answers. */
  readonly probeIntervalMs: number;
  /** Time after which a probe has failed. A later acknowledgement still counts. */
  readonly ackTimeoutMs: number;
  /** Time between two probes of a member that doesn't answer. */
  readonly retryIntervalMs: number;
  /** The longest outage of a node or a link that causes no failover. */
  readonly outageMs: number;
  /** How long a silent speaker keeps its VIPs if its kernel answers, or if all hosts are silent. */
  readonly suspicionTimeoutMs: number;
}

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

/** How long a speaker that announced its restart keeps its VIPs while its kernel answers. */
export const RESTART_TIMEOUT_MS = 20_000;
/**
 * Time in which a speaker learns the claims of the others: after its start, and after it regained
 * the quorum or the network.
 */
export const LEARN_CLAIMS_MS = 1_000;
/** If a turn of the packet thread is this much too late, the process was paused. */
export const PAUSE_MS = 100;
/** The longest time for which a speaker that is behind only reads the messages of its peers. */
export const MAX_DEFERRAL_MS = 500;
/** On an overloaded speaker, all other times are up to this many times longer. */
export const MAX_SLOWDOWN = 10;
/** How long a backup waits for each candidate that ranks before it. VRRP's skew time. */
export const SKEW_MS = 1_500;
/** Time between two ARP probes, and from the last one to the announcement (RFC 5227 §2.1.1). */
export const ARP_PROBE_INTERVAL_MS = 35;
/** Replaces `ARP_PROBE_INTERVAL_MS` after a host has replied, because that host may be slow. */
export const SLOW_PROBE_INTERVAL_MS = 250;
/**
 * Time from the last probe to the first announcement of a VIP for which a host answers only ARP or
 * NDP. The controller needs one to two seconds to hear of that host and to replace the address.
 */
export const REASSIGN_MS = 4_000;
/**
 * Time until a node probes again for a rival that it can't exchange messages with. Also the
 * shortest time between two defenses of a VIP (RFC 5227 §2.4).
 */
export const RECHECK_MS = 3_000;
/** The longest wait for a node's data plane. In a handover, the old leader answers meanwhile. */
export const HANDOVER_MS = 3_000;
/** Time between two gratuitous ARPs for a VIP that doesn't move. */
export const REFRESH_MS = 60_000;
/**
 * For this time, a VIP's first leader yields to the first node in rank, which may have started
 * later.
 */
export const NEW_VIP_MS = 60_000;
/** How long a Node's readiness must stay the same before the change moves VIPs. */
export const READINESS_DELAY_MS = 15_000;
/** How long the subnets of all nodes must stay the same before a change of them moves VIPs. */
export const SUBNET_DELAY_MS = 15_000;
/**
 * How long a node must have a link to a new subnet before it takes VIPs from a leader for that
 * reason. The ports of a switch come up one by one.
 */
export const LINK_DELAY_MS = 3_000;
/** While a node or an interface keeps changing, its preempt delay grows up to this multiple. */
export const MAX_PREEMPT_DELAY_FACTOR = 4;
