import { expect, test } from "vitest";
import { loadVectors } from "../../test/vectors/load.ts";
import { MessageStream, MessageType } from "./message-stream.ts";
import { decodeOpen, encodeOpen } from "./open-message.ts";

function read(chunks: readonly Uint8Array[]): unknown[] {
  const stream = new MessageStream();
  return chunks.flatMap((chunk) =>
    [...stream.push(chunk)].map(({ type, body }) =>
      type === MessageType.open ? decodeOpen(body) : { type },
    ),
  );
}

test.each(loadVectors("bgp").map((vector) => [vector.name, vector] as const))(
  "reads what %s sends, wherever the stream is split",
  (_name, { bytes, decoded }) => {
    expect(read([bytes])).toEqual(decoded);
    for (let splitAt = 1; splitAt < bytes.length; splitAt++) {
      expect(read([bytes.subarray(0, splitAt), bytes.subarray(splitAt)])).toEqual(decoded);
    }
  },
);

test("writes an OPEN that it reads again", () => {
  const open = {
    asn: 4_200_000_000,
    holdTimeSeconds: 90,
    identifier: 1,
    families: ["IPv4", "IPv6"],
    fourOctetAsn: true,
    extendedNextHop: true,
    gracefulRestart: { isRestarting: true, seconds: 120 },
  } as const;
  expect(decodeOpen(encodeOpen(open))).toEqual(open);
  expect(decodeOpen(encodeOpen(open, { isExtended: true }))).toEqual(open);
});

/**
 * The fixed fields of an OPEN: version 4, AS 64513, a hold time of 90 s, and the identifier
 * 10.0.0.1.
 */
const OPEN_START = [4, 0xfc, 0x01, 0, 90, 10, 0, 0, 1];
const IPV6_UNICAST = [1, 4, 0, 2, 0, 1];

function u16(value: number): number[] {
  return [value >> 8, value & 0xff];
}

function unknownCapability(length: number): number[] {
  return [200, length, ...Array.from({ length }, () => 0x61)];
}

test.each([
  ["many capabilities", 255, [...unknownCapability(250), ...unknownCapability(250)]],
  ["few capabilities", 255, []],
  ["another value in the unused length", 1, []],
])("reads an OPEN in the extended format of RFC 9072, with %s", (_what, unused, others) => {
  const capabilities = [...others, ...IPV6_UNICAST];
  const parameter = [2, ...u16(capabilities.length), ...capabilities];
  const body = [...OPEN_START, unused, 255, ...u16(parameter.length), ...parameter];
  expect(decodeOpen(Uint8Array.from(body))).toMatchObject({ asn: 64_513, families: ["IPv6"] });
});

test.each([
  ["exactly 255 bytes of parameters", [...unknownCapability(245), ...IPV6_UNICAST]],
  ["an empty graceful restart capability", [64, 0, ...IPV6_UNICAST]],
  ["a short multiprotocol capability", [1, 2, 0, 1, ...IPV6_UNICAST]],
  ["a short four-octet ASN", [65, 2, 0, 1, ...IPV6_UNICAST]],
  ["an incomplete extended next hop", [5, 4, 0, 1, 0, 1, ...IPV6_UNICAST]],
  ["a capability that is longer than its parameter", [...IPV6_UNICAST, 64, 9, 0]],
  ["a capability without a length", [...IPV6_UNICAST, 64]],
])("reads the other capabilities of an OPEN with %s", (_what, capabilities) => {
  const body = [...OPEN_START, capabilities.length + 2, 2, capabilities.length, ...capabilities];
  expect(decodeOpen(Uint8Array.from(body))).toMatchObject({
    asn: 64_513,
    families: ["IPv6"],
    fourOctetAsn: false,
    extendedNextHop: false,
    gracefulRestart: undefined,
  });
});
