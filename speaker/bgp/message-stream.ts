/**
 * Adds the header to BGP messages, and splits a received TCP stream into messages. RFC 4271
 * sections 4.1 and 6.1.
 */

import { ByteReader } from "../wire/byte-reader.ts";
import { ByteWriter } from "../wire/byte-writer.ts";
import { BgpError, NotificationReason } from "./notification-message.ts";

/**
 * The type codes in the header of a BGP message. RFC 4271 section 4.1, and RFC 2918 for
 * ROUTE-REFRESH.
 */
export const MessageType = {
  open: 1,
  update: 2,
  notification: 3,
  keepalive: 4,
  routeRefresh: 5,
} as const;
export type MessageType = (typeof MessageType)[keyof typeof MessageType];

/** One received BGP message, whose body isn't decoded yet. */
export interface Message {
  readonly type: MessageType;
  /** The bytes after the 19-byte header. */
  readonly body: Uint8Array;
}

const MARKER_LENGTH = 16;
const HEADER_LENGTH = 19;
/** The maximum length of a BGP message in bytes, including its header. */
const MAX_LENGTH = 4096;
/** The maximum length of a BGP message in bytes, without its header. */
export const MAX_BODY_LENGTH = MAX_LENGTH - HEADER_LENGTH;

/**
 * Encodes a whole message: the header, followed by the body.
 *
 * @throws RangeError when the body is too long.
 */
export function encodeMessage(type: MessageType, body: Uint8Array = new Uint8Array()): Uint8Array {
  const writer = new ByteWriter(Math.min(HEADER_LENGTH + body.length, MAX_LENGTH));
  return writer
    .bytes(new Uint8Array(MARKER_LENGTH).fill(0xff))
    .u16(HEADER_LENGTH + body.length)
    .u8(type)
    .bytes(body)
    .finish();
}

/** Splits a TCP stream into BGP messages. It keeps at most one incomplete message. */
export class MessageStream {
  #rest = new Uint8Array();

  /**
   * Adds received bytes, and yields the messages that are now complete.
   *
   * @throws BgpError if a header is invalid, after yielding the valid messages before it
   */
  *push(bytes: Uint8Array): Generator<Message> {
    const all = new Uint8Array(this.#rest.length + bytes.length);
    all.set(this.#rest);
    all.set(bytes, this.#rest.length);
    this.#rest = all;
    while (this.#rest.length >= HEADER_LENGTH) {
      const { type, length } = readHeader(this.#rest);
      if (this.#rest.length < length) return;
      const body = this.#rest.subarray(HEADER_LENGTH, length);
      this.#rest = this.#rest.subarray(length);
      yield { type, body };
    }
  }
}

function readHeader(bytes: Uint8Array): { readonly type: MessageType; readonly length: number } {
  const reader = new ByteReader(bytes, { clause: "RFC 4271 section 4.1" });
  if (reader.bytes(MARKER_LENGTH).some((byte) => byte !== 0xff)) {
    throw new BgpError(
      "the router sent something that isn't BGP",
      NotificationReason.notSynchronized,
    );
  }
  const length = reader.u16();
  if (length < HEADER_LENGTH || length > MAX_LENGTH) {
    throw new BgpError(
      `the router sent a message of ${length} bytes`,
      NotificationReason.badMessageLength,
    );
  }
  const number = reader.u8();
  const type = Object.values(MessageType).find((known) => known === number);
  if (type === undefined) {
    throw new BgpError(
      `the router sent a message of unknown type ${number}`,
      NotificationReason.badMessageType,
    );
  }
  return { type, length };
}
