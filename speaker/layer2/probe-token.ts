/**
 * The token in a speaker's ARP probes and neighbor solicitations. The token distinguishes a live
 * leader from everything else that answers for a VIP: a kernel, a proxy, or a switch with ARP
 * suppression. ARP carries the token in the padding of the frame, and NDP in the Nonce option (RFC
 * 3971 §5.3.2, RFC 7527).
 *
 * The token's 14 bytes are the magic (2), the nonce (5), flags (1), and a MAC address (6). In a
 * probe, the flags and the MAC address are zero. A leader returns the nonce inverted, because some
 * virtual switches turn the request into the reply, and so return the token unchanged.
 */

import type { Random } from "../state-machine/machine.ts";
import { macAddressFromBytes, macAddressToBytes, parseMacAddress } from "../wire/mac-address.ts";

/**
 * The bytes of a token. It fits into the 18 bytes that pad an ARP frame, and fills an NDP option of
 * 16 bytes with its header.
 */
export const TOKEN_LENGTH = 14;
/** The first bytes of every token, which tell it from other padding: "He" in ASCII. */
const MAGIC = [0x48, 0x65] as const;
const NONCE_OFFSET = 2;
const FLAGS_OFFSET = 7;
const MAC_OFFSET = 8;
const QUORUM_FLAG = 0x01;
const SYNCED_FLAG = 0x02;
const UNSURE_FLAG = 0x04;

/** What a leader or its proxy responder says about itself in its reply to an ARP probe. */
export interface LeaderIdentity {
  /** Whether the speaker reaches a majority of the speakers. */
  readonly hasQuorum: boolean;
  /** Whether the speaker's view of the Services and Nodes is up to date with the API server. */
  readonly isSynced: boolean;
  /** The speaker is isolated, and its claim on the probed address is only provisional. */
  readonly isUnsure?: boolean;
  /**
   * The lowest MAC address of the speaker's node. It's in the token because the network may rewrite
   * the MAC addresses of the frame.
   */
  readonly mac: string;
}

/** Creates the token that a speaker puts into all of its probes. Its nonce is random. */
export function createProbeToken(random: Random): Uint8Array {
  const token = new Uint8Array(TOKEN_LENGTH);
  token.set(MAGIC);
  for (let at = NONCE_OFFSET; at < FLAGS_OFFSET; at++) token[at] = Math.floor(random.next() * 256);
  return token;
}

/**
 * Returns a copy of the token at the start of an ARP frame's padding or of a Nonce option.
 * Undefined if the bytes aren't a token.
 */
export function readToken(bytes: Uint8Array, start = 0): Uint8Array | undefined {
  const end = start + TOKEN_LENGTH;
  const isToken = bytes.length >= end && MAGIC.every((byte, at) => bytes[start + at] === byte);
  return isToken ? bytes.slice(start, end) : undefined;
}

/** The token with which a leader replies to a probe. */
export function encodeLeaderToken(probe: Uint8Array, leader: LeaderIdentity): Uint8Array {
  const token = new Uint8Array(TOKEN_LENGTH);
  token.set(MAGIC);
  token.set(invertedNonce(probe), NONCE_OFFSET);
  token[FLAGS_OFFSET] =
    (leader.hasQuorum ? QUORUM_FLAG : 0) |
    (leader.isSynced ? SYNCED_FLAG : 0) |
    (leader.isUnsure === true ? UNSURE_FLAG : 0);
  token.set(macAddressToBytes(parseMacAddress(leader.mac)), MAC_OFFSET);
  return token;
}

/**
 * Decodes the identity of the leader from the token of a reply. Undefined unless that token has the
 * inverted nonce of `probe`, the token that this speaker sent.
 */
export function decodeLeaderToken(
  reply: Uint8Array | undefined,
  probe: Uint8Array,
): LeaderIdentity | undefined {
  if (reply === undefined || !hasNonce(reply, invertedNonce(probe))) return undefined;
  return {
    hasQuorum: ((reply[FLAGS_OFFSET] ?? 0) & QUORUM_FLAG) !== 0,
    isSynced: ((reply[FLAGS_OFFSET] ?? 0) & SYNCED_FLAG) !== 0,
    ...(((reply[FLAGS_OFFSET] ?? 0) & UNSURE_FLAG) !== 0 && { isUnsure: true }),
    mac: macAddressFromBytes(reply.subarray(MAC_OFFSET, TOKEN_LENGTH)),
  };
}

/** Whether two tokens have the same nonce, as the probes of one speaker do. */
export function haveSameNonce(a: Uint8Array, b: Uint8Array): boolean {
  return hasNonce(a, b.subarray(NONCE_OFFSET, FLAGS_OFFSET));
}

function hasNonce(token: Uint8Array, nonce: Uint8Array): boolean {
  return nonce.every((byte, at) => token[NONCE_OFFSET + at] === byte);
}

function invertedNonce(token: Uint8Array): Uint8Array {
  return token.slice(NONCE_OFFSET, FLAGS_OFFSET).map((byte) => byte ^ 0xff);
}
