import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { formatIpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import { multicastMac, solicitedNodeGroup } from "../wire/ipv6-multicast.ts";
import { BROADCAST_MAC, parseMacAddress, ZERO_MAC } from "../wire/mac-address.ts";
import {
  decodeNeighborMessage,
  encodeNeighborMessage,
  type NeighborMessage,
  type NeighborSolicitation,
} from "./ndp-packet.ts";
import { answerSolicitation } from "./ndp-responder.ts";
import type { ResponderResult, ReceivingInterface } from "./responder.ts";

const OWN = parseMacAddress("02:00:00:00:00:0a");
const OTHER_OWN = parseMacAddress("02:00:00:00:00:0b");
const ASKER = parseMacAddress("02:00:00:00:00:01");
const NAMED = parseMacAddress("02:00:00:00:00:02");
const VIP = "fd00::80";
/** Another address with the same solicited-node group as the VIP. */
const NEIGHBOR = "fd00:1::80";

const plain: NeighborSolicitation = {
  kind: "solicitation",
  ethernetDestination: multicastMac(solicitedNodeGroup(parseIpAddress(VIP))),
  ethernetSource: ASKER,
  source: parseIpAddress("fd00::1"),
  destination: solicitedNodeGroup(parseIpAddress(VIP)),
  target: parseIpAddress(VIP),
  linkLayerAddress: ASKER,
};
const probe: Partial<NeighborSolicitation> = {
  source: parseIpAddress("::"),
  linkLayerAddress: undefined,
};

const macFor: ReceivingInterface["macFor"] = (address) => (address === VIP ? OWN : undefined);

function handle(
  message: NeighborMessage,
  receiver: Partial<ReceivingInterface> = {},
): ResponderResult {
  return answerSolicitation(encodeNeighborMessage(message), { mac: OWN, macFor, ...receiver });
}

function answerTo(
  change: Partial<NeighborSolicitation>,
  receiver: Partial<ReceivingInterface> = {},
): NeighborMessage {
  const output = handle({ ...plain, ...change }, receiver);
  if (output.kind !== "frame") throw new Error(`no answer: ${JSON.stringify(output)}`);
  return decodeNeighborMessage(output.bytes);
}

describe("NDP responder", () => {
  test("answers by unicast, from the VIP and with the interface's MAC", () => {
    expect(handle(plain)).toMatchObject({ address: VIP });
    expect(answerTo({})).toEqual({
      kind: "advertisement",
      ethernetDestination: ASKER,
      ethernetSource: OWN,
      source: parseIpAddress(VIP),
      destination: parseIpAddress("fd00::1"),
      target: parseIpAddress(VIP),
      fromRouter: false,
      solicited: true,
      override: true,
      linkLayerAddress: OWN,
    });
  });

  test("answers a probe to all nodes, without the solicited flag", () => {
    const expected = {
      ethernetDestination: "33:33:00:00:00:01",
      source: parseIpAddress(VIP),
      destination: parseIpAddress("ff02::1"),
      solicited: false,
      override: true,
      fromRouter: false,
    };
    expect(answerTo(probe)).toMatchObject({ ...expected, linkLayerAddress: OWN });
  });

  test("answers a unicast solicitation (neighbor unreachability detection)", () => {
    expect(
      answerTo({
        ethernetDestination: OWN,
        destination: parseIpAddress(VIP),
        linkLayerAddress: undefined,
      }),
    ).toMatchObject({ ethernetDestination: ASKER });
  });

  test.each([
    ["the MAC that the requester names", NAMED, NAMED],
    ["the frame's sender when that is a group's", parseMacAddress("33:33:00:00:00:01"), ASKER],
    ["the frame's sender if that address isn't valid", ZERO_MAC, ASKER],
  ])("answers to %s", (_name, named, expected) => {
    expect(answerTo({ linkLayerAddress: named }).ethernetDestination).toBe(expected);
  });

  test.each<[string, NeighborMessage, Partial<ReceivingInterface>, object]>([
    [
      "for another station",
      { ...plain, ethernetDestination: OTHER_OWN },
      {},
      { reason: "notForUs" },
    ],
    ["by broadcast", { ...plain, ethernetDestination: BROADCAST_MAC }, {}, { reason: "notForUs" }],
    [
      "that is an advertisement",
      {
        ...plain,
        kind: "advertisement",
        destination: parseIpAddress(VIP),
        fromRouter: false,
        solicited: true,
        override: true,
      },
      {},
      { reason: "notRequest" },
    ],
    [
      "for an address of the same group that is not ours",
      { ...plain, target: parseIpAddress(NEIGHBOR) },
      {},
      { reason: "notOwner" },
    ],
    [
      "on an interface where it is not announced",
      plain,
      { macFor: () => "elsewhere" },
      { reason: "notOnInterface", address: VIP },
    ],
    [
      "from another that has the address",
      { ...plain, source: parseIpAddress(VIP) },
      {},
      { reason: "announcement", address: VIP },
    ],
    ["that is our own come back", { ...plain, ethernetSource: OWN }, {}, { reason: "ownFrame" }],
    [
      "from no station",
      { ...plain, ethernetSource: BROADCAST_MAC, linkLayerAddress: undefined },
      {},
      { reason: "malformed", address: VIP },
    ],
  ])("does not answer a frame %s", (_name, message, receiver, expected) => {
    expect(handle(message, receiver)).toEqual({ kind: "dropped", ...expected });
  });

  test("does not answer what RFC 4861 wants dropped", () => {
    const bytes = encodeNeighborMessage(plain).slice();
    bytes[21] = 254;
    expect(answerSolicitation(bytes, { mac: OWN, macFor })).toEqual({
      kind: "dropped",
      reason: "malformed",
    });
  });

  test("as a proxy responder, answers with the leader's MAC and without Override", () => {
    expect(answerTo({}, { macFor: () => OTHER_OWN })).toMatchObject({
      ethernetSource: OWN,
      override: false,
      linkLayerAddress: OTHER_OWN,
    });
  });

  test("accepts any bytes, and answers only with this node's addresses and MAC", () => {
    const address = fc.constantFrom(VIP, NEIGHBOR, "::", "fd00::1").map(parseIpAddress);
    const mac = fc.constantFrom(
      OWN,
      OTHER_OWN,
      ASKER,
      BROADCAST_MAC,
      ZERO_MAC,
      plain.ethernetDestination,
    );
    const frame = fc
      .record({
        ethernetDestination: mac,
        ethernetSource: mac,
        source: address,
        target: address,
        linkLayerAddress: fc.option(mac, { nil: undefined }),
      })
      .map((change) => encodeNeighborMessage({ ...plain, ...change }));
    fc.assert(
      fc.property(fc.oneof(fc.uint8Array({ maxLength: 120 }), frame), (bytes) => {
        const output = answerSolicitation(bytes, { mac: OWN, macFor });
        if (output.kind !== "frame") return;
        const answer = decodeNeighborMessage(output.bytes);
        expect([
          answer.kind,
          formatIpAddress(answer.source),
          formatIpAddress(answer.target),
          answer.ethernetSource,
        ]).toEqual(["advertisement", VIP, VIP, OWN]);
        expect(answer.linkLayerAddress).toBe(OWN);
      }),
    );
  });
});
