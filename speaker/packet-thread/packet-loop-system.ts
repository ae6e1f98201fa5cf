/** Everything outside the packet thread that its loop uses. Tests pass fakes. */

import type { IpFamily } from "../../lib/net/ip-address.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import type { ForwardingWait } from "../both-threads/forwarding-wait.ts";
import type { PacketThreadMessage } from "../both-threads/table-queue.ts";
import type { FromPacketThread } from "../both-threads/thread-protocol.ts";
import type { ElectionInput, ElectionOutput, Elector } from "../election/election-protocol.ts";
import type { RouteLookup } from "../layer2/reverse-path.ts";
import type { EventFd } from "../linux/event-fd.ts";
import type { InterfaceMonitor } from "../linux/network/interfaces.ts";
import type { Poller } from "../linux/poll.ts";
import type { HostCheckPorts, PacketSocket } from "../linux/sockets/packet-socket.ts";
import type { Instant, Random } from "../state-machine/machine.ts";
import type { BfdSockets } from "./bfd-sockets.ts";
import type { PacketCounters } from "./packet-counters.ts";

/** A part of the loop that has sockets. `ready` and `timeout` return what the elector must know. */
export interface LoopPart {
  uses(fd: number): boolean;
  /** Reads a limited amount from one of the part's descriptors, which stays ready if more waits. */
  ready(fd: number, now: Instant): readonly ElectionInput[];
  /** Does what is due. */
  timeout(now: Instant): readonly ElectionInput[];
  /** When to call `timeout` if nothing else happens before. */
  nextTimeout(): Instant | undefined;
  close(): void;
}

/** The sockets of the leader election. */
export interface ElectionIo extends LoopPart {
  /**
   * The next waiting datagrams, or none when all are read. After a pause of this process, read them
   * all.
   */
  drain(): readonly ElectionInput[];
  /** Performs an output and returns what is known at once, such as a failure. */
  perform(output: ElectionIoOutput, now: Instant): ElectionInput[];
}

/** The BFD sessions. */
export type BfdIo = LoopPart & Pick<BfdSockets, "replace" | "counters">;

/** What the loop uses. Tests pass fakes. */
export interface PacketLoopSystem {
  readonly clock: Pick<Clock, "now" | "wallMs">;
  readonly random: Random;
  readonly poller: Poller;
  readonly interfaces: InterfaceMonitor;
  /** Readable when messages wait. */
  readonly wake: Pick<EventFd, "fd" | "drain">;
  /**
   * A socket for ARP, or for NDP.
   *
   * @throws SysError
   */
  openSocket(interfaceIndex: number, family: IpFamily): PacketSocket;
  /**
   * A socket for the answers to host checks.
   *
   * @throws SysError
   */
  openHostCheckSocket(index: number, family: IpFamily, ports: HostCheckPorts): PacketSocket;
  /** The next message from the main thread, if there is one. */
  receive(): PacketThreadMessage | undefined;
  post(message: FromPacketThread): void;
  /** A slice of the table has been read, so the main thread can send another. */
  sliceRead(): void;
  /** Called once a turn, to show that the thread is alive. */
  beat(): void;
  /** Frees memory after a burst. Can take milliseconds. */
  trimHeap(): void;
  readonly counters: PacketCounters;
  readonly elector: Elector;
  /** If undefined, new addresses are announced at once. */
  readonly forwarding?: ForwardingWait | undefined;
  /** See `arp-ignore.ts`. If undefined, the kernel counts as not answering. */
  readonly kernelAnswersForAllInterfaces?: () => boolean;
  /** If undefined, there are no routes. */
  readonly interfaceTo?: RouteLookup;
  readonly bfd?: BfdIo | undefined;
  readonly electionIo: ElectionIo;
}

/** The outputs that the sockets perform. The loop performs the others. */
export type ElectionIoOutput = Extract<ElectionOutput, { kind: "datagram" | "probeKernel" }>;
