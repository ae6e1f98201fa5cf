/**
 * Conflict detection at IP level: checks whether the host that answered an ARP probe is alive. The
 * frames go straight to its MAC address, because this node's kernel may route the VIP to itself.
 *
 * The kernel runs a socket's filter on every IP packet of the interface. So there is at most one
 * socket per interface and family, and only while checks are under way.
 */

import { type IpAddress, type IpFamily, parseIpAddress } from "../../lib/net/ip-address.ts";
import type { ElectionInput, ElectionOutput } from "../election/election-protocol.ts";
import { ownAddressFor, subnetsOf } from "../layer2/neighbor-frames.ts";
import type { NetworkInterface } from "../layer2/network-interface.ts";
import type { Poller } from "../linux/poll.ts";
import type { HostCheckPorts, PacketSocket } from "../linux/sockets/packet-socket.ts";
import { earliest, type Instant, isDue, LONG_AGO, type Random } from "../state-machine/machine.ts";
import { isLinkLocal } from "../wire/ipv6-multicast.ts";
import { parseMacAddress } from "../wire/mac-address.ts";
import { randomSourcePort } from "../wire/tcp-frame.ts";
import {
  decodeHostAnswer,
  DISCARD_PORT,
  encodeHostCheck,
  type HostCheck,
} from "./host-check-frames.ts";
import type { NetworkFailures } from "./network-failures.ts";
import type { LoopPart } from "./packet-loop-system.ts";

/** The sockets, interfaces, and random numbers that a `HostChecker` needs. Tests pass fakes. */
export interface HostCheckerSystem {
  readonly poller: Pick<Poller, "add" | "remove">;
  readonly random: Random;
  readonly failures: NetworkFailures;
  /** All interfaces of this node. */
  interfaces(): readonly NetworkInterface[];
  /**
   * Opens a packet socket on the interface that sends checks and receives their answers.
   *
   * @throws SysError
   */
  openHostCheckSocket(index: number, family: IpFamily, ports: HostCheckPorts): PacketSocket;
}

type CheckRequest = Omit<Extract<ElectionOutput, { kind: "checkHost" }>, "kind">;

/**
 * How long an answer counts after its check, and how long an unused socket stays open. With less,
 * the answer of a slow host is missed. With more, the sockets are polled for longer without need.
 */
export const ANSWER_WITHIN_MS = 5_000;
/**
 * The most checks sent per millisecond. The answers to a larger burst could overflow the socket's
 * buffer.
 */
export const CHECKS_PER_BATCH = 32;
/**
 * The most frames read from a socket in one iteration of the packet thread's loop. Each check can
 * have two answers, and reading twice as many frames lets the thread catch up.
 */
const MAX_FRAMES_PER_ITERATION = 4 * CHECKS_PER_BATCH;
/** Bytes kept of a frame. Enough for the headers of Ethernet, IP, and TCP. */
const FRAME_BYTES = 128;

interface OpenSocket {
  readonly interfaceIndex: number;
  readonly family: IpFamily;
  readonly socket: PacketSocket;
  closeAt: Instant;
}

interface PendingCheck extends HostCheck {
  /** The interfaces on which the answer can arrive. */
  readonly interfaceIndexes: readonly number[];
  readonly until: Instant;
}

/** An address of this node, and the interface that has it. */
interface Source {
  readonly address: IpAddress;
  readonly interfaceIndex: number;
}

/**
 * Sends an ICMP echo request and a TCP SYN to each host that the election asks about, and reports
 * `hostAlive` for those that answer. A host that doesn't answer causes no report.
 */
export class HostChecker implements LoopPart {
  readonly #system: HostCheckerSystem;
  readonly #sourcePort: number;
  readonly #sequence: number;
  /** The open sockets, by file descriptor. */
  readonly #sockets = new Map<number, OpenSocket>();
  /** Checks to send, by address and MAC address. */
  readonly #queued = new Map<string, CheckRequest>();
  /** The checks that were sent and have no answer yet, by IP address, oldest first. */
  readonly #pending = new Map<string, PendingCheck>();
  readonly #buffer = new Uint8Array(FRAME_BYTES);
  #nextBatchAt: Instant = LONG_AGO;

  constructor(system: HostCheckerSystem) {
    this.#system = system;
    this.#sourcePort = randomSourcePort(system.random);
    this.#sequence = Math.floor(system.random.next() * 2 ** 32);
  }

  /** Queues a check. One of the next calls of `timeout` sends it. */
  check(request: CheckRequest): void {
    this.#queued.set(`${request.address} ${request.mac}`, request);
  }

  uses(fd: number): boolean {
    return this.#sockets.has(fd);
  }

  ready(fd: number): ElectionInput[] {
    const open = this.#sockets.get(fd);
    if (open === undefined) return [];
    const inputs: ElectionInput[] = [];
    const checkOf = (sender: string): HostCheck | undefined => {
      const check = this.#pending.get(sender);
      return check?.interfaceIndexes.includes(open.interfaceIndex) === true ? check : undefined;
    };
    try {
      for (let count = 0; count < MAX_FRAMES_PER_ITERATION; count++) {
        const length = open.socket.receive(this.#buffer);
        if (length === undefined) break;
        const frame = this.#buffer.subarray(0, length);
        const address = decodeHostAnswer(frame, checkOf);
        if (address === undefined) continue;
        this.#pending.delete(address);
        inputs.push({ kind: "hostAlive", address });
      }
    } catch (error) {
      this.#system.failures.record(error, "hostCheckReceive");
      this.#close(open);
    }
    return inputs;
  }

  timeout(now: Instant): [] {
    if (isDue(this.#nextBatchAt, now)) this.#sendBatch(now);
    for (const [address, { until }] of this.#pending) {
      if (until > now) break;
      this.#pending.delete(address);
    }
    for (const open of this.#sockets.values()) {
      if (isDue(open.closeAt, now)) this.#close(open);
    }
    return [];
  }

  nextTimeout(): Instant | undefined {
    if (this.#queued.size > 0) return this.#nextBatchAt;
    return earliest(...[...this.#sockets.values()].map(({ closeAt }) => closeAt));
  }

  close(): void {
    for (const open of this.#sockets.values()) this.#close(open);
  }

  #sendBatch(now: Instant): void {
    this.#nextBatchAt = now + 1;
    for (const [key, request] of [...this.#queued].slice(0, CHECKS_PER_BATCH)) {
      this.#queued.delete(key);
      try {
        this.#send(request, now);
      } catch (error) {
        this.#system.failures.record(error, "hostCheckSend");
      }
    }
  }

  /**
   * Sends the frames of one check. Does nothing without the interface, or without a source address.
   *
   * @throws SysError
   */
  #send({ address, mac, interfaceIndex }: CheckRequest, now: Instant): void {
    const interfaces = this.#system.interfaces();
    const via = interfaces.find(({ index }) => index === interfaceIndex);
    if (via === undefined) return;
    const target = parseIpAddress(address);
    const source = sourceFor(target, via, interfaces);
    if (source === undefined) return;
    // The answer arrives on the interface that has the source address.
    this.#open(source.interfaceIndex, target.family, now);
    const socket = this.#open(interfaceIndex, target.family, now);
    const check = {
      source: source.address,
      target,
      sourcePort: this.#sourcePort,
      sequence: this.#sequence,
    };
    this.#pending.delete(address);
    const interfaceIndexes = [interfaceIndex, source.interfaceIndex];
    this.#pending.set(address, { ...check, interfaceIndexes, until: now + ANSWER_WITHIN_MS });
    const link = { from: parseMacAddress(via.mac), to: parseMacAddress(mac) };
    for (const frame of encodeHostCheck(check, link)) socket.send(frame);
  }

  /**
   * Returns the socket for the interface and family, opens it if necessary, and postpones its
   * closing.
   *
   * @throws SysError
   */
  #open(interfaceIndex: number, family: IpFamily, now: Instant): PacketSocket {
    const closeAt = now + ANSWER_WITHIN_MS;
    const open = [...this.#sockets.values()].find(
      (each) => each.interfaceIndex === interfaceIndex && each.family === family,
    );
    if (open !== undefined) {
      open.closeAt = closeAt;
      return open.socket;
    }
    const ports = { local: this.#sourcePort, remote: DISCARD_PORT };
    const socket = this.#system.openHostCheckSocket(interfaceIndex, family, ports);
    this.#sockets.set(socket.fd, { interfaceIndex, family, socket, closeAt });
    this.#system.poller.add(socket.fd);
    return socket;
  }

  #close({ socket }: OpenSocket): void {
    this.#sockets.delete(socket.fd);
    this.#system.poller.remove(socket.fd);
    socket.close();
  }
}

/**
 * The best address to send from: one in the target's subnet, a link-local one, or any other address
 * of `via`. If `via` has no address of the family, one is borrowed from the node's own interface,
 * or else from any usable interface.
 */
function sourceFor(
  target: IpAddress,
  via: NetworkInterface,
  interfaces: readonly NetworkInterface[],
): Source | undefined {
  const subnets = subnetsOf(via.addresses ?? []).filter(({ own }) => own.family === target.family);
  const onLink = ownAddressFor(subnets, target) ?? subnets.find(({ own }) => isLinkLocal(own))?.own;
  const address = onLink ?? subnets[0]?.own;
  if (address !== undefined) return { address, interfaceIndex: via.index };
  const nodeInterfaces = interfaces.filter(({ isNodeInterface }) => isNodeInterface === true);
  for (const other of [...nodeInterfaces, ...interfaces.filter(({ usable }) => usable)]) {
    const routable = subnetsOf(other.addresses ?? []).find(
      ({ own }) => own.family === target.family && !isLinkLocal(own),
    );
    if (routable !== undefined) return { address: routable.own, interfaceIndex: other.index };
  }
  return undefined;
}
