import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { formatIpAddress, type IpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import { loadVectors } from "../../test/vectors/load.ts";
import { DecodeError } from "../wire/decode-error.ts";
import { isMulticast } from "../wire/ipv6-multicast.ts";
import { macAddressFromBytes } from "../wire/mac-address.ts";
import {
  decodeNeighborMessage,
  encodeNeighborMessage,
  type NeighborAdvertisement,
  type NeighborMessage,
} from "./ndp-packet.ts";

const mac = fc.uint8Array({ minLength: 6, maxLength: 6 }).map(macAddressFromBytes);
/** Generates any IPv6 address, except multicast addresses and "::". */
const ipv6 = fc
  .bigInt({ min: 1n, max: (0xffn << 120n) - 1n })
  .map((value): IpAddress => ({ family: "IPv6", value }));
const headers = {
  ethernetDestination: mac,
  ethernetSource: mac,
  source: ipv6,
  destination: ipv6,
  target: ipv6,
  linkLayerAddress: fc.option(mac, { nil: undefined }),
};
const message: fc.Arbitrary<NeighborMessage> = fc.oneof(
  fc.record({ kind: fc.constant("solicitation" as const), ...headers }),
  fc.record({
    kind: fc.constant("advertisement" as const),
    fromRouter: fc.boolean(),
    solicited: fc.boolean(),
    override: fc.boolean(),
    ...headers,
  }),
);

function readable(value: NeighborMessage): unknown {
  return {
    ...value,
    source: formatIpAddress(value.source),
    destination: formatIpAddress(value.destination),
    target: formatIpAddress(value.target),
  };
}

describe("NDP vectors", () => {
  const vectors = loadVectors("ndp");

  test("some are good and some are refused", () => {
    expect(vectors.filter(({ clause }) => clause === undefined).length).toBeGreaterThanOrEqual(6);
    expect(vectors.filter(({ clause }) => clause !== undefined).length).toBeGreaterThanOrEqual(18);
  });

  /** The names of the test vectors with options that the decoder ignores. */
  const more = new Set(["captured-linux-probe", "unknown-options"]);

  test.each(vectors)("$name", ({ name, bytes: frame, padding, decoded, clause }) => {
    if (clause !== undefined) {
      let thrown: unknown;
      try {
        decodeNeighborMessage(frame);
      } catch (error) {
        thrown = error;
      }
      expect(thrown).toBeInstanceOf(DecodeError);
      expect(thrown).toMatchObject({ clause });
      return;
    }
    const value = decodeNeighborMessage(frame);
    expect(readable(value)).toEqual(decoded);
    if (!more.has(name)) {
      expect(encodeNeighborMessage(value)).toEqual(frame.subarray(0, frame.length - padding));
    }
  });
});

describe("NDP message", () => {
  test("round-trips through encoding, with any padding", () => {
    fc.assert(
      fc.property(message, fc.uint8Array({ maxLength: 64 }), (value, padding) => {
        expect(
          decodeNeighborMessage(Uint8Array.of(...encodeNeighborMessage(value), ...padding)),
        ).toEqual(value);
      }),
    );
  });

  test("a single changed bit of the addresses or the message is refused", () => {
    fc.assert(
      fc.property(message, fc.nat(), fc.integer({ min: 0, max: 7 }), (value, at, bit) => {
        const frame = encodeNeighborMessage(value).slice();
        // The checksum covers all bytes from the IPv6 source address, at offset 22, to the end.
        const index = 22 + (at % (frame.length - 22));
        frame[index] = (frame[index] ?? 0) ^ (1 << bit);
        expect(() => decodeNeighborMessage(frame)).toThrow(DecodeError);
      }),
    );
  });

  test("any bytes decode to a message that round-trips, or throw a DecodeError", () => {
    const nearly = fc
      .tuple(message, fc.nat({ max: 150 }), fc.nat({ max: 85 }), fc.nat({ max: 255 }))
      .map(([value, length, at, byte]) => {
        const frame = encodeNeighborMessage(value).slice();
        if (at < frame.length) frame[at] = byte;
        return frame.subarray(0, Math.max(length, 60));
      });
    fc.assert(
      fc.property(fc.oneof(fc.uint8Array({ maxLength: 150 }), nearly), (frame) => {
        try {
          const value = decodeNeighborMessage(frame);
          expect(decodeNeighborMessage(encodeNeighborMessage(value))).toEqual(value);
          expect(isMulticast(value.target) || isMulticast(value.source)).toBe(false);
        } catch (error) {
          expect(error).toBeInstanceOf(DecodeError);
        }
      }),
    );
  });

  test("carries no IPv4 address", () => {
    const value: NeighborAdvertisement = {
      kind: "advertisement",
      ethernetDestination: macAddressFromBytes(new Uint8Array(6)),
      ethernetSource: macAddressFromBytes(new Uint8Array(6)),
      source: parseIpAddress("fd00::1"),
      destination: parseIpAddress("fd00::2"),
      target: parseIpAddress("fd00::1"),
      fromRouter: false,
      solicited: true,
      override: true,
    };
    expect(() => encodeNeighborMessage({ ...value, target: parseIpAddress("192.0.2.1") })).toThrow(
      RangeError,
    );
    expect(() => encodeNeighborMessage({ ...value, source: parseIpAddress("192.0.2.1") })).toThrow(
      RangeError,
    );
  });
});
