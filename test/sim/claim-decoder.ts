/** Lets a checker read the claims in a speaker's datagrams, which say what VIPs it leads. */

import { Envelopes } from "../../speaker/election/messages/envelope.ts";
import type { Claim } from "../../speaker/election/messages/message.ts";

/**
 * One claim of a datagram's sender, with the version of the list that contained it. Speakers repeat
 * their updates, so an old version can come after a new one.
 */
export interface OwnClaim {
  readonly entry: Claim;
  readonly version: number;
}

/** The offset of the message in a datagram that isn't encrypted. */
const CONTENT_AT = 10;
const UPDATE = Buffer.from('"update"');

/**
 * Reads the simulated datagrams between speakers, to find out which VIPs each sender claims to
 * lead. It uses the speakers' own decoder. Most datagrams are probes of the failure detector and
 * have no claims, so it skips decoding them where it can tell.
 */
export class ClaimDecoder {
  readonly #envelopes: Envelopes;
  readonly #isEncrypted: boolean;
  #last: Uint8Array | undefined;

  constructor(keys: readonly Uint8Array[]) {
    this.#envelopes = new Envelopes(keys, { next: () => 0 });
    this.#isEncrypted = keys.length > 0;
  }

  /** Returns the claims that the sender, the node `name`, makes for itself in this datagram. */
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
