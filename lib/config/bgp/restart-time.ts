/** For how long a router is asked to keep a node's routes while the node has no speaker. */
import type { BgpPeer } from "./bgp-peer.ts";

/** The restart times of RFC 4724, in seconds. */
export interface RestartTimes {
  /** After the speaker has ended without warning. */
  readonly crashSeconds: number;
  /** After a stop that another speaker follows on the same node, as in a rolling update. */
  readonly plannedSeconds: number;
}

/**
 * The default. A node keeps its routes for as long as it keeps its VIPs in layer 2 mode, where the
 * profile `calm` allows more time for a crash.
 */
export const DEFAULT_RESTART: RestartTimes = { crashSeconds: 4, plannedSeconds: 20 };
/** With `enableGracefulRestart: true`. It's FRR's default, and so MetalLB's time. */
const REQUESTED_RESTART: RestartTimes = { crashSeconds: 120, plannedSeconds: 120 };

/**
 * The restart times for this peer, or undefined without graceful restart. BFD turns the default
 * off, because some routers would keep a dead node's routes after BFD has noticed the failure.
 */
export function restartTimesOf(
  { gracefulRestart, bfdProfile }: BgpPeer,
  defaults = DEFAULT_RESTART,
): RestartTimes | undefined {
  if (gracefulRestart !== undefined) return gracefulRestart ? REQUESTED_RESTART : undefined;
  return bfdProfile === undefined ? defaults : undefined;
}
