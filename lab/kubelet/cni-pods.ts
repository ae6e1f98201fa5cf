import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { type Host, namespaceOf } from "../cluster/hosts.ts";
import { killNamespace, nsenterArgv, type ProcessTable } from "../cluster/processes.ts";
import { labFolder } from "../cluster/state.ts";
import { podsHost } from "../cluster/topology.ts";
import { LabUnavailable, searchPath } from "../programs.ts";
import type { BackendCommand } from "./backend-server.ts";
import { type NodePods, type PodPorts, spawnBackendServer } from "./pod-backends.ts";

const run = promisify(execFile);

/** Where Debian's package containernetworking-plugins installs the CNI plugins. */
const CNI_PATH = "/usr/lib/cni";
/** The MTU of a pod: the link's 1500 bytes, minus the headers of VXLAN over IPv6. */
const MTU = 1430;

/**
 * Checks that the CNI plugins are installed.
 *
 * @throws LabUnavailable if they are missing.
 */
export function checkCniPlugins(): void {
  if (existsSync(join(CNI_PATH, "bridge"))) return;
  throw new LabUnavailable(`${CNI_PATH}/bridge is missing. Run 'scripts/setup all'.`);
}

interface Sandbox {
  readonly pod: string;
  readonly ports: PodPorts;
  /** The pod's IP addresses, IPv4 first. */
  readonly addresses: string[];
}

/**
 * The application pods of one node in a lab with an overlay. Each has its own network namespace and
 * server. The CNI plugins `bridge` and `host-local` connect them to `cni0`, as they do for Flannel.
 */
export class CniPods implements NodePods {
  readonly #lab: string;
  readonly #host: Host;
  readonly #processes: ProcessTable;
  readonly #sandboxes = new Map<string, Sandbox>();

  constructor(lab: string, host: Host, processes: ProcessTable) {
    this.#lab = lab;
    this.#host = host;
    this.#processes = processes;
  }

  addressesOf(uid: string): string[] {
    return this.#sandboxes.get(uid)?.addresses ?? [];
  }

  /** Creates a pod's network namespace and starts its server, unless the pod has them already. */
  async serve(uid: string, pod: string, ports: PodPorts): Promise<void> {
    if (this.#sandboxes.has(uid)) return;
    await run("ip", ["netns", "add", this.#namespaceOf(uid)]);
    try {
      const { ips } = JSON.parse(await this.#callPlugin("ADD", uid)) as {
        ips: { address: string }[];
      };
      const addresses = ips.map(({ address }) => address.replace(/\/\d+$/, ""));
      const sandbox = { pod, ports, addresses };
      await this.#startServer(uid, sandbox);
      this.#sandboxes.set(uid, sandbox);
    } catch (error) {
      await this.#remove(uid);
      throw error;
    }
  }

  /** Stops a pod's server, and deletes its network namespace. */
  async release(uid: string): Promise<void> {
    if (this.#sandboxes.delete(uid)) await this.#remove(uid);
  }

  /** Does nothing, because the power failure has already killed the servers. */
  powerOff(): void {}

  /** Deletes the namespaces from before the power failure. Each pod is then served again. */
  async powerOn(): Promise<void> {
    await Promise.all([...this.#sandboxes.keys()].map((uid) => this.release(uid)));
  }

  async #remove(uid: string): Promise<void> {
    await killNamespace(this.#namespaceOf(uid));
    await this.#callPlugin("DEL", uid);
    await run("ip", ["netns", "delete", this.#namespaceOf(uid)]);
  }

  /** Starts the server of a pod, and returns when it listens. */
  async #startServer(uid: string, { pod, ports, addresses }: Sandbox): Promise<void> {
    const node = this.#host.name;
    const endpoints = addresses.flatMap((address) =>
      ports.map((port) => ({ ...port, pod, node, address })),
    );
    const command: BackendCommand = { endpoints };
    const server = spawnBackendServer(this.#processes, pod, this.#namespaceOf(uid));
    server.stdin.write(`${JSON.stringify(command)}\n`);
    await once(server.stdout, "data", { signal: AbortSignal.timeout(60_000) });
  }

  /** Runs the CNI plugin `bridge`, and returns its result in JSON (CNI specification 1.0.0). */
  async #callPlugin(command: "ADD" | "DEL", uid: string): Promise<string> {
    const env = {
      PATH: searchPath(),
      CNI_PATH,
      CNI_COMMAND: command,
      CNI_CONTAINERID: uid,
      CNI_NETNS: `/run/netns/${this.#namespaceOf(uid)}`,
      CNI_IFNAME: "eth0",
    };
    const argv = nsenterArgv(namespaceOf(this.#lab, this.#host.name), [join(CNI_PATH, "bridge")]);
    const call = run("nsenter", argv, { env });
    call.child.stdin?.end(JSON.stringify(this.#networkConfiguration()));
    return (await call).stdout;
  }

  #networkConfiguration(): object {
    const { name, pods } = this.#host;
    return {
      cniVersion: "1.0.0",
      name,
      type: "bridge",
      bridge: "cni0",
      isDefaultGateway: true,
      hairpinMode: true,
      mtu: MTU,
      ipam: {
        type: "host-local",
        dataDir: join(labFolder(this.#lab).path, "cni"),
        ranges: [[{ subnet: pods?.ipv4Range }], [{ subnet: pods?.ipv6Range }]],
      },
    };
  }

  #namespaceOf(uid: string): string {
    return namespaceOf(this.#lab, `${podsHost(this.#host.name)}-${uid.slice(0, 8)}`);
  }
}
