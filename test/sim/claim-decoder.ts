/**
 * Reads what a node says about its own claims. Uses the production decoder. Most datagrams are
 * probes, which are skipped.
 */

import { Envelopes } from "../../speaker/election/messages/envelope.ts";
import type { Claim } from "../../speaker/election/messages/message.ts";

/**
 * An entry of a sender's own list. Changes are repeated, so an old version can come after a new
 * one.
 */
export interface OwnClaim {
  readonly entry: Claim;
  readonly version: number;
}

/** Where the content of a datagram begins that isn't encrypted. */
const CONTENT_AT = 10;
const UPDATE = Buffer.from('"update"');

export class ClaimDecoder {
  readonly #envelopes: Envelopes;
  readonly #isEncrypted: boolean;
  #last: Uint8Array | undefined;

  constructor(keys: readonly Uint8Array[]) {
    this.#envelopes = new Envelopes(keys, { next: () => 0 });
    this.#isEncrypted = keys.length > 0;
  }

  /** @param name the sender's node */
  claimsIn(name: string, datagram: Uint8Array): readonly OwnClaim[] {
    // A message to all members is the same datagram many times in a row.
    if (datagram === this.#last) return [];
    this.#last = datagram;
    if (!this.#mayHaveClaims(datagram)) return [];
    const message = this.#envelopes.open(name, datagram);
    if (typeof message === "string" || message.body.kind !== "update") return [];
    if (message.sender !== name || message.body.update.publisher !== name) return [];
    const { claims, version } = message.body.update;
    return claims.map((entry) => ({ entry, version }));
  }

  #mayHaveClaims(datagram: Uint8Array): boolean {
    // Only longer messages are compressed, and only lists are that long.
    const isCompressed = datagram[CONTENT_AT] === 0;
    if (this.#isEncrypted || isCompressed) return true;
    return Buffer.from(datagram.buffer, datagram.byteOffset, datagram.length).includes(UPDATE);
  }
}
