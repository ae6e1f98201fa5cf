/** The counters of the packet thread since it started. */

import type { AddressCounters, FromPacketThread } from "../both-threads/thread-protocol.ts";

interface Counts {
  requestsReceived: number;
  responsesSent: number;
  gratuitousSent: number;
}

/**
 * Counters by address, and of drops by reason. An address has counters from its first announcement
 * until it leaves the table.
 */
export class PacketCounters {
  readonly #addresses = new Map<string, Counts>();
  readonly #dropped = new Map<string, number>();

  /** Starts to count for the address. Counters that already exist continue. */
  startCounting(address: string): void {
    if (!this.#addresses.has(address)) {
      this.#addresses.set(address, { requestsReceived: 0, responsesSent: 0, gratuitousSent: 0 });
    }
  }

  /** The address has left the table, so its counters are deleted. */
  forget(address: string): void {
    this.#addresses.delete(address);
  }

  count(address: string, what: keyof Counts): void {
    const counts = this.#addresses.get(address);
    if (counts !== undefined) counts[what] += 1;
  }

  /** Counts something that was dropped or couldn't be sent, such as a frame or a datagram. */
  dropped(reason: string): void {
    this.#dropped.set(reason, (this.#dropped.get(reason) ?? 0) + 1);
  }

  collect(): Omit<Extract<FromPacketThread, { readonly kind: "counters" }>, "bfd"> {
    const addresses: AddressCounters[] = [...this.#addresses].map(([address, counts]) => ({
      address,
      ...counts,
    }));
    return {
      kind: "counters",
      addresses,
      dropped: Object.fromEntries(this.#dropped),
    };
  }
}
