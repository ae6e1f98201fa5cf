/**
 * Runs ARP and NDP for the VIPs that this node leads: the responders, gratuitous ARP, unsolicited
 * neighbor advertisements, and their counters. For conflict detection, it also reports what other
 * hosts send about these VIPs, and about addresses that this node has probed.
 */

import type { IpFamily } from "../../../lib/net/ip-address.ts";
import type { AddressRow } from "../../../lib/placement/address-table.ts";
import type { AddressReply, ElectionInput } from "../../election/election-protocol.ts";
import { decodeAddressClaim } from "../../layer2/address-claim.ts";
import {
  Announcer,
  type AnnouncerInput,
  gratuitousArp,
  unsolicitedAdvertisement,
} from "../../layer2/announcer.ts";
import { ETHER_TYPE_IPV6 } from "../../layer2/ndp-packet.ts";
import { answerNeighbor } from "../../layer2/ndp-responder.ts";
import {
  decodeLeaderToken,
  encodeLeaderToken,
  haveSameNonce,
  type LeaderIdentity,
} from "../../layer2/probe-token.ts";
import { answerArp, type Receiver } from "../../layer2/responder.ts";
import type { Instant } from "../../machine.ts";
import type { ForwardingWait } from "../../probes/forwarding-wait.ts";
import { type MacAddress, parseMacAddress } from "../../wire/mac-address.ts";
import type { PacketCounters } from "./packet-counters.ts";

/** How long replies count after a probe. Longer than the time between two probes. */
export const WATCH_AFTER_PROBE_MS = 10_000;

/** What a frame says about an address that this node leads or has probed. */
type ConflictInput = Extract<ElectionInput, { kind: "reply" | "announcement" }>;
type ForwardingInput = Extract<ElectionInput, { kind: "forwarding" }>;

export interface Layer2DriverSystem {
  readonly counters: PacketCounters;
  /** If undefined, new addresses are announced at once. */
  readonly forwarding?: ForwardingWait | undefined;
  /** The token in this speaker's probes. */
  readonly probeToken: Uint8Array;
  now(): Instant;
  /** What this node's replies to probes say about it. */
  identity(): LeaderIdentity;
  /** See `Elector`. */
  isCutOff(): boolean;
  /** Whether any interface of this node has the MAC address. */
  isOwnMac(mac: string): boolean;
  /** What a default gateway has to do with a reply. */
  gatewayRole(address: string, mac: string): AddressReply["gateway"];
  /** Whether this node's kernel has the address, and answers ARP for it. */
  kernelAnswers(address: string): boolean;
  /** Sends a frame. False if it wasn't sent. */
  send(interfaceIndex: number, bytes: Uint8Array): boolean;
  /**
   * As a proxy responder: the MAC address of the leader, whose speaker is down. Undefined if this
   * node doesn't answer for the address.
   */
  proxyMac(address: string, interfaceIndex: number): string | undefined;
  warn(event: string, fields: Readonly<Record<string, string | number>>): void;
}

export class Layer2Driver {
  readonly #system: Layer2DriverSystem;
  readonly #announcers: Readonly<Record<IpFamily, Announcer>> = {
    IPv4: new Announcer(gratuitousArp),
    IPv6: new Announcer(unsolicitedAdvertisement),
  };
  /** Interfaces of the announced addresses, by address. */
  readonly #announcedOn = new Map<string, readonly number[]>();
  /** Led addresses that are being handed over: answered, but no longer announced. */
  readonly #leaving = new Set<string>();
  /** How to find out whether this node forwards the traffic to an address. */
  readonly #samples = new Map<string, AddressRow["sample"]>();
  /** When this node last probed each address, oldest first. */
  readonly #probedAt = new Map<string, Instant>();
  /** The MAC address of each interface that carries the family. */
  readonly #carrying: Readonly<Record<IpFamily, Map<number, MacAddress>>> = {
    IPv4: new Map(),
    IPv6: new Map(),
  };
  #warnedOfNoIpv6 = false;

  constructor(system: Layer2DriverSystem) {
    this.#system = system;
  }

  /**
   * An interface now carries the family's frames, or has another MAC address. Announces its
   * addresses again.
   */
  up({ family, interfaceIndex }: FamilyInterface, mac: MacAddress): void {
    this.#carrying[family].set(interfaceIndex, mac);
    this.#announce(family, { kind: "interfaceUp", interfaceIndex, mac });
    for (const [address, interfaceIndexes] of this.#announcedOn) {
      if (familyOf(address) === family && interfaceIndexes.includes(interfaceIndex)) {
        this.#gain(address);
      }
    }
  }

  down({ family, interfaceIndex }: FamilyInterface): void {
    this.#carrying[family].delete(interfaceIndex);
    this.#announce(family, { kind: "interfaceDown", interfaceIndex });
  }

  /** The table has this row now. */
  setRow({ address, sample }: AddressRow): void {
    this.#samples.set(address, sample);
  }

  /** The address has left the table. */
  forget(address: string): void {
    this.#samples.delete(address);
    this.#system.counters.forget(address);
  }

  /**
   * This node leads the address on exactly these interfaces. Warns once about an address that none
   * of them can carry.
   *
   * With `waitsForDataPlane`, either this call or a later one returns `forwarding`, unless the
   * address is lost first. Without it, a wait that is under way ends.
   */
  own(
    address: string,
    interfaceIndexes: readonly number[],
    waitsForDataPlane: boolean,
  ): ForwardingInput[] {
    const family = familyOf(address);
    if (family === "IPv6" && !interfaceIndexes.some((index) => this.#carrying.IPv6.has(index))) {
      this.#warnNoIpv6(address);
    }
    this.#system.counters.watch(address);
    const sample = this.#samples.get(address);
    const owesForwarding = waitsForDataPlane || this.#isWaiting(address);
    if (!waitsForDataPlane) {
      this.#system.forwarding?.end(address);
    } else if (!this.#announcedOn.has(address) && sample !== undefined) {
      this.#system.forwarding?.begin(address, sample, this.#system.now());
    }
    this.#announcedOn.set(address, interfaceIndexes);
    this.#leaving.delete(address);
    this.#gain(address);
    return owesForwarding && !this.#isWaiting(address) ? [{ kind: "forwarding", address }] : [];
  }

  disown(address: string): void {
    this.#announcedOn.delete(address);
    this.#leaving.delete(address);
    this.#system.forwarding?.end(address);
    this.#announce(familyOf(address), { kind: "lost", address });
  }

  /** The address is being handed over: still answered, but no longer announced. */
  handOver(address: string): void {
    this.#leaving.add(address);
    this.#announce(familyOf(address), { kind: "lost", address });
  }

  /** Announces an address again, from the start of its schedule. */
  reannounce(address: string): void {
    if (!this.#announcedOn.has(address)) return;
    this.#leaving.delete(address);
    this.#announce(familyOf(address), { kind: "lost", address });
    this.#gain(address);
  }

  /** Announces an address once, unless it must wait or is being handed over. */
  refresh(address: string): void {
    this.#announce(familyOf(address), { kind: "refresh", address });
  }

  /**
   * Reads a frame that an interface received, and answers at once. Returns what the frame says
   * about addresses of interest.
   */
  frame(interfaceIndex: number, bytes: Uint8Array): ConflictInput[] {
    const { counters } = this.#system;
    const family = isIpv6Frame(bytes) ? "IPv6" : "IPv4";
    const mac = this.#carrying[family].get(interfaceIndex);
    if (mac === undefined) return [];
    const receiver: Receiver = {
      mac,
      macFor: (address) => this.#macFor(address, interfaceIndex, mac),
      tokenFor: (address, probe) => this.#tokenFor(address, interfaceIndex, probe),
    };
    const answer = family === "IPv6" ? answerNeighbor(bytes, receiver) : answerArp(bytes, receiver);
    if (answer.address !== undefined) counters.count(answer.address, "requestsReceived");
    if (answer.kind === "dropped") {
      counters.dropped(answer.reason);
    } else if (this.#system.send(interfaceIndex, answer.bytes)) {
      counters.count(answer.address, "responsesSent");
    }
    return this.#conflictsIn(bytes, { family, interfaceIndex });
  }

  /** Records that this node has sent a probe for the address. */
  probed(address: string): void {
    const now = this.#system.now();
    this.#probedAt.delete(address);
    this.#probedAt.set(address, now);
    for (const [old, probedAt] of this.#probedAt) {
      if (probedAt > now - WATCH_AFTER_PROBE_MS) break;
      this.#probedAt.delete(old);
    }
  }

  #conflictsIn(bytes: Uint8Array, { family, interfaceIndex }: FamilyInterface): ConflictInput[] {
    const claim = decodeAddressClaim(bytes, family);
    if (claim === undefined) return [];
    const { address, mac } = claim;
    if (claim.isReply && this.#wasProbed(address)) {
      const leader = decodeLeaderToken(claim.token, this.#system.probeToken);
      const gateway = this.#system.gatewayRole(address, mac);
      const kernelsAnswer = family === "IPv4" && this.#system.kernelAnswers(address);
      return [{ kind: "reply", address, mac, interfaceIndex, leader, gateway, kernelsAnswer }];
    }
    if (!claim.isAnnouncement || !this.#announcedOn.has(address)) return [];
    // A second interface in the same network receives this node's own announcements.
    return this.#system.isOwnMac(mac) ? [] : [{ kind: "announcement", address, mac }];
  }

  #wasProbed(address: string): boolean {
    const probedAt = this.#probedAt.get(address) ?? -Infinity;
    return probedAt > this.#system.now() - WATCH_AFTER_PROBE_MS;
  }

  #tokenFor(address: string, interfaceIndex: number, probe: Uint8Array): Uint8Array | undefined {
    const isLeader = this.#announcedOn.get(address)?.includes(interfaceIndex) === true;
    if (!isLeader && this.#system.proxyMac(address, interfaceIndex) === undefined) return undefined;
    // This node's own probe can arrive on another interface. It must not find a rival there.
    if (haveSameNonce(probe, this.#system.probeToken)) return undefined;
    return encodeLeaderToken(probe, this.#system.identity());
  }

  #macFor(
    address: string,
    interfaceIndex: number,
    mac: MacAddress,
  ): MacAddress | "elsewhere" | undefined {
    const announcedOn = this.#announcedOn.get(address);
    if (announcedOn !== undefined) {
      return announcedOn.includes(interfaceIndex) && !this.#isWaiting(address) ? mac : "elsewhere";
    }
    const leader = this.#system.proxyMac(address, interfaceIndex);
    return leader === undefined ? undefined : parseMacAddress(leader);
  }

  /** Sends the announcements that are due. Returns the addresses whose wait is over. */
  timeout(): ForwardingInput[] {
    const released = this.#system.forwarding?.timeout(this.#system.now()) ?? [];
    for (const { address, warning } of released) {
      if (warning !== undefined) {
        this.#system.counters.dropped("notForwarded");
        this.#system.warn("notForwarded", { msg: warning, address });
      }
      this.#gain(address);
    }
    this.#announce("IPv4", { kind: "timeout" });
    this.#announce("IPv6", { kind: "timeout" });
    return released.map(({ address }) => ({ kind: "forwarding", address }));
  }

  nextTimeout(): Instant | undefined {
    const all = [this.#announcers.IPv4, this.#announcers.IPv6, this.#system.forwarding].flatMap(
      (part) => part?.nextTimeout() ?? [],
    );
    return all.length === 0 ? undefined : Math.min(...all);
  }

  /** Nothing can be sent for the address until one of the interfaces has an IPv6 address. */
  #warnNoIpv6(address: string): void {
    this.#system.counters.dropped("ipv6NotAnnounced");
    if (this.#warnedOfNoIpv6) return;
    this.#warnedOfNoIpv6 = true;
    this.#system.warn("ipv6NotAnnounced", {
      msg: `${address} isn't reachable, because no interface has an IPv6 address`,
      address,
    });
  }

  /** The address must not be used yet, because this node doesn't forward its traffic. */
  #isWaiting(address: string): boolean {
    return this.#system.forwarding?.isWaiting(address) === true;
  }

  /**
   * Starts to announce an address that this node leads, unless it must wait or is being handed
   * over.
   */
  #gain(address: string): void {
    const interfaceIndexes = this.#announcedOn.get(address);
    if (interfaceIndexes === undefined || this.#leaving.has(address) || this.#isWaiting(address)) {
      return;
    }
    this.#announce(familyOf(address), { kind: "gained", address, interfaceIndexes });
  }

  #announce(family: IpFamily, input: AnnouncerInput): void {
    const { counters } = this.#system;
    for (const output of this.#announcers[family].handle(input, this.#system.now())) {
      if (!this.#system.isCutOff() && this.#system.send(output.interfaceIndex, output.bytes)) {
        counters.count(output.address, "gratuitousSent");
      }
    }
  }
}

function familyOf(address: string): IpFamily {
  return address.includes(":") ? "IPv6" : "IPv4";
}

/** One interface for one family. */
export interface FamilyInterface {
  readonly family: IpFamily;
  readonly interfaceIndex: number;
}

const ETHER_TYPE_OFFSET = 12;

/** Whether a frame carries IPv6, according to its EtherType. */
export function isIpv6Frame(frame: Uint8Array): boolean {
  const high = frame[ETHER_TYPE_OFFSET] ?? 0;
  const low = frame[ETHER_TYPE_OFFSET + 1] ?? 0;
  return high * 256 + low === ETHER_TYPE_IPV6;
}
