/**
 * Turns messages between speakers into datagrams, and back. A long message is compressed, and sent
 * in parts. With a key, each datagram is encrypted with AES-256-GCM.
 *
 * A datagram begins with the letter "H". The second byte is 1 if the rest is encrypted, and 0 if it
 * isn't. The rest is the number of the message (32 bits), the number of this part and the count of
 * all parts (16 bits each), and the bytes of the part.
 */
import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject } from "node:crypto";
import { deflateRawSync, inflateRawSync } from "node:zlib";
import { dropOldest } from "../../../lib/drop-oldest.ts";
import type { Random } from "../../state-machine/machine.ts";
import { ByteReader } from "../../wire/byte-reader.ts";
import { ByteWriter } from "../../wire/byte-writer.ts";
import { DecodeError } from "../../wire/decode-error.ts";
import { decodeMessage, encodeMessage, type Message } from "./message.ts";

const MAGIC = 0x48;
const CIPHER = "aes-256-gcm";
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const HEADER_BYTES = 8;
/**
 * The most bytes of a message in one datagram. With all headers, the packet has less than the 1,280
 * bytes that every IPv6 link carries.
 */
export const MAX_PART_BYTES = 1150;
/**
 * Limits for one message: its parts after compression, and its bytes before. A list of 20,000
 * addresses has 1.4 MB, and a tenth of that size when it's compressed.
 */
const MAX_PARTS = 256;
const MAX_MESSAGE_BYTES = 1 << 21;
/**
 * The most senders with an incomplete message. Beyond that, the oldest message is dropped. With
 * fewer, long messages that many speakers send at once displace each other. Each further one can
 * take the memory of `MAX_PARTS` datagrams.
 */
export const MAX_INCOMPLETE = 32;

/** Why a datagram couldn't be turned into a message. */
export type EnvelopeDropReason = "notEncrypted" | "otherKey" | "malformed" | "unknownMessage";

interface Incomplete {
  readonly id: number;
  readonly parts: (Uint8Array | undefined)[];
  missing: number;
}

/** Compresses, splits, and encrypts messages, and reverses that for received datagrams. */
export class Envelopes {
  readonly #keys: readonly KeyObject[];
  readonly #random: Random;
  readonly #incomplete = new Map<string, Incomplete>();

  /** @param keys the first one encrypts, and all decrypt. Without keys, nothing is encrypted. */
  constructor(keys: readonly Uint8Array[], random: Random) {
    this.#keys = keys.map((key) => createSecretKey(key));
    this.#random = random;
  }

  /** Turns a message into one or more datagrams. */
  pack(message: Message): Uint8Array[] {
    const text = Buffer.from(encodeMessage(message));
    // A zero byte marks compressed data. JSON begins with a brace.
    const bytes =
      text.length <= MAX_PART_BYTES
        ? text
        : Buffer.concat([Uint8Array.of(0), deflateRawSync(text)]);
    const id = Math.floor(this.#random.next() * 2 ** 32);
    const count = Math.ceil(bytes.length / MAX_PART_BYTES);
    return Array.from({ length: count }, (_, index) => {
      const part = bytes.subarray(index * MAX_PART_BYTES, (index + 1) * MAX_PART_BYTES);
      const writer = new ByteWriter(HEADER_BYTES + part.length);
      writer.u32(id).u16(index).u16(count).bytes(part);
      return this.#seal(writer.finish());
    });
  }

  /**
   * Reads a datagram. Returns the message that it completes, "part" if other parts are still
   * missing, or the reason to drop it.
   */
  open(from: string, datagram: Uint8Array): Message | "part" | EnvelopeDropReason {
    const [magic, isSealed] = datagram;
    if (magic !== MAGIC || isSealed === undefined || isSealed > 1) return "malformed";
    if (isSealed === 0 && this.#keys.length > 0) return "notEncrypted";
    const plain = isSealed === 0 ? datagram.subarray(2) : this.#unseal(datagram);
    if (plain === undefined) return "otherKey";
    try {
      const whole = this.#join(from, plain);
      if (whole === undefined) return "part";
      return decodeMessage(textOf(whole)) ?? "unknownMessage";
    } catch (error) {
      if (error instanceof DecodeError || (error instanceof Error && "code" in error)) {
        // Only a speaker has the key, so its datagram is of another version.
        return isSealed === 1 ? "unknownMessage" : "malformed";
      }
      throw error;
    }
  }

  #seal(plain: Uint8Array): Uint8Array {
    const [key] = this.#keys;
    if (key === undefined) return Buffer.concat([Uint8Array.of(MAGIC, 0), plain]);
    const nonce = new ByteWriter(NONCE_BYTES);
    while (nonce.length < NONCE_BYTES) nonce.u32(Math.floor(this.#random.next() * 2 ** 32));
    const cipher = createCipheriv(CIPHER, key, nonce.finish(), { authTagLength: TAG_BYTES });
    return Buffer.concat([
      Uint8Array.of(MAGIC, 1),
      nonce.finish(),
      cipher.update(plain),
      cipher.final(),
      cipher.getAuthTag(),
    ]);
  }

  /** Tries to decrypt the datagram with each key. Undefined if none is the right one. */
  #unseal(datagram: Uint8Array): Uint8Array | undefined {
    if (datagram.length < 2 + NONCE_BYTES + TAG_BYTES) return undefined;
    const nonce = datagram.subarray(2, 2 + NONCE_BYTES);
    const sealed = datagram.subarray(2 + NONCE_BYTES, -TAG_BYTES);
    const tag = datagram.subarray(-TAG_BYTES);
    for (const key of this.#keys) {
      const decipher = createDecipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES });
      decipher.setAuthTag(tag);
      const plain = decipher.update(sealed);
      try {
        decipher.final();
        return plain;
      } catch {
        // The tag doesn't match, so try the next key.
      }
    }
    return undefined;
  }

  /**
   * Adds a part to its message, and returns the whole message. Undefined while parts are missing.
   *
   * @throws DecodeError
   */
  #join(from: string, plain: Uint8Array): Uint8Array | undefined {
    const reader = new ByteReader(plain, { clause: "message between speakers" });
    const id = reader.u32();
    const index = reader.u16();
    const count = reader.u16();
    const part = reader.bytes(reader.remaining);
    if (count === 1 && index === 0) return part;
    if (index >= count || count > MAX_PARTS || part.length > MAX_PART_BYTES) {
      throw reader.error(`part ${index} of ${count}`);
    }
    let known = this.#incomplete.get(from);
    if (known?.id !== id || known.parts.length !== count) {
      known = { id, parts: Array.from({ length: count }), missing: count };
      this.#incomplete.delete(from);
      this.#incomplete.set(from, known);
      dropOldest(this.#incomplete, MAX_INCOMPLETE);
    }
    if (known.parts[index] === undefined) known.missing -= 1;
    known.parts[index] = part;
    if (known.missing > 0) return undefined;
    this.#incomplete.delete(from);
    return Buffer.concat(known.parts.filter((one) => one !== undefined));
  }
}

function textOf(bytes: Uint8Array): string {
  const plain =
    bytes[0] === 0
      ? inflateRawSync(bytes.subarray(1), { maxOutputLength: MAX_MESSAGE_BYTES })
      : bytes;
  return Buffer.from(plain.buffer, plain.byteOffset, plain.byteLength).toString();
}
