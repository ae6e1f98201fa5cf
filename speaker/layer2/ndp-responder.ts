/**
 * The NDP responder: answers neighbor solicitations for the VIPs that this node announces. RFC 4861
 * §7.2.3 and §7.2.4; RFC 4862 §5.4 and RFC 7527 for duplicate address detection (DAD).
 *
 * The answer leaves through the interface that received the solicitation, with that interface's
 * MAC. The answer's source is the VIP itself, and its flags are S and O but not R, as if the kernel
 * had the VIP. The answer goes only to the sender. A DAD probe (source "::") has no sender, so its
 * answer goes to all nodes, without S, and shows the other host that the address is in use.
 *
 * A nonce in a DAD probe makes no difference, because this node sends no DAD probes, and recognizes
 * its own frames by the MAC. A solicitation with the same source and target is ignored. The answer
 * goes to the MAC in the solicitation if that is a unicast address. The MAC isn't stored.
 */

import { formatIpAddress } from "../../lib/net/ip-address.ts";
import { tryDecode } from "../wire/decode-error.ts";
import { ALL_NODES, multicastMac } from "../wire/ipv6-multicast.ts";
import { type MacAddress, macAddressToBytes, ZERO_MAC } from "../wire/mac-address.ts";
import {
  decodeNeighborMessage,
  encodeNeighborMessage,
  type NeighborSolicitation,
} from "./ndp-packet.ts";
import type { ResponderResult, ReceivingInterface } from "./responder.ts";

const MULTICAST_PREFIX = "33:33:";

/**
 * Returns the neighbor advertisement that answers a received frame, or the reason why the frame
 * gets none. A malformed frame causes no exception.
 */
export function answerSolicitation(
  bytes: Uint8Array,
  { mac, macFor, tokenFor }: ReceivingInterface,
): ResponderResult {
  const solicitation = tryDecode(() => decodeNeighborMessage(bytes));
  if (solicitation === undefined) return { kind: "dropped", reason: "malformed" };
  if (solicitation.kind !== "solicitation") return { kind: "dropped", reason: "notRequest" };
  const { ethernetDestination, ethernetSource, source, target, token: probe } = solicitation;
  if (ethernetDestination !== mac && !ethernetDestination.startsWith(MULTICAST_PREFIX)) {
    return { kind: "dropped", reason: "notForUs" };
  }
  if (ethernetSource === mac) return { kind: "dropped", reason: "ownFrame" };
  const address = formatIpAddress(target);
  const token = probe === undefined ? undefined : tokenFor?.(address, probe);
  const named = macFor(address);
  const answered = token !== undefined && named === "elsewhere" ? mac : named;
  if (answered === undefined) return { kind: "dropped", reason: "notOwner" };
  if (source.value === target.value) return { kind: "dropped", reason: "announcement", address };
  if (answered === "elsewhere") return { kind: "dropped", reason: "notOnInterface", address };
  const requester = macOfRequester(solicitation);
  if (requester === undefined) return { kind: "dropped", reason: "malformed", address };
  const isProbe = source.value === 0n;
  const advertisement = encodeNeighborMessage({
    kind: "advertisement",
    ethernetDestination: isProbe ? multicastMac(ALL_NODES) : requester,
    ethernetSource: mac,
    source: target,
    destination: isProbe ? ALL_NODES : source,
    target,
    fromRouter: false,
    solicited: !isProbe,
    // An answer on behalf of the leader must not override the leader's own (RFC 4861 §7.2.8).
    override: answered === mac,
    linkLayerAddress: answered,
    token,
  });
  return { kind: "frame", bytes: advertisement, address };
}

/** The sender's MAC from the message, or else from the frame. Undefined if neither is unicast. */
function macOfRequester({
  linkLayerAddress,
  ethernetSource,
}: NeighborSolicitation): MacAddress | undefined {
  return [linkLayerAddress, ethernetSource].find((mac) => mac !== undefined && isUnicastMac(mac));
}

/** Whether the MAC address belongs to one host: it isn't multicast, broadcast, or zero. */
export function isUnicastMac(mac: MacAddress): boolean {
  return mac !== ZERO_MAC && ((macAddressToBytes(mac)[0] ?? 1) & 1) === 0;
}
