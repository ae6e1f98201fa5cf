/**
 * Tells the failure detector whether this node still receives traffic. Reports frames from other
 * hosts, and probes the default gateway with ARP (RFC 826) or NDP (RFC 4861), because a quiet
 * network may have no other frames.
 */

import { formatIpAddress, type IpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import { type Instant, LONG_AGO } from "../state-machine/machine.ts";
import { type MacAddress, macAddressFromBytes, parseMacAddress } from "../wire/mac-address.ts";
import { decodeNeighborReply, encodeNeighborRequest, subnetsOf } from "./neighbor-frames.ts";
import type { NetworkInterface } from "./network-interface.ts";

/** The next hop of the default route. `address`: canonical text. */
export interface Gateway {
  readonly interfaceIndex: number;
  readonly address: string;
}

/** A frame to send. */
export interface OutgoingFrame {
  readonly interfaceIndex: number;
  readonly bytes: Uint8Array;
}

/** At most one received frame is reported in this time. */
export const REPORT_INTERVAL_MS = 20;
/**
 * Time between two probes of the gateway when no node is silent. These probes only keep the
 * gateway's MAC address current, so they are rare as long as the gateway answers.
 */
export const GATEWAY_INTERVAL_MS = { answered: 10_000, unanswered: 1_000 } as const;
/**
 * Minimum time between two probes. By default, switches with ARP inspection close a port that
 * sends more than 15 ARP frames per second.
 */
export const MIN_GATEWAY_INTERVAL_MS = 100;
/** Probes are unicast to the gateway's last known MAC. After this many failures, broadcast. */
export const BROADCAST_AFTER = 5;

/** Position of the sender's MAC in an Ethernet frame. */
const SOURCE = { start: 6, end: 12 } as const;

export class ConnectivityMonitor {
  #interfaces: readonly NetworkInterface[] = [];
  /** The interface with the node's own address. Others may lead only to pods of this node. */
  #nodeInterface: number | undefined;
  #ownMacs: ReadonlySet<MacAddress> = new Set();
  #reportedAt: Instant = LONG_AGO;
  #gateway: Gateway | undefined;
  #gatewayMac: MacAddress | undefined;
  /** Probes since the gateway's last answer. */
  #unanswered = 0;
  #probedAt: Instant = LONG_AGO;

  /** Undefined until the default gateway has answered. */
  get gatewayMac(): MacAddress | undefined {
    return this.#gatewayMac;
  }

  /** The usable interfaces of this node. */
  setInterfaces(interfaces: readonly NetworkInterface[]): void {
    this.#interfaces = interfaces;
    this.#nodeInterface = interfaces.find(({ isNodeInterface }) => isNodeInterface === true)?.index;
    this.#ownMacs = new Set(interfaces.map(({ mac }) => parseMacAddress(mac)));
  }

  /** The default gateway, undefined when there is none. */
  setGateway(gateway: Gateway | undefined): void {
    const isSameAddress = gateway?.address === this.#gateway?.address;
    const isSameInterface = gateway?.interfaceIndex === this.#gateway?.interfaceIndex;
    if (isSameAddress && isSameInterface) return;
    this.#gateway = gateway;
    this.#gatewayMac = undefined;
    this.#probedAt = LONG_AGO;
  }

  /**
   * Reads a received frame, which can contain anything. Returns true if the caller should report
   * it: the frame shows that the network works, and no frame was reported in `REPORT_INTERVAL_MS`.
   */
  frame(interfaceIndex: number, bytes: Uint8Array, now: Instant): boolean {
    if (this.#unanswered > 0 && interfaceIndex === this.#gateway?.interfaceIndex) {
      this.#readAnswer(parseIpAddress(this.#gateway.address), bytes);
    }
    if (now - this.#reportedAt < REPORT_INTERVAL_MS) return false;
    // Only the node's interface and the gateway's count, because others may lead only to this
    // node's pods. The gateway's counts because the network between the nodes can be a quiet direct
    // cable.
    const leadsOutside = [this.#nodeInterface ?? interfaceIndex, this.#gateway?.interfaceIndex];
    if (!leadsOutside.includes(interfaceIndex)) return false;
    if (bytes.length < SOURCE.end) return false;
    const source = macAddressFromBytes(bytes.subarray(SOURCE.start, SOURCE.end));
    if (this.#ownMacs.has(source)) return false;
    this.#reportedAt = now;
    return true;
  }

  /** A probe for the gateway. None if there is no gateway, or if it was just probed. */
  probeGateway(now: Instant): OutgoingFrame[] {
    if (this.#gateway === undefined || now - this.#probedAt < MIN_GATEWAY_INTERVAL_MS) return [];
    this.#probedAt = now;
    const from = this.#interfaces.find(({ index }) => index === this.#gateway?.interfaceIndex);
    if (from === undefined) return [];
    const bytes = encodeNeighborRequest({
      target: parseIpAddress(this.#gateway.address),
      mac: parseMacAddress(from.mac),
      subnets: subnetsOf(from.addresses ?? []),
      to: this.#unanswered < BROADCAST_AFTER ? this.#gatewayMac : undefined,
    });
    this.#unanswered += 1;
    return bytes === undefined ? [] : [{ interfaceIndex: from.index, bytes }];
  }

  nextTimeout(): Instant | undefined {
    if (this.#gateway === undefined) return undefined;
    return this.#probedAt + GATEWAY_INTERVAL_MS[this.#unanswered > 0 ? "unanswered" : "answered"];
  }

  #readAnswer(gateway: IpAddress, bytes: Uint8Array): void {
    const answer = decodeNeighborReply(bytes, gateway.family === "IPv6");
    if (answer === undefined || formatIpAddress(answer.target) !== this.#gateway?.address) return;
    this.#gatewayMac = answer.mac;
    this.#unanswered = 0;
  }
}
