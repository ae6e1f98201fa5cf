import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { loadVectors } from "../../test/vectors/load.ts";
import { DecodeError } from "../wire/decode-error.ts";
import { type BfdPacket, decodeBfdPacket, encodeBfdPacket } from "./bfd-packet.ts";

describe("a BFD packet", () => {
  const vectors = loadVectors("bfd");

  test.each(vectors.filter(({ clause }) => clause === undefined))(
    "is read and written like that of $name",
    ({ bytes, decoded }) => {
      expect(decodeBfdPacket(bytes)).toEqual(decoded);
      // Compare without the last field, in which FRR offers echo packets and Herald doesn't.
      expect(encodeBfdPacket(decodeBfdPacket(bytes)).subarray(0, 20)).toEqual(
        bytes.subarray(0, 20),
      );
    },
  );

  test("rejects a packet that breaks any one rule of the RFC", () => {
    const valid = [0x20, 0xc0, 3, 24, 0, 0, 0, 1, 0, 0, 0, 2, ...new Uint8Array(12)];
    const broken: readonly (readonly [clause: string, change: Readonly<Record<number, number>>])[] =
      [
        ["Version", { 0: 0x40 }],
        ["Length", { 3: 23 }],
        ["Length", { 3: 25 }],
        ["Detect Mult", { 2: 0 }],
        ["Multipoint", { 1: 0xc1 }],
        ["My Discriminator", { 7: 0 }],
        ["Your Discriminator", { 11: 0 }],
        ["Authentication Present", { 1: 0xc4 }],
      ];
    expect(decodeBfdPacket(Uint8Array.from(valid)).state).toBe("Up");
    for (const [clause, change] of broken) {
      const bytes = Uint8Array.from(valid, (byte, index) => change[index] ?? byte);
      expect(() => decodeBfdPacket(bytes), clause).toThrow(
        expect.objectContaining({ clause: `RFC 5880 section 6.8.6, ${clause}` }),
      );
    }
  });

  test("round-trips, and throws only DecodeError for other bytes", () => {
    const u32 = fc.integer({ min: 0, max: 0xffffffff });
    const packet: fc.Arbitrary<BfdPacket> = fc.record({
      diagnostic: fc.integer({ min: 0, max: 31 }),
      state: fc.constantFrom("AdminDown", "Down", "Init", "Up"),
      poll: fc.boolean(),
      final: fc.boolean(),
      detectMultiplier: fc.integer({ min: 1, max: 255 }),
      myDiscriminator: fc.integer({ min: 1, max: 0xffffffff }),
      yourDiscriminator: fc.integer({ min: 1, max: 0xffffffff }),
      desiredMinTxInterval: u32,
      requiredMinRxInterval: u32,
    });
    fc.assert(
      fc.property(packet, (value) => {
        expect(decodeBfdPacket(encodeBfdPacket(value))).toEqual(value);
      }),
    );
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
        try {
          decodeBfdPacket(bytes);
        } catch (error) {
          if (!(error instanceof DecodeError)) throw error;
        }
      }),
    );
  });
});
