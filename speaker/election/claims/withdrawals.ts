/**
 * A VIP is withdrawn while its Service has no ready pod, or while its pool is missing. The open
 * connections still go through the node that led it. So that node keeps a claim in the state
 * `former` for some time, and comes first among equal nodes when the VIP returns.
 */

import type { Instant } from "../../state-machine/machine.ts";
import { WITHDRAWAL_MS } from "../timing.ts";
import type { OwnClaims } from "./own-claims.ts";

/** The most withdrawn addresses that a speaker remembers. It forgets the oldest ones first. */
export const MAX_WITHDRAWALS = 5_000;

/** The addresses that were withdrawn recently, whichever node led them. */
export class Withdrawals {
  readonly #own: OwnClaims;
  /** When to forget each address, earliest first. */
  readonly #until = new Map<string, Instant>();

  constructor(own: OwnClaims) {
    this.#own = own;
  }

  has(address: string): boolean {
    return this.#until.has(address);
  }

  /** Records that the address is no longer a VIP. */
  add(address: string, now: Instant): void {
    this.#own.retire(address);
    this.#until.delete(address);
    this.#until.set(address, now + WITHDRAWAL_MS);
    this.expire(now);
  }

  /** Forgets the addresses that are too old or too many. */
  expire(now: Instant): void {
    for (const [address, until] of this.#until) {
      if (until > now && this.#until.size <= MAX_WITHDRAWALS) return;
      this.#until.delete(address);
      if (this.#own.get(address)?.state === "former") this.#own.remove(address);
    }
  }
}
