/**
 * Tells the failure detector whether this node still receives traffic. Reports frames from other
 * hosts, and probes the default gateway with ARP (RFC 826) or NDP (RFC 4861), because a quiet
 * network may have no other frames.
 */

import { formatIpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import { type Instant, isWithin, LONG_AGO } from "../state-machine/machine.ts";
import { type MacAddress, macAddressFromBytes, parseMacAddress } from "../wire/mac-address.ts";
import { decodeNeighborReply, encodeNeighborRequest, subnetsOf } from "./neighbor-frames.ts";
import type { NetworkInterface } from "./network-interface.ts";

/** The next hop of the default route, as canonical text, and the interface that leads to it. */
export interface Gateway {
  readonly interfaceIndex: number;
  readonly address: string;
}

/** An Ethernet frame, and the interface on which to send it. */
export interface OutgoingFrame {
  readonly interfaceIndex: number;
  readonly bytes: Uint8Array;
}

/**
 * The shortest time between two reports of a received frame. The failure detector only needs to
 * know that frames still arrive, so it isn't told about each one.
 */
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
/**
 * The number of unanswered probes after which the gateway is probed by broadcast. Until then,
 * probes go to its last known MAC address, because some switches answer broadcasts from their
 * cache.
 */
export const BROADCAST_AFTER = 5;

/** Position of the sender's MAC in an Ethernet frame. */
const SOURCE = { start: 6, end: 12 } as const;

/**
 * Watches received frames and probes the default gateway, to find out whether this node is
 * isolated.
 */
export class ConnectivityMonitor {
  #interfaces: readonly NetworkInterface[] = [];
  /** The index of the interface that has the node's address, or had it last. */
  #nodeInterface: number | undefined;
  #hasNodeAddress = true;
  #ownMacs: ReadonlySet<MacAddress> = new Set();
  #reportedAt: Instant = LONG_AGO;
  #gateway: Gateway | undefined;
  #gatewayMac: MacAddress | undefined;
  /** The address of the gateway that has answered last. The loss of a link doesn't reset it. */
  #provenGateway: string | undefined;
  /** The number of probes since the gateway's last answer. */
  #unanswered = 0;
  #probedAt: Instant = LONG_AGO;

  /** The MAC address of the default gateway. Undefined until the gateway has answered a probe. */
  get gatewayMac(): MacAddress | undefined {
    return this.#gatewayMac;
  }

  /** Sets the usable interfaces of this node. */
  setInterfaces(interfaces: readonly NetworkInterface[]): void {
    this.#interfaces = interfaces;
    const own = interfaces.find(({ isNodeInterface }) => isNodeInterface === true);
    this.#nodeInterface = own?.index ?? this.#nodeInterface;
    this.#hasNodeAddress = own !== undefined;
    this.#ownMacs = new Set(interfaces.map(({ mac }) => parseMacAddress(mac)));
  }

  /**
   * Sets the default gateway to probe, or undefined if there is none. A new gateway is probed at
   * once.
   */
  setGateway(gateway: Gateway | undefined): void {
    const isSameAddress = gateway?.address === this.#gateway?.address;
    const isSameInterface = gateway?.interfaceIndex === this.#gateway?.interfaceIndex;
    if (isSameAddress && isSameInterface) return;
    this.#gateway = gateway;
    this.#gatewayMac = undefined;
    this.#probedAt = LONG_AGO;
  }

  /**
   * Reads a received frame, which can be malformed. Returns true if the caller should report it to
   * the failure detector: the frame shows that the network works, and no frame was reported in the
   * last `REPORT_INTERVAL_MS`.
   *
   * @param isStorm frames arrive so fast that the gateway's answers may get lost
   */
  frame(interfaceIndex: number, bytes: Uint8Array, now: Instant, isStorm = false): boolean {
    const gateway = this.#gateway?.interfaceIndex === interfaceIndex ? this.#gateway : undefined;
    const isAnswer = gateway !== undefined && this.#readAnswer(gateway.address, bytes);
    if (now - this.#reportedAt < REPORT_INTERVAL_MS) return false;
    // A node hears the virtual machines beside it even while the switch is gone. So in the network
    // of a gateway that is known to answer, only its answers count.
    const needsAnswer = gateway !== undefined && gateway.address === this.#provenGateway;
    if (needsAnswer && !isAnswer && !(isStorm && this.#wasJustReceiving(now))) return false;
    // Only frames on the node's interface and on the gateway's interface count, because others may
    // lead only to this node's pods. The gateway's interface is included because the network
    // between the nodes can be a direct cable without other traffic.
    const leadsOutside = [this.#nodeInterface ?? interfaceIndex, this.#gateway?.interfaceIndex];
    if (!leadsOutside.includes(interfaceIndex)) return false;
    // Without its address, the node reaches no member, although ARP works.
    if (interfaceIndex === this.#nodeInterface && !this.#hasNodeAddress) return false;
    if (bytes.length < SOURCE.end) return false;
    const source = macAddressFromBytes(bytes.subarray(SOURCE.start, SOURCE.end));
    if (this.#ownMacs.has(source)) return false;
    this.#reportedAt = now;
    return true;
  }

  /**
   * Returns the ARP request or neighbor solicitation to send to the gateway now. The result is
   * empty if there is no gateway, or if it was just probed.
   */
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

  /** When the next periodic call of `probeGateway` is due. */
  nextTimeout(): Instant | undefined {
    if (this.#gateway === undefined) return undefined;
    return this.#probedAt + GATEWAY_INTERVAL_MS[this.#unanswered > 0 ? "unanswered" : "answered"];
  }

  /**
   * Whether the gateway has missed only a few probes, or a frame has counted since. A storm doesn't
   * explain a longer silence that came before it. If it ended that silence, the node would wait for
   * the others as after a reboot of the switch, so any host could delay a failover.
   */
  #wasJustReceiving(now: Instant): boolean {
    const recentMs = BROADCAST_AFTER * MIN_GATEWAY_INTERVAL_MS;
    return this.#unanswered < BROADCAST_AFTER || isWithin(recentMs, this.#reportedAt, now);
  }

  /** Returns true if the frame is the gateway's answer to an open probe. */
  #readAnswer(gateway: string, bytes: Uint8Array): boolean {
    if (this.#unanswered === 0) return false;
    const answer = decodeNeighborReply(bytes, parseIpAddress(gateway).family === "IPv6");
    if (answer === undefined || formatIpAddress(answer.target) !== gateway) return false;
    this.#gatewayMac = answer.mac;
    this.#provenGateway = gateway;
    this.#unanswered = 0;
    return true;
  }
}
