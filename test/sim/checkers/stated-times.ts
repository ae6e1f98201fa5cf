/**
 * The times that docs/contributing/leadership.md promises with the default profile, in ms. They are
 * repeated here, so that a change of the election's own constants can't change the promise.
 */
export const STATED_MS = {
  /** A node keeps its VIPs through an outage of this length. */
  outage: 900,
  /** A silent speaker keeps its VIPs for this long after its last answer. */
  silence: 4_000,
  /** A speaker that has announced its restart keeps its VIPs for this long. */
  restart: 20_000,
  /** After a loss that all nodes share, they have this long to recover after the first one. */
  recovery: 3_000,
  subnets: 15_000,
  readiness: 15_000,
  /** A change counts after this time, although further ones follow. */
  flapping: 60_000,
  /** For this long, the first leader of a VIP hands it over by rank. */
  newVip: 60_000,
  /** A VIP that is withdrawn for up to this time returns to its leader. */
  withdrawal: 300_000,
  skew: 1_500,
  handover: 3_000,
  /** Clients are served this long after a single node has failed, or a VIP was added. */
  failover: 1_500,
  /** Clients are served this long after any other change. */
  service: 6_000,
  /** The time between two gratuitous ARPs for a VIP that doesn't move. */
  refresh: 60_000,
} as const;
