/**
 * The schedule of gratuitous ARP and unsolicited neighbor advertisements, which update the caches
 * of clients when a VIP moves. There is one state machine per IP family, and only the frames
 * differ:
 *
 * - IPv4: gratuitous ARP (RFC 5227 §3, "ARP announcement"), with the VIP as both sender and target.
 *   Requests and replies alternate, because some devices accept only one of them.
 * - IPv6: unsolicited neighbor advertisements with Override (RFC 4861 §7.2.6) to all nodes.
 *
 * Each interface has a schedule for each of its addresses, which ends after 30 s. If a switch
 * wasn't ready when the address moved, it receives one of the later announcements. Each interface
 * has a limit of frames per second, because switches with storm control drop frames that come too
 * fast. Announcements above the limit wait.
 */

import { parseIpAddress } from "../../lib/net/ip-address.ts";
import { Deadlines } from "../state-machine/deadlines.ts";
import { earliest, type Instant, isDue, type Machine } from "../state-machine/machine.ts";
import { ALL_NODES, multicastMac } from "../wire/ipv6-multicast.ts";
import { BROADCAST_MAC, type MacAddress, ZERO_MAC } from "../wire/mac-address.ts";
import { ArpOperation, encodeArpPacket } from "./arp-packet.ts";
import { encodeNeighborMessage } from "./ndp-packet.ts";
import { TokenBucket, type RateLimit } from "./token-bucket.ts";

/**
 * When an address is announced, in milliseconds after its schedule began. The early repetitions
 * make up for lost frames. The late ones are for switches that are still finding their paths.
 */
export const ANNOUNCE_SCHEDULE_MS: readonly number[] = [
  0, 50, 500, 1500, 3000, 6000, 12_000, 30_000,
];
/**
 * The rate limit for announcements, per interface and IP family. With a higher one, switches with
 * storm control drop frames. With a lower one, a failover of many VIPs takes longer: 1,000 VIPs
 * need at least 2 s.
 */
export const ANNOUNCEMENT_LIMIT: RateLimit = { perSecond: 500, burst: 10 };

/** What an `Announcer` reacts to: VIPs to announce, changes of interfaces, and its timer. */
export type AnnouncerInput =
  /**
   * `announce` starts the address's schedule on the listed interfaces that are up, and ends it on
   * all others. `refresh` sends one announcement on the listed interfaces, and a running schedule
   * continues. `address` is canonical text, of the announcer's IP family.
   */
  | {
      readonly kind: "announce" | "refresh";
      readonly address: string;
      readonly interfaceIndexes: readonly number[];
      /** The listed interfaces on which no new schedule starts. */
      readonly except?: readonly number[] | undefined;
    }
  | { readonly kind: "cancel"; readonly address: string }
  /** The interface can send. If its MAC address is unchanged, its schedules continue. */
  | { readonly kind: "interfaceUp"; readonly interfaceIndex: number; readonly mac: MacAddress }
  | { readonly kind: "interfaceDown"; readonly interfaceIndex: number }
  | { readonly kind: "timeout" };

/** An announcement of the VIP `address`, as a frame to send on an interface. */
export interface AnnouncerOutput {
  readonly interfaceIndex: number;
  readonly bytes: Uint8Array;
  readonly address: string;
  /** The announcement isn't the first one of a schedule. A refresh counts as repeated too. */
  readonly isRepeated: boolean;
}

/** The progress of one VIP through `ANNOUNCE_SCHEDULE_MS` on one interface. */
interface Schedule {
  readonly beganAt: Instant;
  /** Index of the next announcement in the schedule. */
  step: number;
}

/** One interface, with the schedules of its VIPs, their next times, and its rate limit. */
interface Sender {
  readonly mac: MacAddress;
  readonly schedules: Map<string, Schedule>;
  readonly deadlines: Deadlines;
  readonly bucket: TokenBucket;
}

/**
 * Encodes the frame that tells the whole network that `address` is at `mac`. `step` is the position
 * in the schedule, from 0.
 */
export type AnnouncementEncoder = (address: string, mac: MacAddress, step: number) => Uint8Array;

/**
 * The state machine that repeats the announcements of the VIPs of one IP family, within the rate
 * limit.
 */
export class Announcer implements Machine<AnnouncerInput, AnnouncerOutput> {
  readonly #encode: AnnouncementEncoder;
  /** The interfaces that are up, by index. */
  readonly #senders = new Map<number, Sender>();

  constructor(encode: AnnouncementEncoder) {
    this.#encode = encode;
  }

  handle(input: AnnouncerInput, now: Instant): AnnouncerOutput[] {
    switch (input.kind) {
      case "announce":
        for (const [index, sender] of this.#senders) {
          if (!input.interfaceIndexes.includes(index)) forget(sender, input.address);
          else if (input.except?.includes(index) !== true) begin(sender, input.address, now);
        }
        break;
      case "cancel":
        for (const sender of this.#senders.values()) forget(sender, input.address);
        break;
      case "refresh":
        for (const index of input.interfaceIndexes) {
          this.#senders.get(index)?.deadlines.setEarlier(input.address, now);
        }
        break;
      case "interfaceUp":
        if (this.#senders.get(input.interfaceIndex)?.mac !== input.mac) {
          this.#senders.set(input.interfaceIndex, newSender(input.mac));
        }
        break;
      case "interfaceDown":
        this.#senders.delete(input.interfaceIndex);
        break;
      case "timeout":
        break;
    }
    return [...this.#senders].flatMap(([interfaceIndex, sender]) =>
      popDue(sender, now).map(({ address, step }) => ({
        interfaceIndex,
        bytes: this.#encode(address, sender.mac, step ?? 0),
        address,
        isRepeated: step !== 0,
      })),
    );
  }

  nextTimeout(): Instant | undefined {
    let next: Instant | undefined;
    for (const { deadlines, bucket } of this.#senders.values()) {
      const due = deadlines.next();
      if (due !== undefined) next = earliest(next, Math.max(due, bucket.readyAt()));
    }
    return next;
  }
}

function newSender(mac: MacAddress): Sender {
  return {
    mac,
    schedules: new Map(),
    deadlines: new Deadlines(),
    bucket: new TokenBucket(ANNOUNCEMENT_LIMIT),
  };
}

function begin(sender: Sender, address: string, now: Instant): void {
  sender.schedules.set(address, { beganAt: now, step: 0 });
  sender.deadlines.set(address, now);
}

function forget(sender: Sender, address: string): void {
  sender.schedules.delete(address);
  sender.deadlines.clear(address);
}

interface DueAnnouncement {
  readonly address: string;
  /** The position in the VIP's schedule. Undefined for a refresh after the schedule has ended. */
  readonly step: number | undefined;
}

/** The addresses to announce now. Announcements above the rate limit stay due for a later call. */
function popDue(sender: Sender, now: Instant): DueAnnouncement[] {
  const due: DueAnnouncement[] = [];
  while (isDue(sender.deadlines.next(), now) && sender.bucket.trySpend(now)) {
    const address = sender.deadlines.popDue(now);
    if (address === undefined) break;
    const schedule = sender.schedules.get(address);
    due.push({ address, step: schedule?.step });
    if (schedule === undefined) continue;
    // An extra announcement for `refresh` comes before the next step is due, and doesn't replace
    // it.
    if (isDue(nextStepAt(schedule), now)) schedule.step += 1;
    const nextAt = nextStepAt(schedule);
    // After a late wake-up, missed steps are spaced at least a millisecond apart.
    if (nextAt === undefined) sender.schedules.delete(address);
    else sender.deadlines.set(address, Math.max(nextAt, now + 1));
  }
  return due;
}

function nextStepAt({ beganAt, step }: Schedule): Instant | undefined {
  const offset = ANNOUNCE_SCHEDULE_MS[step];
  return offset === undefined ? undefined : beganAt + offset;
}

/**
 * Encodes a gratuitous ARP: a request for even steps, and a reply for odd ones. A reply has the MAC
 * address as its target too (RFC 5944 §4.6). Otherwise, Linux ignores it for a second after the
 * last change of its entry.
 */
export function gratuitousArp(address: string, mac: MacAddress, step: number): Uint8Array {
  const protocolAddress = parseIpAddress(address);
  const isRequest = step % 2 === 0;
  return encodeArpPacket({
    ethernetDestination: BROADCAST_MAC,
    ethernetSource: mac,
    operation: isRequest ? ArpOperation.request : ArpOperation.reply,
    senderHardwareAddress: mac,
    senderProtocolAddress: protocolAddress,
    targetHardwareAddress: isRequest ? ZERO_MAC : mac,
    targetProtocolAddress: protocolAddress,
  });
}

/**
 * Encodes an unsolicited neighbor advertisement to all nodes. Its source is the announced IPv6
 * address itself, as if the kernel had it.
 */
export function unsolicitedAdvertisement(address: string, mac: MacAddress): Uint8Array {
  const target = parseIpAddress(address);
  return encodeNeighborMessage({
    kind: "advertisement",
    ethernetDestination: multicastMac(ALL_NODES),
    ethernetSource: mac,
    source: target,
    destination: ALL_NODES,
    target,
    fromRouter: false,
    solicited: false,
    override: true,
    linkLayerAddress: mac,
  });
}
