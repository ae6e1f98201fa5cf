import { type ChildProcessWithoutNullStreams, execFile, spawn } from "node:child_process";
import { appendFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { byFamily, type Host, POD_PREFIX_LENGTH, namespaceOf } from "../cluster/hosts.ts";
import { nsenterArgv, type ProcessTable } from "../cluster/processes.ts";
import { podsHost } from "../cluster/topology.ts";
import { NODE } from "../programs.ts";
import type { BackendEndpoint, BackendCommand } from "./backend-server.ts";
import { grantCpuRequest } from "./pod-program.ts";

const run = promisify(execFile);

/**
 * The lowest number of a pod, which is the last part of its addresses. 1 is the gateway, and 254
 * belongs to the pods' network namespace itself.
 */
const FIRST_POD = 2;
const LAST_POD = 253;

/** The ports on which a pod listens. */
export type PodPorts = readonly { readonly port: number; readonly protocol: "TCP" | "UDP" }[];

/** What the kubelet simulator needs to run the application pods of one node, in any pod network. */
export type NodePods = Pick<
  PodBackends,
  "addressesOf" | "serve" | "release" | "powerOff" | "powerOn"
>;

/** An application pod on this node, with the number from which its addresses are derived. */
interface Placed {
  readonly number: number;
  readonly pod: string;
  readonly ports: PodPorts;
}

/** The running server of a node's pods. */
interface BackendServer {
  readonly child: ChildProcessWithoutNullStreams;
  /** Yields a line for each command that the server has carried out, and ends with the server. */
  readonly confirmations: AsyncIterator<string>;
}

/**
 * Starts the server that answers for application pods, in a network namespace. Its record and its
 * log have the name `backend-OWNER`, where the owner is a node or a pod.
 */
export function spawnBackendServer(
  processes: ProcessTable,
  owner: string,
  namespace: string,
): ChildProcessWithoutNullStreams {
  const name = `backend-${owner}`;
  const argv = [NODE, join(import.meta.dirname, "backend-server.ts")];
  // The server needs a session of its own to get its CPU request. Without the request, a busy
  // machine pauses it until its UDP sockets overflow.
  const child = spawn("nsenter", nsenterArgv(namespace, argv), { detached: true });
  child.stderr.on("data", (text) => appendFileSync(processes.logPath(name), String(text)));
  // Writing to a killed server fails here. Its exit is handled separately.
  child.stdin.on("error", () => undefined);
  child.on("error", () => undefined);
  if (child.pid !== undefined) {
    processes.register(name, child.pid, argv);
    grantCpuRequest(child.pid);
  }
  return child;
}

/**
 * Simulates the application pods of one node. They share one network namespace, which has all their
 * addresses, and one server that answers on each of them.
 */
export class PodBackends {
  readonly #lab: string;
  readonly #host: Host;
  readonly #processes: ProcessTable;
  readonly #placed = new Map<string, Placed>();
  #server: BackendServer | undefined;
  #last: Promise<void> = Promise.resolve();
  #powered = true;

  constructor(lab: string, host: Host, processes: ProcessTable) {
    this.#lab = lab;
    this.#host = host;
    this.#processes = processes;
  }

  /** Addresses of a pod, IPv4 first; empty before `serve`. */
  addressesOf(uid: string): string[] {
    const placed = this.#placed.get(uid);
    return placed ? this.#addresses(placed.number) : [];
  }

  /**
   * Gives the pod its addresses, and returns when it answers on them.
   *
   * @param pod name in the answers. `preferred` is the IPv4 address that the API already shows.
   * @throws Error when the node has no free address.
   */
  serve(uid: string, pod: string, ports: PodPorts, preferred?: string): Promise<void> {
    return this.#serialize(async () => {
      if (this.#placed.has(uid)) return;
      const number = this.#freeNumber(preferred);
      await this.#addAddresses([number]);
      this.#placed.set(uid, { number, pod, ports });
      await this.#sendEndpoints();
    });
  }

  /** Stops answering for a pod, and removes its addresses. */
  release(uid: string): Promise<void> {
    return this.#serialize(async () => {
      const placed = this.#placed.get(uid);
      if (!placed) return;
      this.#placed.delete(uid);
      await this.#sendEndpoints();
      await this.#ip(this.#addressLines("del", placed.number)).catch(() => undefined);
    });
  }

  /** Forgets the server, which the node's power failure has already killed. */
  powerOff(): void {
    this.#powered = false;
    this.#server = undefined;
  }

  /** Restores the pods' addresses, and starts their server again. */
  powerOn(): Promise<void> {
    this.#powered = true;
    return this.#serialize(async () => {
      await this.#addAddresses([...this.#placed.values()].map((placed) => placed.number));
      await this.#sendEndpoints();
    });
  }

  /**
   * Runs a change after all earlier ones have ended. So an address exists before a server listens
   * on it, and is removed before another pod gets it.
   */
  #serialize(change: () => Promise<void>): Promise<void> {
    const done = this.#last.then(change);
    this.#last = done.catch(() => undefined);
    return done;
  }

  async #sendEndpoints(): Promise<void> {
    if (!this.#powered || (!this.#server && this.#placed.size === 0)) return;
    this.#server ??= this.#startServer();
    const command: BackendCommand = { endpoints: this.#endpoints() };
    this.#server.child.stdin.write(`${JSON.stringify(command)}\n`);
    // As with a readiness probe, a pod isn't Ready until it listens, however busy the machine is.
    await this.#server.confirmations.next();
  }

  #startServer(): BackendServer {
    const { name } = this.#host;
    const child = spawnBackendServer(this.#processes, name, namespaceOf(this.#lab, podsHost(name)));
    const confirmations = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    child.on("exit", () => {
      if (this.#server?.child !== child) return;
      this.#server = undefined;
      setTimeout(() => void this.#serialize(() => this.#sendEndpoints()), 500);
    });
    return { child, confirmations };
  }

  #endpoints(): BackendEndpoint[] {
    return [...this.#placed.values()].flatMap((placed) =>
      this.#addresses(placed.number).flatMap((address) =>
        placed.ports.map((port) => ({
          pod: placed.pod,
          node: this.#host.name,
          address,
          port: port.port,
          protocol: port.protocol,
        })),
      ),
    );
  }

  #freeNumber(preferred: string | undefined): number {
    const taken = new Set([...this.#placed.values()].map((placed) => placed.number));
    const asked = preferred?.startsWith(this.#host.pods?.ipv4Prefix ?? " ")
      ? Number(preferred.split(".")[3])
      : 0;
    if (asked >= FIRST_POD && asked <= LAST_POD && !taken.has(asked)) return asked;
    for (let number = FIRST_POD; number <= LAST_POD; number += 1) {
      if (!taken.has(number)) return number;
    }
    throw new Error(`${this.#host.name} has no address left for a pod`);
  }

  #addresses(number: number): string[] {
    const { pods } = this.#host;
    return byFamily(this.#host, `${pods?.ipv4Prefix}${number}`, `${pods?.ipv6Prefix}${number}`);
  }

  async #addAddresses(numbers: readonly number[]): Promise<void> {
    await this.#ip(numbers.flatMap((number) => this.#addressLines("replace", number)));
  }

  #addressLines(verb: "replace" | "del", number: number): string[] {
    const lengths = byFamily<number>(this.#host, POD_PREFIX_LENGTH.ipv4, POD_PREFIX_LENGTH.ipv6);
    // Without "nodad", a new IPv6 address is tentative for a moment, even with accept_dad=0, and
    // the pod's server can't listen on it.
    return this.#addresses(number).map(
      (ip, index) => `addr ${verb} ${ip}/${lengths[index]} dev eth0${isIPv6(ip) ? " nodad" : ""}`,
    );
  }

  async #ip(lines: readonly string[]): Promise<void> {
    if (lines.length === 0) return;
    const child = run("ip", [
      "-n",
      namespaceOf(this.#lab, podsHost(this.#host.name)),
      "-force",
      "-batch",
      "-",
    ]);
    child.child.stdin?.end(`${lines.join("\n")}\n`);
    await child;
  }
}
