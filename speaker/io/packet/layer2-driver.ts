/**
 * Runs ARP and NDP for the VIPs that this node leads: the responders, gratuitous ARP, unsolicited
 * neighbor advertisements, and their counters. For conflict detection, it also reports what other
 * hosts send about these VIPs, and about addresses that this node has probed.
 */

import { formatIpAddress, type IpFamily } from "../../../lib/net/ip-address.ts";
import type { AddressRow } from "../../election/claims/claims-protocol.ts";
import type { ElectionInput } from "../../election/election-protocol.ts";
import {
  Announcer,
  type AnnouncerInput,
  gratuitousArp,
  unsolicitedAdvertisement,
} from "../../layer2/announcer.ts";
import { ETHER_TYPE_IPV6 } from "../../layer2/ndp-packet.ts";
import { answerNeighbor } from "../../layer2/ndp-responder.ts";
import { decodeNeighborReply } from "../../layer2/neighbor-frames.ts";
import { type Answer, answerArp, type Receiver } from "../../layer2/responder.ts";
import type { Instant } from "../../machine.ts";
import type { ForwardingWait } from "../../probes/forwarding-wait.ts";
import { type MacAddress, parseMacAddress } from "../../wire/mac-address.ts";
import type { PacketCounters } from "./packet-counters.ts";

/** How long to watch an address after a probe. Longer than the time between two probes. */
const WATCH_AFTER_PROBE_MS = 10_000;

/** What a frame says about an address that this node leads or has probed. */
type Hint = Extract<ElectionInput, { kind: "holder" | "wanted" }>;

export interface Layer2DriverSystem {
  readonly counters: PacketCounters;
  /** If undefined, new addresses are announced at once. */
  readonly forwarding?: ForwardingWait | undefined;
  now(): Instant;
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
   */
  own(address: string, interfaceIndexes: readonly number[]): void {
    const family = familyOf(address);
    if (family === "IPv6" && !interfaceIndexes.some((index) => this.#carrying.IPv6.has(index))) {
      this.#warnNoIpv6(address);
    }
    this.#system.counters.watch(address);
    const sample = this.#samples.get(address);
    if (!this.#announcedOn.has(address) && sample !== undefined) {
      this.#system.forwarding?.begin(address, sample, this.#system.now());
    }
    this.#announcedOn.set(address, interfaceIndexes);
    this.#leaving.delete(address);
    this.#gain(address);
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

  /**
   * Reads a frame that an interface received, and answers at once. Returns what the frame says
   * about addresses of interest.
   */
  frame(interfaceIndex: number, bytes: Uint8Array): Hint[] {
    const { counters } = this.#system;
    const family = isIpv6Frame(bytes) ? "IPv6" : "IPv4";
    const mac = this.#carrying[family].get(interfaceIndex);
    if (mac === undefined) return [];
    const receiver: Receiver = {
      mac,
      macFor: (address) => this.#macFor(address, interfaceIndex, mac),
    };
    const answer = family === "IPv6" ? answerNeighbor(bytes, receiver) : answerArp(bytes, receiver);
    if (answer.address !== undefined) counters.count(answer.address, "requestsReceived");
    if (answer.kind === "dropped") {
      counters.dropped(answer.reason);
    } else if (this.#system.send(interfaceIndex, answer.bytes)) {
      counters.count(answer.address, "responsesSent");
    }
    return this.#hintsIn(answer, family, bytes);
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

  #hintsIn(answer: Answer, family: IpFamily, bytes: Uint8Array): Hint[] {
    const target = answer.kind === "dropped" ? answer.target : undefined;
    const isProbedTarget = target !== undefined && this.#probedAt.has(target);
    if (isProbedTarget && answer.sender !== undefined) {
      return [{ kind: "wanted", address: target, mac: answer.sender.mac }];
    }
    const advertised = family === "IPv6" ? decodeNeighborReply(bytes, true) : undefined;
    const holder =
      advertised === undefined
        ? answer.sender
        : { address: formatIpAddress(advertised.target), mac: advertised.mac };
    if (holder === undefined) return [];
    const isWatched = this.#announcedOn.has(holder.address) || this.#probedAt.has(holder.address);
    return isWatched ? [{ kind: "holder", ...holder }] : [];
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

  /** Sends the announcements that are due. */
  timeout(): void {
    const released = this.#system.forwarding?.timeout(this.#system.now()) ?? [];
    for (const { address, isForwarded } of released) {
      if (!isForwarded) {
        this.#system.counters.dropped("notForwarded");
        this.#system.warn("notForwarded", {
          msg:
            `This node doesn't forward the traffic to ${address} yet, and announces it anyway. ` +
            "Check kube-proxy on this node",
          address,
        });
      }
      this.#gain(address);
    }
    this.#announce("IPv4", { kind: "timeout" });
    this.#announce("IPv6", { kind: "timeout" });
  }

  nextTimeout(): Instant | undefined {
    const all = [this.#announcers.IPv4, this.#announcers.IPv6, this.#system.forwarding].flatMap(
      (part) => part?.nextTimeout() ?? [],
    );
    return all.length === 0 ? undefined : Math.min(...all);
  }

  /** Nothing can be sent for the address until one of the interfaces has a link-local address. */
  #warnNoIpv6(address: string): void {
    this.#system.counters.dropped("ipv6NotAnnounced");
    if (this.#warnedOfNoIpv6) return;
    this.#warnedOfNoIpv6 = true;
    this.#system.warn("ipv6NotAnnounced", {
      msg: `${address} isn't reachable, because no interface has an IPv6 link-local address`,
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
      if (this.#system.send(output.interfaceIndex, output.bytes)) {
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
