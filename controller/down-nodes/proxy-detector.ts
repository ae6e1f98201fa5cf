/**
 * Notices a proxy that accepts the controller's connections itself, as that of a service mesh does.
 * Behind it, an accepted connection says nothing about the host.
 */
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import tls from "node:tls";
import { ACCEPT_MS, probeByTcp, type Target, type TcpProbe } from "./kubelet-probe.ts";

/** A port on which no node listens. IANA has never assigned it. */
const CLOSED_PORT = 4;

/** Who has accepted a connection: nobody, a process in this pod, or another host. */
export type Acceptor = "nobody" | "local" | "remote";

/** Finds out whether a proxy is in the way to the kubelets, and makes the probes allow for it. */
export class ProxyDetector {
  readonly #connect: (target: Target) => Promise<Acceptor>;
  /** The result of the last check. Undefined before the first. */
  #hasProxy: boolean | undefined;

  constructor(connect = acceptorOf) {
    this.#connect = connect;
  }

  /**
   * Whether a proxy accepts connections in place of this kubelet. A sidecar that accepts those to a
   * closed port doesn't count for that alone, because it can be told to skip the kubelets' port.
   */
  readonly isProxied = async (kubelet: Target): Promise<boolean> => {
    this.#hasProxy =
      (await this.#connect(kubelet)) === "local" ||
      (await this.#connect({ ...kubelet, port: CLOSED_PORT })) === "remote";
    return this.#hasProxy;
  };

  readonly tcpProbe: TcpProbe = (target, signal, onAnswer) =>
    probeByTcp(target, signal, onAnswer, (socket) => this.#hasProxy ?? endsLocally(socket));
}

/** Connects with TLS, because a kubelet logs each connection without a handshake. */
function acceptorOf(target: Target): Promise<Acceptor> {
  return new Promise((resolve) => {
    const socket = tls.connect({ ...target, rejectUnauthorized: false }, () => socket.end());
    AbortSignal.timeout(ACCEPT_MS).addEventListener("abort", () => socket.destroy());
    socket.on("connect", () => resolve(endsLocally(socket) ? "local" : "remote"));
    socket.on("close", () => resolve("nobody"));
    socket.on("error", () => {}).resume();
  });
}

/**
 * Whether a connection to another host has its other end in this network namespace too. The kernel
 * then lists a socket whose remote address is this one's local address (proc_net(5)). For that, it
 * walks its table of all namespaces, which blocks for tens of milliseconds on a large machine.
 */
function endsLocally({ localAddress, localPort, remoteAddress, remotePort }: Socket): boolean {
  if (localPort === undefined || localAddress === remoteAddress) return false;
  const rows = ["tcp", "tcp6"].flatMap(readSockets);
  const own = rows.find(
    ({ local, remote }) => portOf(local) === localPort && portOf(remote) === remotePort,
  );
  // A listener for both families has the IPv4 address at the end of an IPv6 one.
  return own !== undefined && rows.some(({ remote }) => remote.endsWith(own.local));
}

/** The sockets of one of the kernel's tables. Each address is "IP:PORT" in hexadecimal. */
function readSockets(table: string): { local: string; remote: string }[] {
  try {
    const rows = readFileSync(`/proc/net/${table}`, "latin1").matchAll(/^ *\d+: (\S+) (\S+)/gm);
    return Array.from(rows, ([, local = "", remote = ""]) => ({ local, remote }));
  } catch {
    // A kernel without IPv6 has no table for it, and a sandbox can hide both.
    return [];
  }
}

function portOf(address: string): number {
  return Number.parseInt(address.slice(-4), 16);
}
