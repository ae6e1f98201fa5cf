/** Converts between the frames of a speaker's sockets and the packets of the simulated network. */

import { formatIpAddress, type IpFamily, parseIpAddress } from "../../lib/net/ip-address.ts";
import { decodeAddressBinding } from "../../speaker/layer2/address-binding.ts";
import { gratuitousArp, unsolicitedAdvertisement } from "../../speaker/layer2/announcer.ts";
import { ArpOperation, decodeArpPacket, encodeArpPacket } from "../../speaker/layer2/arp-packet.ts";
import { decodeNeighborMessage, encodeNeighborMessage } from "../../speaker/layer2/ndp-packet.ts";
import { isUnicastMac } from "../../speaker/layer2/ndp-responder.ts";
import { encodeNeighborRequest } from "../../speaker/layer2/neighbor-frames.ts";
import {
  type MacAddress,
  macAddressFromBytes,
  parseMacAddress,
} from "../../speaker/wire/mac-address.ts";
import { decodeIpFrame, encodeIpFrame } from "../../speaker/wire/tcp-frame.ts";
import { hostOfMac, macOf } from "./events.ts";
import type { HostId } from "./links.ts";
import type { Frame, NetworkInput } from "./network.ts";

const TCP = 6;
const ECHO_REPLY = { IPv4: 0, IPv6: 129 } as const;
/** The destination of replies. A speaker doesn't read it. */
const REQUESTER = { IPv4: parseIpAddress("10.0.0.0"), IPv6: parseIpAddress("fe80::1") } as const;

/** What an ARP or NDP frame of this host asks or says. */
export function readFrame(
  from: HostId,
  bytes: Uint8Array,
  family: IpFamily,
): Extract<NetworkInput, { kind: "announce" | "reply" | "probe" }> {
  const destination = destinationOf(bytes);
  const claim = decodeAddressBinding(bytes, family);
  if (claim?.isReply === true) {
    const { address, mac, token } = claim;
    return { kind: "reply", from, to: hostOfMac(destination), address, mac, token };
  }
  const address = formatIpAddress(
    family === "IPv4"
      ? decodeArpPacket(bytes).targetProtocolAddress
      : decodeNeighborMessage(bytes).target,
  );
  if (address === claim?.address) return { kind: "announce", from, address };
  const mac = isUnicastMac(destination) ? destination : undefined;
  return { kind: "probe", from, address, mac, bytes };
}

/** A client's request for the address. */
export function requestOf(from: HostId, address: string): Uint8Array {
  const target = parseIpAddress(address);
  const subnets = [{ own: REQUESTER[target.family], mask: 0n }];
  const mac = parseMacAddress(macOf(from));
  return encodeNeighborRequest({ target, mac, subnets, to: undefined }) ?? new Uint8Array();
}

/** The bytes that a socket receives. */
export function bytesOf(frame: Frame): Uint8Array {
  if ("bytes" in frame) return frame.bytes;
  const mac = parseMacAddress(frame.mac);
  const target = parseIpAddress(frame.address);
  if (frame.kind === "announcement") {
    const encode = target.family === "IPv4" ? gratuitousArp : unsolicitedAdvertisement;
    return encode(frame.address, mac, 0);
  }
  const ethernetDestination = parseMacAddress(macOf(frame.to));
  const common = { ethernetDestination, ethernetSource: mac, token: frame.token };
  if (target.family === "IPv4") {
    return encodeArpPacket({
      ...common,
      operation: ArpOperation.reply,
      senderHardwareAddress: mac,
      senderProtocolAddress: target,
      targetHardwareAddress: ethernetDestination,
      targetProtocolAddress: REQUESTER.IPv4,
    });
  }
  return encodeNeighborMessage({
    ...common,
    kind: "advertisement",
    source: target,
    destination: REQUESTER.IPv6,
    target,
    fromRouter: false,
    solicited: true,
    override: true,
    linkLayerAddress: mac,
  });
}

/** The echo request of a host check, with a live host's reply. Undefined for its TCP SYN. */
export function readHostCheck(from: HostId, bytes: Uint8Array): NetworkInput | undefined {
  const { target: address, protocol, rest } = decodeIpFrame(bytes);
  if (protocol === TCP) return undefined;
  const source = parseIpAddress(address);
  const payload = Uint8Array.from(rest.bytes(rest.remaining));
  payload[0] = ECHO_REPLY[source.family];
  const mac = destinationOf(bytes);
  const packet = { source, target: REQUESTER[source.family], protocol, payload };
  const reply = encodeIpFrame(packet, { from: mac, to: parseMacAddress(macOf(from)) });
  return { kind: "checkHost", from, address, mac, reply };
}

function destinationOf(frame: Uint8Array): MacAddress {
  return macAddressFromBytes(frame.subarray(0, 6));
}
