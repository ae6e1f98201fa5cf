/**
 * Writes a message of a known maximum length. Writing past the end, or a number that doesn't fit
 * its field, is a bug of ours, so it fails as RangeError.
 */

import type { ByteOrder } from "./byte-reader.ts";

/** Writes the fields of a message one after another. The default is network order (big-endian). */
export class ByteWriter {
  // No DataView: it would move small arrays off V8's heap, which costs more than writing the
  // message.
  readonly #bytes: Uint8Array;
  readonly #little: boolean;
  #position = 0;

  /** @param capacity the most bytes this message may have. */
  constructor(capacity: number, order: ByteOrder = "big") {
    this.#bytes = new Uint8Array(capacity);
    this.#little = order === "little";
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#position;
  }

  /**
   * Writes an unsigned 8-bit integer.
   *
   * @throws RangeError when the value is out of range, or the message is full.
   */
  u8(value: number): this {
    this.#bytes[this.#advance(1)] = checkRange(value, 0xff);
    return this;
  }

  /**
   * Writes an unsigned 16-bit integer.
   *
   * @throws RangeError when the value is out of range, or the message is full.
   */
  u16(value: number): this {
    this.#put(this.#advance(2), 2, checkRange(value, 0xffff));
    return this;
  }

  /**
   * Writes an unsigned 32-bit integer.
   *
   * @throws RangeError when the value is out of range, or the message is full.
   */
  u32(value: number): this {
    this.#put(this.#advance(4), 4, checkRange(value, 0xffffffff));
    return this;
  }

  /**
   * Appends a copy of these bytes.
   *
   * @throws RangeError when the message is full.
   */
  bytes(value: Uint8Array): this {
    this.#bytes.set(value, this.#advance(value.length));
    return this;
  }

  /**
   * Pads the message with zeros to a multiple of `alignment` bytes.
   *
   * @throws RangeError when the message is full.
   */
  align(alignment: number): this {
    this.#advance((alignment - (this.#position % alignment)) % alignment);
    return this;
  }

  /** The message written so far, not copied. Don't write anything afterwards. */
  finish(): Uint8Array {
    return this.#position === this.#bytes.length
      ? this.#bytes
      : this.#bytes.subarray(0, this.#position);
  }

  #put(start: number, length: number, value: number): void {
    for (let at = 0; at < length; at++) {
      const shift = 8 * (this.#little ? at : length - 1 - at);
      this.#bytes[start + at] = (value >>> shift) & 0xff;
    }
  }

  #advance(length: number): number {
    if (length > this.#bytes.length - this.#position) {
      throw new RangeError(
        `message is full: ${this.#position} of ${this.#bytes.length} bytes written, ` +
          `${length} more needed`,
      );
    }
    const start = this.#position;
    this.#position += length;
    return start;
  }
}

function checkRange(value: number, max: number): number {
  if (!Number.isInteger(value) || value < 0 || value > max) {
    throw new RangeError(`${value} is not an integer of 0..${max}`);
  }
  return value;
}
