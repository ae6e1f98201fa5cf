/**
 * The ARP responder: answers requests for the VIPs that this node announces. RFC 826 "Packet
 * Reception", RFC 5227.
 *
 * The answer leaves through the same interface as the request, with that interface's MAC. The
 * address is never configured on an interface, so the kernel doesn't answer for it.
 *
 * Unlike in RFC 826, the responder doesn't store the sender's address, because the kernel has its
 * own table. It never answers by broadcast. An ARP probe (sender protocol address 0.0.0.0, RFC 5227
 * §2.1.1) is answered like any request, which shows the other host that the address is in use. A
 * request with the same sender and target address is gratuitous ARP (RFC 5227 §2.3), and gets no
 * answer.
 */

import { formatIpAddress } from "../../lib/net/ip-address.ts";
import { tryDecode } from "../wire/decode-error.ts";
import { BROADCAST_MAC, type MacAddress } from "../wire/mac-address.ts";
import { ArpOperation, decodeArpPacket, encodeArpPacket } from "./arp-packet.ts";

/** The interface that received a frame, and the VIPs for which this node answers there. */
export interface ReceivingInterface {
  readonly mac: MacAddress;
  /**
   * Returns the MAC address with which to answer a request for an IP address (canonical text):
   *
   * - The interface's MAC, if this node announces the VIP here.
   * - The leader's MAC, if this node is the proxy responder for a leader whose speaker is down.
   * - "elsewhere", if this node leads the VIP, but doesn't announce it here, or not yet.
   * - Undefined, if this node doesn't answer for the address.
   */
  readonly macFor: (address: string) => MacAddress | "elsewhere" | undefined;
  /**
   * Returns the token for the reply to another speaker's probe, which proves that a live speaker
   * answers (see `probe-token.ts`). Undefined unless this node is the leader or the proxy responder
   * on this interface. If there is a token, a leader replies even before it announces the address.
   */
  readonly tokenFor?: (address: string, probe: Uint8Array) => Uint8Array | undefined;
}

/** The reasons for not answering a frame. */
export type DropReason =
  /**
   * Not an ARP packet for IPv4 over Ethernet, or not a valid neighbor solicitation or advertisement
   * (RFC 4861).
   */
  | "malformed"
  | "notRequest"
  /**
   * The frame's Ethernet destination is neither broadcast (for NDP: an IPv6 multicast address) nor
   * this interface.
   */
  | "notForUs"
  /** The frame came from this interface's own MAC, because of a loop or an echo. */
  | "ownFrame"
  /** Sender and target are the same, so the frame announces an address and asks nothing. */
  | "announcement"
  /** The target is not announced by this node. */
  | "notOwner"
  /** This node leads the target, but doesn't announce it on this interface, or not yet. */
  | "notOnInterface";

/** The frame to send in reply to a request for the VIP `address`. */
interface Reply {
  readonly kind: "frame";
  readonly bytes: Uint8Array;
  readonly address: string;
}

interface Dropped {
  readonly kind: "dropped";
  readonly reason: DropReason;
  /**
   * The requested VIP, if this node answers for it. The request then counts as received in the
   * metrics.
   */
  readonly address?: string;
}

/** What to do with a received ARP or NDP frame: send a reply, or drop the frame for a reason. */
export type ResponderResult = Reply | Dropped;

/**
 * Returns the ARP reply that answers a received frame, or the reason why the frame gets none. A
 * malformed frame causes no exception.
 */
export function answerArp(
  bytes: Uint8Array,
  { mac, macFor, tokenFor }: ReceivingInterface,
): ResponderResult {
  const request = tryDecode(() => decodeArpPacket(bytes));
  if (request === undefined) return { kind: "dropped", reason: "malformed" };
  if (request.operation !== ArpOperation.request) return { kind: "dropped", reason: "notRequest" };
  if (request.ethernetDestination !== BROADCAST_MAC && request.ethernetDestination !== mac) {
    return { kind: "dropped", reason: "notForUs" };
  }
  if (request.ethernetSource === mac) return { kind: "dropped", reason: "ownFrame" };
  const address = formatIpAddress(request.targetProtocolAddress);
  const token = request.token === undefined ? undefined : tokenFor?.(address, request.token);
  const named = macFor(address);
  const answered = token !== undefined && named === "elsewhere" ? mac : named;
  if (answered === undefined) return { kind: "dropped", reason: "notOwner" };
  if (request.senderProtocolAddress.value === request.targetProtocolAddress.value) {
    return { kind: "dropped", reason: "announcement", address };
  }
  if (answered === "elsewhere") return { kind: "dropped", reason: "notOnInterface", address };
  const reply = encodeArpPacket({
    ethernetDestination: request.senderHardwareAddress,
    // Even a proxy responder sends from its own MAC, or switches would learn the leader's MAC on
    // this node's port.
    ethernetSource: mac,
    operation: ArpOperation.reply,
    senderHardwareAddress: answered,
    senderProtocolAddress: request.targetProtocolAddress,
    targetHardwareAddress: request.senderHardwareAddress,
    targetProtocolAddress: request.senderProtocolAddress,
    token,
  });
  return { kind: "frame", bytes: reply, address };
}
