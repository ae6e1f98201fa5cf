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
/** The IP address of the host that asks, in all frames. Speakers ignore it in replies. */
const REQUESTER = { IPv4: parseIpAddress("10.0.0.0"), IPv6: parseIpAddress("fe80::1") } as const;

/** Decodes an ARP or NDP frame that a speaker has sent, as an input of the simulated network. */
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

/** Encodes the ARP request or neighbor solicitation with which a host asks for the address. */
export function requestOf(from: HostId, address: string): Uint8Array {
  const target = parseIpAddress(address);
  const subnets = [{ own: REQUESTER[target.family], mask: 0n }];
  const mac = parseMacAddress(macOf(from));
  return encodeNeighborRequest({ target, mac, subnets, to: undefined }) ?? new Uint8Array();
}

/** Encodes a frame of the simulated network as the bytes that a speaker's socket receives. */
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

/**
 * Decodes a frame with which a speaker checks whether a host is alive at an address. For an echo
 * request, the result includes the reply that a live host would send. The check also sends a TCP
 * SYN, which isn't simulated, and gives undefined.
 */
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
