import { beforeEach, describe, expect, test } from "vitest";
import { formatIpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import type { Instant } from "../state-machine/machine.ts";
import { BROADCAST_MAC, parseMacAddress, ZERO_MAC } from "../wire/mac-address.ts";
import {
  ANNOUNCE_SCHEDULE_MS,
  ANNOUNCEMENT_LIMIT,
  Announcer,
  type AnnouncerInput,
  gratuitousArp,
  unsolicitedAdvertisement,
} from "./announcer.ts";
import { ArpOperation, decodeArpPacket } from "./arp-packet.ts";
import { decodeNeighborMessage } from "./ndp-packet.ts";

const ETH0 = 2;
const ETH1 = 3;
const MAC = parseMacAddress("02:00:00:00:00:0a");
const VIP = "192.0.2.80";

let announcer: Announcer;
let sent: { readonly at: Instant; readonly interfaceIndex: number; readonly address: string }[];

function handle(input: AnnouncerInput, now: Instant): void {
  for (const { interfaceIndex, address } of announcer.handle(input, now)) {
    sent.push({ at: now, interfaceIndex, address });
  }
}

/** Lets virtual time pass, and calls the announcer whenever its next timeout is due. */
function runUntil(end: Instant): void {
  for (
    let next = announcer.nextTimeout();
    next !== undefined && next <= end;
    next = announcer.nextTimeout()
  ) {
    handle({ kind: "timeout" }, next);
  }
}

beforeEach(() => {
  announcer = new Announcer(gratuitousArp);
  sent = [];
  handle({ kind: "interfaceUp", interfaceIndex: ETH0, mac: MAC }, 0);
});

describe("announcer", () => {
  test("announces for 30 seconds, at growing intervals", () => {
    handle({ kind: "announce", address: VIP, interfaceIndexes: [ETH0] }, 1000);
    runUntil(200_000);
    expect(sent.map(({ at }) => at - 1000)).toEqual(ANNOUNCE_SCHEDULE_MS);
    expect(announcer.nextTimeout()).toBeUndefined();
  });

  test("sends unsolicited advertisements with Override from the VIP to all nodes", () => {
    announcer = new Announcer(unsolicitedAdvertisement);
    handle({ kind: "interfaceUp", interfaceIndex: ETH0, mac: MAC }, 0);
    const [output] = announcer.handle(
      { kind: "announce", address: "fd00::80", interfaceIndexes: [ETH0] },
      0,
    );
    if (output === undefined) throw new Error("nothing said");
    expect(decodeNeighborMessage(output.bytes)).toEqual({
      kind: "advertisement",
      ethernetDestination: "33:33:00:00:00:01",
      ethernetSource: MAC,
      source: parseIpAddress("fd00::80"),
      destination: parseIpAddress("ff02::1"),
      target: parseIpAddress("fd00::80"),
      fromRouter: false,
      solicited: false,
      override: true,
      linkLayerAddress: MAC,
    });
  });

  test("broadcasts gratuitous ARP with the VIP as sender and target", () => {
    const [output] = announcer.handle(
      { kind: "announce", address: VIP, interfaceIndexes: [ETH0] },
      0,
    );
    if (output === undefined) throw new Error("nothing sent");
    const packet = decodeArpPacket(output.bytes);
    expect(packet).toMatchObject({
      ethernetDestination: BROADCAST_MAC,
      ethernetSource: MAC,
      operation: ArpOperation.request,
      senderHardwareAddress: MAC,
      targetHardwareAddress: ZERO_MAC,
    });
    expect(
      [packet.senderProtocolAddress, packet.targetProtocolAddress].map(formatIpAddress),
    ).toEqual([VIP, VIP]);
  });

  test("names its own MAC address as the target of a gratuitous reply", () => {
    expect(decodeArpPacket(gratuitousArp(VIP, MAC, 1))).toMatchObject({
      ethernetDestination: BROADCAST_MAC,
      operation: ArpOperation.reply,
      targetHardwareAddress: MAC,
    });
  });

  test("is silent at once when the address is lost", () => {
    handle({ kind: "announce", address: VIP, interfaceIndexes: [ETH0] }, 0);
    handle({ kind: "cancel", address: VIP }, 60);
    runUntil(200_000);
    expect(sent).toHaveLength(1);
    expect(announcer.nextTimeout()).toBeUndefined();
  });

  test("starts again on exactly the interfaces that are named", () => {
    handle({ kind: "interfaceUp", interfaceIndex: ETH1, mac: MAC }, 0);
    handle({ kind: "announce", address: VIP, interfaceIndexes: [ETH0, ETH1] }, 0);
    sent = [];
    handle({ kind: "announce", address: VIP, interfaceIndexes: [ETH1] }, 40);
    runUntil(200_000);
    expect(sent.map(({ at, interfaceIndex }) => [at - 40, interfaceIndex])).toEqual(
      ANNOUNCE_SCHEDULE_MS.map((at) => [at, ETH1]),
    );
  });

  test("leaves the schedule of an excepted interface alone", () => {
    handle({ kind: "announce", address: VIP, interfaceIndexes: [ETH0] }, 0);
    handle({ kind: "announce", address: VIP, interfaceIndexes: [ETH0], except: [ETH0] }, 40);
    runUntil(200_000);
    expect(sent.map(({ at }) => at)).toEqual(ANNOUNCE_SCHEDULE_MS);
  });

  test("a refresh is one announcement, and changes no schedule", () => {
    const once = { kind: "refresh", address: VIP, interfaceIndexes: [ETH0] } as const;
    handle(once, 0);
    handle({ ...once, kind: "announce" }, 1000);
    handle(once, 1010);
    runUntil(2000);
    expect(sent.map(({ at }) => at)).toEqual([0, 1000, 1010, 1050, 1500]);
  });

  test("a wake-up that comes late is one announcement, not all that were missed", () => {
    handle({ kind: "announce", address: VIP, interfaceIndexes: [ETH0] }, 0);
    handle({ kind: "timeout" }, 4000);
    expect(sent.map(({ at }) => at)).toEqual([0, 4000]);
  });

  test("sends nothing on an interface that is down", () => {
    handle({ kind: "interfaceDown", interfaceIndex: ETH0 }, 0);
    handle({ kind: "announce", address: VIP, interfaceIndexes: [ETH0] }, 0);
    runUntil(2000);
    expect(sent).toEqual([]);
  });

  test("sends everything at the rate limit, and never exceeds it", () => {
    const many = Array.from({ length: 2000 }, (_, index) => `10.0.${index >> 8}.${index & 0xff}`);
    for (const address of many) handle({ kind: "announce", address, interfaceIndexes: [ETH0] }, 0);
    expect(sent).toHaveLength(ANNOUNCEMENT_LIMIT.burst);
    runUntil(60_000);
    expect(new Set(sent.map(({ address }) => address)).size).toBe(many.length);
    let [oldest, most] = [0, 0];
    for (const [index, { at }] of sent.entries()) {
      while ((sent[oldest]?.at ?? 0) <= at - 1000) oldest += 1;
      most = Math.max(most, index - oldest + 1);
    }
    expect(most).toBeLessThanOrEqual(ANNOUNCEMENT_LIMIT.perSecond);
    expect(sent.filter(({ at }) => at < 4200).length).toBeGreaterThan(2000);
  });
});
