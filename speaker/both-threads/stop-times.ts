/**
 * Timeouts for the steps of a graceful shutdown, in order (milliseconds). Kubernetes kills the
 * speaker after the `terminationGracePeriodSeconds` of its pod.
 */
export const STOP_STEPS_MS = {
  /** The speaker reads its own Pod, to find out whether another speaker follows on this node. */
  podLookup: 1_000,
  /**
   * BGP sessions reconnect with the restart time of a planned stop. The wait always lasts this
   * long, because no message says that a router has processed the routes of the new session. It
   * would delete those that are still stale (RFC 4724 section 4.2), as OpenBGPD does after 0.3 s.
   */
  announceRestart: 2_000,
  /**
   * BFD outlasts the BGP connections by this time. If BFD ended first, a router would delete the
   * routes that it should keep during a graceful restart.
   */
  bfd: 100,
  /** The packet thread hands its VIPs over, and tells the other speakers that it leaves. */
  leave: 1_800,
  /** The packet thread ends. */
  thread: 200,
  /** Requests to the API server end. */
  requests: 500,
  /** Servers and connections close. */
  close: 200,
} as const;

/** The time limit of the whole graceful shutdown. The process exits with an error after it. */
export const STOP_MS = Object.values(STOP_STEPS_MS).reduce((sum, ms) => sum + ms, 0);
