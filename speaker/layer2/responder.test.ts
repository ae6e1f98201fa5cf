import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { formatIpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import { BROADCAST_MAC, parseMacAddress, ZERO_MAC } from "../wire/mac-address.ts";
import { ArpOperation, type ArpPacket, decodeArpPacket, encodeArpPacket } from "./arp-packet.ts";
import { type ResponderResult, answerArp, type ReceivingInterface } from "./responder.ts";

const OWN = parseMacAddress("02:00:00:00:00:0a");
const OTHER_OWN = parseMacAddress("02:00:00:00:00:0b");
const ASKER = parseMacAddress("02:00:00:00:00:01");
const VIP = "192.0.2.80";

const plain: ArpPacket = {
  ethernetDestination: BROADCAST_MAC,
  ethernetSource: ASKER,
  operation: ArpOperation.request,
  senderHardwareAddress: ASKER,
  senderProtocolAddress: parseIpAddress("192.0.2.1"),
  targetHardwareAddress: ZERO_MAC,
  targetProtocolAddress: parseIpAddress(VIP),
};

const macFor: ReceivingInterface["macFor"] = (address) => (address === VIP ? OWN : undefined);

function answerTo(
  change: Partial<ArpPacket> = {},
  receiver: Partial<ReceivingInterface> = {},
): ResponderResult {
  return answerArp(encodeArpPacket({ ...plain, ...change }), { mac: OWN, macFor, ...receiver });
}

describe("responder", () => {
  test("answers a request with the interface's own MAC, to the requester alone", () => {
    const output = answerTo();
    if (output.kind !== "frame") throw new Error(`no answer: ${JSON.stringify(output)}`);
    expect(output.address).toBe(VIP);
    expect(decodeArpPacket(output.bytes)).toEqual({
      ethernetDestination: ASKER,
      ethernetSource: OWN,
      operation: ArpOperation.reply,
      senderHardwareAddress: OWN,
      senderProtocolAddress: parseIpAddress(VIP),
      targetHardwareAddress: ASKER,
      targetProtocolAddress: parseIpAddress("192.0.2.1"),
    });
  });

  test("answers a unicast request, which a neighbor sends to refresh its cache", () => {
    expect(answerTo({ ethernetDestination: OWN })).toMatchObject({ kind: "frame" });
  });

  test("answers a probe, so that no other host takes the address", () => {
    expect(answerTo({ senderProtocolAddress: parseIpAddress("0.0.0.0") })).toMatchObject({
      kind: "frame",
    });
  });

  test.each<[string, Partial<ArpPacket>, Partial<ReceivingInterface>, object]>([
    ["for another station", { ethernetDestination: OTHER_OWN }, {}, { reason: "notForUs" }],
    [
      "by multicast",
      { ethernetDestination: parseMacAddress("01:00:5e:00:00:01") },
      {},
      { reason: "notForUs" },
    ],
    ["that is a reply", { operation: ArpOperation.reply }, {}, { reason: "notRequest" }],
    [
      "for an address that is not ours",
      { targetProtocolAddress: parseIpAddress("192.0.2.81") },
      {},
      { reason: "notOwner" },
    ],
    [
      "on an interface where it is not announced",
      {},
      { macFor: () => "elsewhere" },
      { reason: "notOnInterface", address: VIP },
    ],
    [
      "from another that announces it",
      { senderProtocolAddress: parseIpAddress(VIP) },
      {},
      { reason: "announcement", address: VIP },
    ],
    ["that is our own come back", { ethernetSource: OWN }, {}, { reason: "ownFrame" }],
  ])("does not answer a frame %s", (_name, change, receiver, expected) => {
    expect(answerTo(change, receiver)).toEqual({
      kind: "dropped",
      ...expected,
    });
  });

  test("as a proxy responder, answers with the leader's MAC but sends from its own", () => {
    const answer = answerTo({}, { macFor: () => OTHER_OWN });
    expect(answer.kind === "frame" && decodeArpPacket(answer.bytes)).toMatchObject({
      ethernetSource: OWN,
      senderHardwareAddress: OTHER_OWN,
    });
  });

  test("accepts any bytes, and answers only with this node's addresses and MAC", () => {
    const target = fc.constantFrom(VIP, "192.0.2.81").map(parseIpAddress);
    const mac = fc.constantFrom(OWN, OTHER_OWN, ASKER, BROADCAST_MAC, ZERO_MAC);
    const frame = fc
      .record({
        ethernetDestination: mac,
        ethernetSource: mac,
        senderHardwareAddress: mac,
        targetProtocolAddress: target,
        senderProtocolAddress: target,
      })
      .map((change) => encodeArpPacket({ ...plain, ...change }));
    fc.assert(
      fc.property(fc.oneof(fc.uint8Array({ maxLength: 80 }), frame), (bytes) => {
        const output = answerArp(bytes, { mac: OWN, macFor });
        if (output.kind !== "frame") return;
        const answer = decodeArpPacket(output.bytes);
        expect([
          formatIpAddress(answer.senderProtocolAddress),
          answer.senderHardwareAddress,
        ]).toEqual([VIP, OWN]);
      }),
    );
  });
});
