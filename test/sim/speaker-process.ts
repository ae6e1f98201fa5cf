/**
 * The packet thread of a simulated speaker: the real `PacketLoop` with its real sockets, on
 * simulated system calls. Each call and each step of the election takes CPU time, so a speaker can
 * fall behind.
 */

import { familyOf, type IpFamily } from "../../lib/net/ip-address.ts";
import { ForwardingWait } from "../../speaker/both-threads/forwarding-wait.ts";
import type { PacketThreadMessage } from "../../speaker/both-threads/table-queue.ts";
import type { FromPacketThread } from "../../speaker/both-threads/thread-protocol.ts";
import type { Elector } from "../../speaker/election/election-protocol.ts";
import { FakeInterfaceMonitor } from "../../speaker/linux/network/interfaces-fake.ts";
import type { Link } from "../../speaker/linux/network/interfaces.ts";
import type { PacketSocket } from "../../speaker/linux/sockets/packet-socket.ts";
import { ElectionSockets } from "../../speaker/packet-thread/election-sockets.ts";
import { PacketCounters } from "../../speaker/packet-thread/packet-counters.ts";
import type { PacketLoopSystem } from "../../speaker/packet-thread/packet-loop-system.ts";
import { PacketLoop } from "../../speaker/packet-thread/packet-loop.ts";
import type { Instant, Random } from "../../speaker/state-machine/machine.ts";
import type { NodeId } from "./events.ts";
import { bytesOf, readFrame, readHostCheck } from "./frames.ts";
import { intercept } from "./intercept.ts";
import { interfaceTo } from "./interfaces.ts";
import type { LocalClock } from "./local-clock.ts";
import type { Arrival, NetworkInput } from "./network.ts";

/** The CPU time that each kind of step costs, in milliseconds: about that of a small server. */
const COST_MS = {
  iteration: 0.02,
  systemCall: 0.02,
  byte: 0.000_2,
  input: 0.04,
  output: 0.01,
} as const;
/** The most packets that a socket buffers while the process doesn't read them. */
const SOCKET_PACKETS = 512;
const PORT = 7947;
const API_SERVICE = { address: "10.96.0.1", port: 443 };
/**
 * A TCP connection that never completes. A kernel probe uses both ICMP and TCP, and the simulated
 * network delivers the answers to both as ICMP replies.
 */
const SILENT_TCP = { connected: () => "pending" as const, abort: () => {} };
/** A poller that does nothing. `iterate` gives the loop the descriptors that are ready. */
const POLLER = { add: () => {}, remove: () => {}, wait: () => [] };

/** What a simulated speaker process needs from the node that it runs on. */
export interface SpeakerHost {
  readonly id: NodeId;
  readonly address: string;
  readonly clock: LocalClock;
  readonly random: Random;
  /** The factor by which each step takes longer, such as 10 for a CPU limit of 100m. */
  slowdown(): number;
  /** Whether the node's kernel answers ARP for VIPs, as with IPVS without `strictARP`. */
  kernelAnswers(): boolean;
  /** Whether the node's kube-proxy forwards the VIP's traffic yet. */
  forwardsTo(address: string, now: Instant): boolean;
  send(input: NetworkInput): void;
  post(message: FromPacketThread): void;
}

/** What waits to be read from a descriptor. */
interface Queue<Item> {
  readonly fd: number;
  readonly items: Item[];
}

/** One speaker process from its start to its end. Its node calls `iterate` to let it run. */
export class SpeakerProcess {
  readonly #host: SpeakerHost;
  readonly #loop: PacketLoop;
  readonly #interfaces: FakeInterfaceMonitor;
  readonly #queues = new Set<Queue<unknown>>();
  /** The open packet sockets, by a name of their kind, interface index, and IP family. */
  readonly #sockets = new Map<string, Queue<Uint8Array>>();
  #lastFd = 0;
  readonly #messages = this.#open<PacketThreadMessage>();
  readonly #datagrams = this.#open<Extract<Arrival, { kind: "datagram" }>>();
  readonly #kernelReplies = this.#open<string>();
  /** The virtual time that the thread has reached. Each step adds its CPU time. */
  #now: Instant;

  constructor(host: SpeakerHost, elector: Elector, links: readonly Link[], now: Instant) {
    this.#host = host;
    this.#now = now;
    this.#interfaces = new FakeInterfaceMonitor(links);
    this.#loop = new PacketLoop({ exclude: [], nodeAddress: host.address }, this.#system(elector));
    this.tell({ kind: "apiService", service: API_SERVICE });
  }

  /** The virtual time at which the last iteration of the loop ends. */
  get busyUntil(): Instant {
    return this.#now;
  }

  /** Whether the speaker would answer an ARP request now. Right after a pause, it doesn't. */
  get mayAnswer(): boolean {
    return this.#loop.mayAnswer;
  }

  /** The MAC address that the speaker's responder has for the VIP, in the VIP's network. */
  macFor(address: string): string | undefined {
    const mac = this.#loop.responder.macFor(address, interfaceTo(address));
    return mac === "elsewhere" ? undefined : mac;
  }

  /** Queues a message from the main thread for the next iteration. */
  tell(message: PacketThreadMessage): void {
    this.#messages.items.push(message);
  }

  setLinks(links: readonly Link[]): void {
    this.#interfaces.set(links);
  }

  receive(arrival: Arrival): void {
    if (arrival.kind === "datagram") return enqueue(this.#datagrams, arrival);
    if (arrival.kind === "kernelReply") return enqueue(this.#kernelReplies, arrival.address);
    const kind = arrival.kind === "echoReply" ? "check" : "neighbor";
    const name = `${kind} ${interfaceTo(arrival.address)} ${familyOf(arrival.address)}`;
    const socket = this.#sockets.get(name);
    if (socket !== undefined) enqueue(socket, bytesOf(arrival));
  }

  /** Runs one iteration of the loop. Returns when the next is due, unless a packet comes first. */
  iterate(now: Instant): Instant | "stopped" {
    this.#now = Math.max(this.#now, now);
    this.#spend(COST_MS.iteration);
    if (!this.#loop.work(this.#ready())) return "stopped";
    const { clock } = this.#host;
    const waitMs = this.#loop.beginWait();
    return this.#ready().length > 0 ? this.#now : clock.real(clock.local(this.#now) + waitMs);
  }

  #ready(): number[] {
    const ready = this.#interfaces.hasChanges ? [this.#interfaces.fd] : [];
    for (const { fd, items } of this.#queues) if (items.length > 0) ready.push(fd);
    return ready;
  }

  #spend(ms: number): void {
    this.#now += ms * this.#host.slowdown();
  }

  #open<Item>(): Queue<Item> {
    this.#lastFd += 1;
    const queue = { fd: this.#lastFd, items: [] };
    this.#queues.add(queue);
    return queue;
  }

  #send(input: NetworkInput | undefined): void {
    this.#spend(COST_MS.systemCall);
    if (input !== undefined) this.#host.send(input);
  }

  #system(elector: Elector): PacketLoopSystem {
    const host = this.#host;
    const now = (): Instant => host.clock.local(this.#now);
    return {
      clock: { now, wallMs: () => host.clock.wallMs(now()) },
      random: host.random,
      poller: POLLER,
      interfaces: this.#interfaces,
      wake: { fd: this.#messages.fd, drain: () => {} },
      openSocket: (index, family) => this.#neighborSocket(index, family),
      openHostCheckSocket: (index, family) =>
        this.#packetSocket(`check ${index} ${family}`, (bytes) => readHostCheck(host.id, bytes)),
      kernelAnswersForAllInterfaces: () => host.kernelAnswers(),
      receive: () => this.#messages.items.shift(),
      post: (message) => host.post(message),
      batchRead: () => {},
      beat: () => {},
      trimHeap: () => {},
      counters: new PacketCounters(),
      forwarding: new ForwardingWait({
        isForwarded: ({ address }) =>
          address === API_SERVICE.address || host.forwardsTo(address, this.#now),
      }),
      elector: intercept(elector, (handle, input) => {
        const outputs = handle(input);
        this.#spend(COST_MS.input + outputs.length * COST_MS.output);
        return outputs;
      }),
      electionIo: this.#electionSockets(),
    };
  }

  /** Opens an ARP or NDP socket. It sends no frame about an address of another network. */
  #neighborSocket(index: number, family: IpFamily): PacketSocket {
    return this.#packetSocket(`neighbor ${index} ${family}`, (bytes) => {
      const frame = readFrame(this.#host.id, bytes, family);
      return interfaceTo(frame.address) === index ? frame : undefined;
    });
  }

  #packetSocket(name: string, read: (bytes: Uint8Array) => NetworkInput | undefined): PacketSocket {
    const queue = this.#open<Uint8Array>();
    this.#sockets.set(name, queue);
    return {
      fd: queue.fd,
      receive: (buffer) => this.#copy(queue.items.shift(), buffer),
      send: (bytes) => this.#send(read(bytes)),
      close: () => {
        this.#sockets.delete(name);
        this.#queues.delete(queue);
      },
    };
  }

  #copy(bytes: Uint8Array | undefined, buffer: Uint8Array): number | undefined {
    this.#spend(COST_MS.systemCall + (bytes?.length ?? 0) * COST_MS.byte);
    if (bytes !== undefined) buffer.set(bytes);
    return bytes?.length;
  }

  #electionSockets(): ElectionSockets {
    const from = this.#host.id;
    const endpoint = { address: this.#host.address, port: PORT };
    return new ElectionSockets(
      { endpoint, icmpIdentifier: 0 },
      {
        poller: POLLER,
        openUdpSocket: () => ({
          fd: this.#datagrams.fd,
          endpoint,
          receive: (buffer) => {
            const datagram = this.#datagrams.items.shift();
            const length = this.#copy(datagram?.bytes, buffer) ?? 0;
            return datagram && { address: datagram.from, port: PORT, length };
          },
          send: (bytes, { address: to }) => this.#send({ kind: "datagram", from, to, bytes }),
          close: () => {},
        }),
        openIcmpSocket: () => ({
          fd: this.#kernelReplies.fd,
          send: (address) => this.#send({ kind: "probeKernel", from, address }),
          receive: () => this.#kernelReplies.items.shift(),
          close: () => {},
        }),
        connectTcp: () => ({ ...SILENT_TCP, fd: ++this.#lastFd }),
        dropped: () => {},
        warn: () => {},
      },
    );
  }
}

function enqueue<Item>({ items }: Queue<Item>, item: Item): void {
  if (items.length < SOCKET_PACKETS) items.push(item);
}
