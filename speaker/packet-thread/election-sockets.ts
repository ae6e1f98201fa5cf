/**
 * The I/O of the leader election: its UDP socket, and the failure detector's liveness probes.
 * Performs the election's outputs, and returns what arrives from the network as its inputs.
 */

import type { ElectionInput } from "../election/election-protocol.ts";
import type { IpEndpoint } from "../linux/sockets/socket-address.ts";
import { MAX_DATAGRAM_BYTES, type UdpSocket } from "../linux/sockets/udp-socket.ts";
import { SysError } from "../linux/sys-error.ts";
import type { Instant } from "../state-machine/machine.ts";
import {
  LivenessProber,
  type LivenessProberOptions,
  type LivenessProberSystem,
} from "./liveness-prober.ts";
import { NetworkFailures } from "./network-failures.ts";
import type { ElectionIo, ElectionIoOutput } from "./packet-loop-system.ts";

/**
 * The system calls that the sockets need. Tests pass fakes. Every function that opens something
 * throws SysError.
 */
export interface ElectionSocketsSystem extends LivenessProberSystem {
  openUdpSocket(at: IpEndpoint): UdpSocket;
}

/**
 * The most datagrams that one call reads, so that a flood of them doesn't delay ARP replies.
 * Answering one encrypted ping of another speaker takes up to 0.2 ms.
 */
const MAX_DATAGRAMS_PER_ITERATION = 16;

/**
 * The UDP socket for the messages between speakers, and the sockets that probe the kernels of other
 * nodes. Network errors are counted, and not thrown.
 */
export class ElectionSockets implements ElectionIo {
  readonly #system: ElectionSocketsSystem;
  readonly #failures: NetworkFailures;
  readonly #port: number;
  readonly #udp: UdpSocket;
  readonly #prober: LivenessProber;
  readonly #buffer = new Uint8Array(MAX_DATAGRAM_BYTES);

  /**
   * Opens the sockets.
   *
   * @throws SysError with a full sentence if the port is in use or this host doesn't have the
   *   address
   */
  constructor(options: LivenessProberOptions, system: ElectionSocketsSystem) {
    const { endpoint } = options;
    this.#system = system;
    this.#failures = new NetworkFailures(system);
    this.#port = endpoint.port;
    this.#udp = openOrExplain("UDP", endpoint, () => system.openUdpSocket(endpoint));
    try {
      this.#prober = openOrExplain("ICMP", endpoint, () => new LivenessProber(options, system));
    } catch (error) {
      this.#udp.close();
      throw error;
    }
    system.poller.add(this.#udp.fd);
  }

  /** Whether the descriptor belongs to these sockets. If so, call `ready` with it. */
  uses(fd: number): boolean {
    return fd === this.#udp.fd || this.#prober.uses(fd);
  }

  /**
   * Reads a limited amount from one of these sockets. The descriptor stays ready if there is more.
   * Does nothing if the descriptor is closed.
   */
  ready(fd: number): ElectionInput[] {
    return fd === this.#udp.fd ? this.drain() : this.#prober.ready(fd);
  }

  /**
   * Reads the next batch of waiting datagrams. The result is empty when all are read. After a pause
   * of this process, read them all before you conclude that another speaker is silent.
   */
  drain(): ElectionInput[] {
    const inputs: ElectionInput[] = [];
    while (inputs.length < MAX_DATAGRAMS_PER_ITERATION) {
      try {
        const received = this.#udp.receive(this.#buffer);
        if (received === undefined) break;
        const { address, length } = received;
        inputs.push({ kind: "datagram", from: address, bytes: this.#buffer.slice(0, length) });
      } catch (error) {
        this.#failures.record(error, "datagramReceive");
        break;
      }
    }
    return inputs;
  }

  /**
   * Sends a datagram or a liveness probe for the election. Returns the results that are known at
   * once, such as a refused connection.
   */
  perform(output: ElectionIoOutput, now: Instant): ElectionInput[] {
    switch (output.kind) {
      case "datagram":
        this.#send(output.to, output.bytes);
        return [];
      case "probeKernel":
        return this.#prober.probe(output.address, now);
    }
  }

  /** Ends the TCP probes that have timed out. You can call it late, or when nothing is due. */
  timeout(now: Instant): [] {
    this.#prober.timeout(now);
    return [];
  }

  /** When to call `timeout` if nothing else happens before. */
  nextTimeout(): Instant | undefined {
    return this.#prober.nextTimeout();
  }

  /** Closes everything. Don't use the object afterwards. */
  close(): void {
    this.#system.poller.remove(this.#udp.fd);
    this.#udp.close();
    this.#prober.close();
  }

  #send(to: string, bytes: Uint8Array): void {
    try {
      this.#udp.send(bytes, { address: to, port: this.#port });
    } catch (error) {
      this.#failures.record(error, "datagramSend");
    }
  }
}

/** Opens a socket, and adds an explanation to the system's error if that fails. */
function openOrExplain<Socket>(protocol: string, endpoint: IpEndpoint, open: () => Socket): Socket {
  try {
    return open();
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    const { code, syscall } = error;
    throw new SysError({ code, syscall, detail: explain(code, protocol, endpoint), cause: error });
  }
}

function explain(code: string, protocol: string, { address, port }: IpEndpoint): string {
  if (code === "EADDRINUSE") {
    return (
      `${protocol} port ${port} of ${address} is taken: ` +
      "another speaker runs on this node, Herald's or MetalLB's"
    );
  }
  if (code === "EADDRNOTAVAIL") return `this node doesn't have the address ${address}`;
  return `${protocol} socket on ${address}, port ${port}`;
}
