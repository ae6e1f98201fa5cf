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

/**
 * A component with its own sockets and timers, which the packet thread's loop drives. `ready` and
 * `timeout` return inputs for the leader election.
 */
export interface LoopPart {
  /** Whether the file descriptor belongs to this part. */
  uses(fd: number): boolean;
  /** Reads a limited amount from one of the part's descriptors, which stays ready if more waits. */
  ready(fd: number, now: Instant): readonly ElectionInput[];
  /** Runs the part's timers that are due. */
  timeout(now: Instant): readonly ElectionInput[];
  /** When to call `timeout` if nothing else happens before. */
  nextTimeout(): Instant | undefined;
  close(): void;
}

/** The sockets of the leader election. */
export interface ElectionIo extends LoopPart {
  /**
   * Reads the next batch of waiting datagrams. The result is empty when all are read. After a pause
   * of this process, read them all, because other nodes may have taken its VIPs.
   */
  drain(): readonly ElectionInput[];
  /**
   * Sends a datagram or a liveness probe for the election. Returns the results that are known at
   * once, such as a refused connection.
   */
  perform(output: ElectionIoOutput, now: Instant): ElectionInput[];
}

/** The BFD sessions with their sockets, as the loop uses them. */
export type BfdIo = LoopPart & Pick<BfdSockets, "replace" | "counters">;

/**
 * The clock, the sockets, the channel to the main thread, and the state machines that the loop
 * uses.
 */
export interface PacketLoopSystem {
  readonly clock: Pick<Clock, "now" | "wallMs">;
  readonly random: Random;
  readonly poller: Poller;
  readonly interfaces: InterfaceMonitor;
  /** The eventfd that the main thread makes readable after it has sent a message. */
  readonly wake: Pick<EventFd, "fd" | "drain">;
  /**
   * Opens a packet socket on the interface: for ARP if the family is IPv4, and for NDP otherwise.
   *
   * @throws SysError
   */
  openSocket(interfaceIndex: number, family: IpFamily): PacketSocket;
  /**
   * Opens a packet socket for the ping and the TCP SYN that check whether a host is alive.
   *
   * @throws SysError
   */
  openHostCheckSocket(index: number, family: IpFamily, ports: HostCheckPorts): PacketSocket;
  /** The next message from the main thread, if there is one. */
  receive(): PacketThreadMessage | undefined;
  /** Sends a message to the main thread. */
  post(message: FromPacketThread): void;
  /** Tells the main thread that a batch of the address table was applied, so it may send more. */
  batchRead(): void;
  /** Shows the liveness probe that the thread isn't stuck. The loop calls it in each iteration. */
  beat(): void;
  /** Returns free memory to the kernel after a burst of work. Can take milliseconds. */
  trimHeap(): void;
  readonly counters: PacketCounters;
  readonly elector: Elector;
  /**
   * Delays the announcement of a VIP until kube-proxy forwards its traffic. If undefined, new VIPs
   * are announced at once.
   */
  readonly forwarding?: ForwardingWait | undefined;
  /**
   * Whether the kernel answers ARP for all of its addresses on each interface (`arp_ignore` is 0).
   * Without this function, the answer is no.
   */
  readonly kernelAnswersForAllInterfaces?: () => boolean;
  /**
   * Looks up the interface through which the kernel routes to an address. Without this function, no
   * address has a route.
   */
  readonly interfaceTo?: RouteLookup;
  readonly bfd?: BfdIo | undefined;
  readonly electionIo: ElectionIo;
}

/** The outputs of the election that `ElectionIo` sends. The loop handles the others. */
export type ElectionIoOutput = Extract<ElectionOutput, { kind: "datagram" | "probeKernel" }>;
