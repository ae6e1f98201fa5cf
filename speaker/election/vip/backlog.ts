/**
 * Estimates when a speaker with little CPU time has dealt with the recent vacancies. Until then,
 * its silence proves nothing. If the others took its VIPs, their probes and claims would slow
 * everybody down further.
 */
import type { Instant } from "../../machine.ts";
import { MAX_BACKLOG_MS } from "../timing.ts";

/** Ten times the CPU time, as with a limit of 100m. A new VIP includes work on its Service. */
const COST_MS = { newVip: 200, failover: 20 } as const;

export class Backlog {
  #endsAt: Instant = -Infinity;

  /** A VIP has no leader. */
  add(kind: keyof typeof COST_MS, now: Instant): void {
    this.#endsAt = Math.min(Math.max(this.#endsAt, now) + COST_MS[kind], now + MAX_BACKLOG_MS);
  }

  /** How long the work lasts, from the beginning of one vacancy. Can be negative. */
  durationFrom(vacantSince: Instant): number {
    return Math.min(this.#endsAt - vacantSince, MAX_BACKLOG_MS);
  }
}
