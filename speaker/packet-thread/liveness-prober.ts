/**
 * The failure detector's liveness probes. The kernel of the other node answers them, so they
 * distinguish a node that is down from one whose speaker is silent. There are two probes:
 *
 * - **A TCP connection to the membership port,** which this node resets at once. The port must be
 *   open anyway. A refused connection also proves that the kernel is alive.
 * - **An ICMP echo request.** It shows that the node is alive when a firewall blocks the port, so
 *   that the user gets the right warning. It also works when a hung speaker's backlog is full.
 */

import type { ElectionInput } from "../election/election-protocol.ts";
import type { Poller } from "../linux/poll.ts";
import type { TcpProbe } from "../linux/probes/tcp-probe.ts";
import type { IcmpSocket, IcmpSocketOptions } from "../linux/sockets/icmp-socket.ts";
import type { IpEndpoint } from "../linux/sockets/socket-address.ts";
import { SysError } from "../linux/sys-error.ts";
import type { Instant } from "../state-machine/machine.ts";
import { NetworkFailures, type NetworkFailuresSystem } from "./network-failures.ts";

/** The system calls and counters that a `LivenessProber` needs. Tests pass fakes. */
export interface LivenessProberSystem extends NetworkFailuresSystem {
  readonly poller: Pick<Poller, "add" | "remove">;
  connectTcp(to: IpEndpoint): TcpProbe;
  openIcmpSocket(options: IcmpSocketOptions): IcmpSocket;
}

/** The addresses and identifiers of the liveness probes. */
export interface LivenessProberOptions {
  /**
   * Address and port of the election's UDP socket. Probes come from this address, and go to this
   * port, which is the same for all speakers.
   */
  readonly endpoint: IpEndpoint;
  /** Identifies this process's ICMP echo replies. 16 bits, preferably random. */
  readonly icmpIdentifier: number;
}

/**
 * How long a connection attempt can take. The kernel repeats a lost SYN only after a second (RFC
 * 6298 §2), which is too late, so the next probe makes a new attempt instead.
 */
const CONNECT_WITHIN_MS = 300;
/**
 * The maximum number of concurrent TCP probes. Beyond it, a node gets only the ICMP probe. With
 * fewer, a failure of many nodes leaves more of them to ICMP, which a firewall may block. Each
 * further one is a socket for the packet thread to poll.
 */
export const MAX_CONNECTIONS = 64;
/**
 * The most ICMP echo replies read in one iteration of the packet thread's loop. With more, a flood
 * delays ARP replies. With fewer, replies of live nodes wait, and their probes can time out.
 */
const MAX_REPLIES_PER_ITERATION = 256;

type Answer = Extract<ElectionInput, { kind: "kernelAlive" }>;

interface Connection {
  readonly address: string;
  readonly stream: TcpProbe;
  readonly begun: Instant;
}

/**
 * Probes other nodes by TCP and ICMP, and reports `kernelAlive` for each answer. A node that
 * doesn't answer causes no report.
 */
export class LivenessProber {
  readonly #system: LivenessProberSystem;
  readonly #failures: NetworkFailures;
  readonly #endpoint: IpEndpoint;
  readonly #icmp: IcmpSocket;
  /**
   * Connections by descriptor, in the order in which they started. There is at most one for each
   * address.
   */
  readonly #connections = new Map<number, Connection>();

  /**
   * Opens the ICMP socket.
   *
   * @throws SysError EPERM without CAP_NET_RAW, EADDRNOTAVAIL
   */
  constructor(options: LivenessProberOptions, system: LivenessProberSystem) {
    this.#system = system;
    this.#failures = new NetworkFailures(system);
    this.#endpoint = options.endpoint;
    this.#icmp = system.openIcmpSocket({
      address: options.endpoint.address,
      identifier: options.icmpIdentifier,
    });
    system.poller.add(this.#icmp.fd);
  }

  uses(fd: number): boolean {
    return fd === this.#icmp.fd || this.#connections.has(fd);
  }

  /** Sends both probes. Returns an answer only if the connection is refused at once. */
  probe(address: string, now: Instant): Answer[] {
    try {
      this.#icmp.send(address);
    } catch (error) {
      this.#failures.record(error, "icmpQuestion");
    }
    return this.#connect(address, now);
  }

  /** Reads from the ICMP socket, or checks one of the TCP connections. */
  ready(fd: number): Answer[] {
    if (fd === this.#icmp.fd) return this.#receiveReplies();
    const connection = this.#connections.get(fd);
    if (connection === undefined) return [];
    const { address, stream } = connection;
    try {
      if (stream.connected() === "pending") return [];
    } catch (error) {
      this.#end(connection);
      return this.#failed(address, error);
    }
    this.#end(connection);
    return [{ kind: "kernelAlive", address }];
  }

  /** Aborts the connection attempts that have had no answer for `CONNECT_WITHIN_MS`. */
  timeout(now: Instant): void {
    for (const connection of this.#connections.values()) {
      if (connection.begun + CONNECT_WITHIN_MS > now) return;
      this.#end(connection);
    }
  }

  nextTimeout(): Instant | undefined {
    const [oldest] = this.#connections.values();
    return oldest === undefined ? undefined : oldest.begun + CONNECT_WITHIN_MS;
  }

  close(): void {
    for (const connection of this.#connections.values()) this.#end(connection);
    this.#system.poller.remove(this.#icmp.fd);
    this.#icmp.close();
  }

  #connect(address: string, now: Instant): Answer[] {
    if ([...this.#connections.values()].some((connection) => connection.address === address)) {
      return [];
    }
    if (this.#connections.size >= MAX_CONNECTIONS) {
      this.#system.dropped("tcpQuestionTooMany");
      return [];
    }
    try {
      const stream = this.#system.connectTcp({ address, port: this.#endpoint.port });
      this.#connections.set(stream.fd, { address, stream, begun: now });
      this.#system.poller.add(stream.fd, "writable");
      return [];
    } catch (error) {
      return this.#failed(address, error);
    }
  }

  #failed(address: string, error: unknown): Answer[] {
    if (error instanceof SysError && error.code === "ECONNREFUSED") {
      return [{ kind: "kernelAlive", address }];
    }
    this.#failures.record(error, "tcpQuestion");
    return [];
  }

  #end({ stream }: Connection): void {
    this.#system.poller.remove(stream.fd);
    this.#connections.delete(stream.fd);
    stream.abort();
  }

  #receiveReplies(): Answer[] {
    const answers: Answer[] = [];
    try {
      while (answers.length < MAX_REPLIES_PER_ITERATION) {
        const address = this.#icmp.receive();
        if (address === undefined) break;
        answers.push({ kind: "kernelAlive", address });
      }
    } catch (error) {
      this.#failures.record(error, "icmpReply");
    }
    return answers;
  }
}
