/**
 * NOTIFICATION messages, which say why a session ends. RFC 4271 sections 4.5 and 6, RFC 4486 (Cease
 * subcodes), RFC 9003 (shutdown communication), and RFC 9384 (BFD Down).
 */

import { ByteReader } from "../wire/byte-reader.ts";

/**
 * An error code and subcode. Apart from the shutdown communication, the data that can follow them
 * in a message is left out, because routers only log such data.
 */
export interface Notification {
  readonly code: number;
  readonly subcode: number;
  /** The shutdown communication: a message from the router's administrator. */
  readonly text?: string;
}

/** The error codes and subcodes of the NOTIFICATION messages with which Herald ends a session. */
export const NotificationReason = {
  notSynchronized: { code: 1, subcode: 1 },
  badMessageLength: { code: 1, subcode: 2 },
  badMessageType: { code: 1, subcode: 3 },
  invalidOpen: { code: 2, subcode: 0 },
  unsupportedVersion: { code: 2, subcode: 1 },
  wrongAsn: { code: 2, subcode: 2 },
  badIdentifier: { code: 2, subcode: 3 },
  unsupportedParameter: { code: 2, subcode: 4 },
  unacceptableHoldTime: { code: 2, subcode: 6 },
  holdTimerExpired: { code: 4, subcode: 0 },
  unexpectedMessage: { code: 5, subcode: 0 },
  unspecific: { code: 6, subcode: 0 },
  shutdown: { code: 6, subcode: 2 },
  bfdDown: { code: 6, subcode: 10 },
} as const satisfies Readonly<Record<string, Notification>>;

/** The Cease subcodes that can carry a shutdown communication. */
const WITH_TEXT: readonly number[] = [2, 4];
/** The Cease subcodes Administrative Reset, Other Configuration Change, and BFD Down. */
const TRANSIENT: readonly number[] = [4, 6, 10];

/**
 * The advice to the user if this node and the router have the same router ID, whichever end notices
 * it.
 */
export const ROUTER_ID_ADVICE =
  "Set routerID in the BGPPeer to an ID that no other router or node has";

/** Descriptions for users, by "code/subcode" or by code. */
const DESCRIPTIONS: Readonly<Record<string, string>> = {
  "1/1": "connection not synchronized",
  "1/2": "bad message length",
  "1/3": "bad message type",
  "2": "error in the OPEN message",
  "2/1": "unsupported version",
  "2/2":
    "wrong ASN: check myASN, localASN and peerASN, and the neighbor's remote ASN on the router",
  "2/3": `bad BGP identifier. ${ROUTER_ID_ADVICE}`,
  "2/4": "unsupported optional parameter",
  "2/6": "unacceptable hold time",
  "2/7": "unsupported capability",
  "3": "error in the UPDATE message",
  "4": "hold timer expired",
  "5": "unexpected message",
  "6": "session closed",
  "6/1": "too many prefixes: raise the neighbor's limit on the router",
  "6/2": "session shut down by an administrator",
  "6/3": "neighbor removed from the configuration",
  "6/4": "session reset by an administrator",
  "6/5": "connection rejected: check that the router has this node as a neighbor",
  "6/6": "configuration changed",
  "6/7":
    "another connection from this node was kept: " +
    "do two BGPPeers reach this router, or does a second BGP speaker run on the node?",
  "6/8": "out of resources",
  "6/9": "session reset by an administrator",
  "6/10": "BFD reports that the path is down",
};

/**
 * A protocol error of the peer, which ends the session. `notification` is the message to send to
 * the peer.
 */
export class BgpError extends Error {
  override readonly name = "BgpError";
  readonly notification: Notification;

  constructor(message: string, notification: Notification) {
    super(message);
    this.notification = notification;
  }
}

/**
 * Whether the NOTIFICATION reports a one-time event, such as a reset by an administrator. Such an
 * event doesn't explain why later connections fail.
 */
export function isTransient({ code, subcode }: Notification): boolean {
  return code === NotificationReason.shutdown.code && TRANSIENT.includes(subcode);
}

/** Describes a NOTIFICATION for the user, with the code and subcode that routers log. */
export function describeNotification({ code, subcode, text }: Notification): string {
  const description = DESCRIPTIONS[`${code}/${subcode}`] ?? DESCRIPTIONS[code] ?? "unknown reason";
  const message = text === undefined ? "" : `, with the message ${JSON.stringify(text)}`;
  return `${description} (${code}/${subcode})${message}`;
}

/**
 * Decodes the body of a NOTIFICATION message.
 *
 * @throws DecodeError when it's shorter than two bytes.
 */
export function decodeNotification(body: Uint8Array): Notification {
  const reader = new ByteReader(body, { clause: "RFC 4271 section 4.5" });
  const reason = { code: reader.u8(), subcode: reader.u8() };
  const hasText =
    reason.code === NotificationReason.shutdown.code &&
    WITH_TEXT.includes(reason.subcode) &&
    reader.remaining > 0;
  const length = hasText ? reader.u8() : 0;
  if (length === 0 || length > reader.remaining) return reason;
  const text = new TextDecoder().decode(reader.bytes(length));
  return { ...reason, text: text.replaceAll(/\p{C}/gu, " ") };
}

/** Encodes the body of a NOTIFICATION message: only the code and the subcode. */
export function encodeNotification({ code, subcode }: Notification): Uint8Array {
  return Uint8Array.of(code, subcode);
}
