/**
 * A bounded cursor over received bytes. Every read checks its bound first and fails as DecodeError,
 * so a decoder can be written as a list of fields. The default is network order (big-endian). Only
 * netlink uses the host's order.
 */

import { DecodeError } from "./decode-error.ts";

/** Byte order of numbers. */
export type ByteOrder = "big" | "little";

/** How a `ByteReader` reads numbers, and which rule its errors cite. */
export interface ByteReaderOptions {
  /** The specification that a DecodeError cites for a truncated message, such as "RFC 8200 3". */
  readonly clause: string;
  readonly order?: ByteOrder;
}

/** Reads the fields of a message one after another, and never reads past its end. */
export class ByteReader {
  // No DataView: creating one costs more than reading the few numbers of a message.
  readonly #bytes: Uint8Array;
  readonly #little: boolean;
  readonly #clause: string;
  /**
   * Offset of this reader's first byte in the outermost message, so that errors of sub-readers
   * report the right place.
   */
  readonly #origin: number;
  #position = 0;

  /** Reads `bytes` without copying them. They must not change while the reader is in use. */
  constructor(bytes: Uint8Array, options: ByteReaderOptions, origin = 0) {
    this.#bytes = bytes;
    this.#little = options.order === "little";
    this.#clause = options.clause;
    this.#origin = origin;
  }

  /** Bytes left to read. */
  get remaining(): number {
    return this.#bytes.length - this.#position;
  }

  /** Offset of the next byte in the outermost message. */
  get offset(): number {
    return this.#origin + this.#position;
  }

  /** An error at the next byte, for the caller to throw. `clause` defaults to the reader's. */
  error(message: string, clause?: string): DecodeError {
    return new DecodeError(message, { offset: this.offset, clause: clause ?? this.#clause });
  }

  /**
   * Reads an unsigned 8-bit integer.
   *
   * @throws DecodeError when no byte is left.
   */
  u8(): number {
    return this.#at(this.#advance(1));
  }

  /**
   * Reads an unsigned 16-bit integer.
   *
   * @throws DecodeError when fewer than two bytes are left.
   */
  u16(): number {
    return this.#uint16(this.#advance(2));
  }

  /**
   * Reads an unsigned 32-bit integer.
   *
   * @throws DecodeError when fewer than four bytes are left.
   */
  u32(): number {
    const start = this.#advance(4);
    const first = this.#uint16(start);
    const second = this.#uint16(start + 2);
    return this.#little ? second * 0x1_0000 + first : first * 0x1_0000 + second;
  }

  /**
   * A copy of the next `length` bytes, because receive buffers are reused.
   *
   * @throws DecodeError when fewer are left.
   */
  bytes(length: number): Uint8Array {
    const start = this.#advance(length);
    // Don't use slice(), because a Buffer's slice() returns a view and not a copy.
    return new Uint8Array(this.#bytes.subarray(start, start + length));
  }

  /**
   * Skips `length` bytes.
   *
   * @throws DecodeError when fewer are left.
   */
  skip(length: number): void {
    this.#advance(length);
  }

  /**
   * A reader of exactly the next `length` bytes, which this reader skips.
   *
   * @throws DecodeError when fewer are left.
   */
  within(length: number): ByteReader {
    const origin = this.offset;
    const start = this.#advance(length);
    return new ByteReader(
      this.#bytes.subarray(start, start + length),
      { clause: this.#clause, order: this.#little ? "little" : "big" },
      origin,
    );
  }

  #at(index: number): number {
    return this.#bytes[index] ?? 0;
  }

  #uint16(start: number): number {
    const first = this.#at(start);
    const second = this.#at(start + 1);
    return this.#little ? second * 0x100 + first : first * 0x100 + second;
  }

  #advance(length: number): number {
    if (!Number.isInteger(length) || length < 0 || length > this.remaining) {
      throw this.error(`${length} bytes needed, ${this.remaining} left`);
    }
    const start = this.#position;
    this.#position += length;
    return start;
  }
}
