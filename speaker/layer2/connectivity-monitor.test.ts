import fc from "fast-check";
import { beforeEach, describe, expect, test } from "vitest";
import { formatIpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import { BROADCAST_MAC, type MacAddress, parseMacAddress } from "../wire/mac-address.ts";
import { ArpOperation, decodeArpPacket, encodeArpPacket } from "./arp-packet.ts";
import {
  BROADCAST_AFTER,
  GATEWAY_INTERVAL_MS,
  MIN_GATEWAY_INTERVAL_MS,
  ConnectivityMonitor,
  REPORT_INTERVAL_MS,
} from "./connectivity-monitor.ts";
import { decodeNeighborMessage, encodeNeighborMessage } from "./ndp-packet.ts";
import type { NetworkInterface } from "./network-interface.ts";

const MAC = parseMacAddress("02:00:00:00:00:0a");
const SECOND_MAC = parseMacAddress("02:00:00:00:00:0b");
const GATEWAY_MAC = parseMacAddress("02:00:00:00:00:fe");
const GATEWAY = "10.9.0.254";
const ETH0 = 2;
const ETH1 = 3;
const eth0: NetworkInterface = {
  name: "eth0",
  index: ETH0,
  mac: MAC,
  usable: true,
  isNodeInterface: true,
  addresses: [
    { address: "10.9.0.1", prefixLength: 24 },
    { address: "fe80::a", prefixLength: 64 },
  ],
};
const eth1: NetworkInterface = { name: "eth1", index: ETH1, mac: SECOND_MAC, usable: true };

let monitor: ConnectivityMonitor;
beforeEach(() => {
  monitor = new ConnectivityMonitor();
  monitor.setInterfaces([eth0, eth1]);
});

/** The gateway's ARP reply, from this MAC address. */
function answer(mac: MacAddress): Uint8Array {
  return encodeArpPacket({
    ethernetDestination: MAC,
    ethernetSource: mac,
    operation: ArpOperation.reply,
    senderHardwareAddress: mac,
    senderProtocolAddress: parseIpAddress(GATEWAY),
    targetHardwareAddress: MAC,
    targetProtocolAddress: parseIpAddress("10.9.0.1"),
  });
}

/** Probes the gateway, and describes the interface and the addresses of each ARP request. */
function probed(now: number): string[] {
  return monitor.probeGateway(now).map(({ interfaceIndex, bytes }) => {
    const { ethernetDestination, senderProtocolAddress, targetProtocolAddress } =
      decodeArpPacket(bytes);
    const sender = formatIpAddress(senderProtocolAddress);
    const target = formatIpAddress(targetProtocolAddress);
    return `${interfaceIndex} ${sender} probes ${ethernetDestination} for ${target}`;
  });
}

describe("the gateway", () => {
  beforeEach(() => monitor.setGateway({ interfaceIndex: ETH0, address: GATEWAY }));

  test("is probed by broadcast, then by unicast, and by broadcast when it's silent", () => {
    const toAll = `2 10.9.0.1 probes ${BROADCAST_MAC} for ${GATEWAY}`;
    expect(probed(0)).toEqual([toAll]);
    monitor.frame(ETH0, answer(GATEWAY_MAC), 1);
    for (let count = 1; count <= BROADCAST_AFTER; count++) {
      expect(probed(1000 * count)).toEqual([`2 10.9.0.1 probes ${GATEWAY_MAC} for ${GATEWAY}`]);
    }
    expect(probed(50_000)).toEqual([toAll]);
  });

  test("is probed rarely while it answers, and earlier if needed, but never too often", () => {
    expect(monitor.nextTimeout()).toBe(-Infinity);
    expect(probed(0)).toHaveLength(1);
    expect(monitor.nextTimeout()).toBe(GATEWAY_INTERVAL_MS.unanswered);
    monitor.frame(ETH0, answer(GATEWAY_MAC), 1);
    expect(monitor.nextTimeout()).toBe(GATEWAY_INTERVAL_MS.answered);
    expect(probed(MIN_GATEWAY_INTERVAL_MS - 1)).toEqual([]);
    expect(probed(MIN_GATEWAY_INTERVAL_MS)).toHaveLength(1);
  });

  test("is the only host that counts once it has answered, except in a storm", () => {
    const other = encodeArpPacket({
      ...decodeArpPacket(answer(parseMacAddress("02:00:00:00:00:99"))),
      senderProtocolAddress: parseIpAddress("10.9.0.99"),
    });
    probed(0);
    expect(monitor.frame(ETH0, other, 0)).toBe(true);
    expect(monitor.frame(ETH0, answer(GATEWAY_MAC), 100)).toBe(true);
    // The route disappears and returns, as when the link flaps.
    monitor.setGateway(undefined);
    monitor.setGateway({ interfaceIndex: ETH0, address: GATEWAY });
    expect(monitor.frame(ETH0, other, 200)).toBe(false);
    expect(monitor.frame(ETH0, other, 300, true)).toBe(true);
  });

  test("is no longer probed when it's gone", () => {
    monitor.setGateway(undefined);
    expect([probed(0), monitor.nextTimeout()]).toEqual([[], undefined]);
  });

  test("is probed by neighbor discovery if it has an IPv6 address", () => {
    monitor.setGateway({ interfaceIndex: ETH0, address: "fe80::fe" });
    const destinations = (now: number): MacAddress[] =>
      monitor
        .probeGateway(now)
        .map(({ bytes }) => decodeNeighborMessage(bytes).ethernetDestination);
    expect(destinations(0)).toEqual(["33:33:ff:00:00:fe"]);
    const source = parseIpAddress("fe80::fe");
    const destination = parseIpAddress("fe80::a");
    monitor.frame(
      ETH0,
      encodeNeighborMessage({
        kind: "advertisement",
        ethernetDestination: MAC,
        ethernetSource: GATEWAY_MAC,
        source,
        destination,
        target: source,
        fromRouter: true,
        solicited: true,
        override: true,
        linkLayerAddress: GATEWAY_MAC,
      }),
      1,
    );
    expect(destinations(1000)).toEqual([GATEWAY_MAC]);
  });
});

describe("a frame of another host", () => {
  test("is reported, but not each one", () => {
    expect(
      [0, REPORT_INTERVAL_MS - 1, REPORT_INTERVAL_MS].map((now) =>
        monitor.frame(ETH0, answer(GATEWAY_MAC), now),
      ),
    ).toEqual([true, false, true]);
  });

  test("counts only on the interface with the node's address, while it has that address", () => {
    expect(monitor.frame(ETH1, answer(GATEWAY_MAC), 0)).toBe(false);
    monitor.setInterfaces([eth1]);
    expect([ETH0, ETH1].map((index) => monitor.frame(index, answer(GATEWAY_MAC), 0))).toEqual([
      false,
      false,
    ]);
  });

  test("counts on any interface if no usable one has ever had that address", () => {
    const other = new ConnectivityMonitor();
    other.setInterfaces([eth1]);
    expect(other.frame(ETH1, answer(GATEWAY_MAC), 0)).toBe(true);
  });

  test("isn't one that this host sent on any of its interfaces", () => {
    expect([MAC, SECOND_MAC].map((mac) => monitor.frame(ETH0, answer(mac), 0))).toEqual([
      false,
      false,
    ]);
  });

  test("can contain anything", () => {
    monitor.setGateway({ interfaceIndex: ETH0, address: GATEWAY });
    monitor.probeGateway(0);
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
        monitor.frame(ETH0, bytes, 0);
      }),
    );
  });
});

test("frames on the gateway's interface count, also if nodes have their own network", () => {
  const frame = encodeArpPacket({
    ethernetDestination: SECOND_MAC,
    ethernetSource: GATEWAY_MAC,
    operation: ArpOperation.reply,
    senderHardwareAddress: GATEWAY_MAC,
    senderProtocolAddress: parseIpAddress("192.0.2.254"),
    targetHardwareAddress: SECOND_MAC,
    targetProtocolAddress: parseIpAddress("192.0.2.1"),
  });
  expect(monitor.frame(ETH1, frame, 0)).toBe(false);
  monitor.setGateway({ interfaceIndex: ETH1, address: "192.0.2.254" });
  expect(monitor.frame(ETH1, frame, 100)).toBe(true);
});
