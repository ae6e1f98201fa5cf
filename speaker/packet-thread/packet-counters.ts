/** The counters of the packet thread since it started. */

import type { AddressCounters, FromPacketThread } from "../both-threads/thread-protocol.ts";

interface Counts {
  requestsReceived: number;
  responsesSent: number;
  gratuitousSent: number;
}

/**
 * Counts the ARP and NDP frames of each VIP, and the dropped packets by reason. A VIP has counters
 * from the time when this node first leads it until it leaves the address table.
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

  /** Deletes the counters of a VIP that has left the address table. */
  forget(address: string): void {
    this.#addresses.delete(address);
  }

  /** Adds 1 to a counter of the VIP. Does nothing unless `startCounting` was called for it. */
  count(address: string, what: keyof Counts): void {
    const counts = this.#addresses.get(address);
    if (counts !== undefined) counts[what] += 1;
  }

  /** Counts something that was dropped or couldn't be sent, such as a frame or a datagram. */
  dropped(reason: string): void {
    this.#dropped.set(reason, (this.#dropped.get(reason) ?? 0) + 1);
  }

  /** The present values of all counters, as a message for the main thread. */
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
