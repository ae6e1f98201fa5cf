/**
 * Sends the address table (the VIPs and their candidates) from the main thread to the packet
 * thread, in batches that are small enough to read between two packets. If the packet thread
 * is behind, changes are merged, so the queue has at most one row per address.
 */

import type { AddressRow } from "../../lib/placement/address-table.ts";
import type { ToPacketThread } from "./thread-protocol.ts";

type TableChange = Extract<ToPacketThread, { readonly kind: "table" }>;

/**
 * One message with a batch of changes of the address table. After one with `isLast`, the packet
 * thread has all changes so far.
 */
export interface TableBatch extends Omit<TableChange, "kind"> {
  readonly kind: "batch";
  readonly isLast: boolean;
}

/** A message to the packet thread. Changes of the address table travel in batches. */
export type PacketThreadMessage = TableBatch | Exclude<ToPacketThread, { readonly kind: "table" }>;

/**
 * The most rows in one batch. The packet thread reads that many in well under a millisecond, so
 * that a large address table doesn't delay ARP replies.
 */
export const MAX_ROWS_PER_BATCH = 128;
/**
 * The most batches that may be sent but not yet read. Further changes wait in the queue, where they
 * can be merged, instead of piling up in the port.
 */
export const MAX_BATCHES_IN_FLIGHT = 8;

/** The changes of the address table that the main thread hasn't sent to the packet thread yet. */
export class TableQueue {
  /** What is still to be sent: a row, or undefined for a removal. Sent in order of insertion. */
  readonly #waiting = new Map<string, AddressRow | undefined>();
  /**
   * True if a change isn't completely sent. `#waiting` can't show this, because the first table can
   * be empty, and the thread must still learn that the address table is complete.
   */
  #hasUnsent = false;
  #inFlight = 0;

  /** Queues a change. It replaces the queued changes of the same addresses. */
  push({ upsert, remove }: TableChange): void {
    this.#hasUnsent = true;
    for (const address of remove) this.#put(address, undefined);
    for (const row of upsert) this.#put(row.address, row);
  }

  /** The next batch to send, if there is one and the thread isn't too far behind. */
  nextBatch(): TableBatch | undefined {
    if (this.#inFlight >= MAX_BATCHES_IN_FLIGHT || !this.#hasUnsent) return undefined;
    const upsert: AddressRow[] = [];
    const remove: string[] = [];
    for (const [address, row] of this.#waiting) {
      if (upsert.length + remove.length >= MAX_ROWS_PER_BATCH) break;
      this.#waiting.delete(address);
      if (row === undefined) remove.push(address);
      else upsert.push(row);
    }
    this.#inFlight += 1;
    this.#hasUnsent = this.#waiting.size > 0;
    return { kind: "batch", upsert, remove, isLast: !this.#hasUnsent };
  }

  /** Records that the packet thread has read a batch, so that another one may be sent. */
  acknowledge(): void {
    this.#inFlight -= 1;
  }

  #put(address: string, row: AddressRow | undefined): void {
    // Delete the entry first, so that the newest state also moves to the end of the queue.
    this.#waiting.delete(address);
    this.#waiting.set(address, row);
  }
}
