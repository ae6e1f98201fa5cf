/** The hosts in the network of the reference cluster. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "../../../lab/cluster/cluster.ts";
import type { LabFolder } from "../../../lab/cluster/state.ts";
import { CLIENT } from "../../../lab/lab.ts";
import { LabUnavailable } from "../../../lab/programs.ts";
import { NAME, NODES, addressOf, docker, run } from "./docker.ts";

/**
 * The name of a second client host. Tests flush its neighbor cache before each connection, so that
 * it behaves like a host that has just joined the network.
 */
export const NEWCOMER = "newcomer";

/**
 * The name of a client host in another subnet. Its router is the host `CLIENT`, which has Linux's
 * default settings.
 */
export const REMOTE = "remote";
const REMOTE_NETWORK = {
  subnet: "172.21.0.0/24",
  router: "172.21.0.1",
  host: "172.21.0.2",
} as const;

/** The subnets of Docker's network. They are the same as in the lab. */
const SUBNETS = ["172.20.0.0/16", "fd00:20::/64"] as const;
/** The containers outside the cluster, with the last part of their addresses. */
const CLIENTS = { [CLIENT]: 100, [NEWCOMER]: 101 } as const;
/**
 * The lab's host names that mean Docker's own host here: it has the bridge, and runs the
 * administrator's commands.
 */
const DOCKER_HOST = ["switch", "control"] as const;
const HOSTS: readonly string[] = [...DOCKER_HOST, ...Object.keys(CLIENTS), ...NODES];

/**
 * The containers of the kind cluster and of its clients, with the lab's interface for running
 * programs on hosts and for turning nodes off and on.
 */
export class KindHosts extends Cluster {
  constructor(folder: LabFolder) {
    super(folder, { name: "kind", nodeCount: NODES.length });
  }

  override namespace(host: string): string {
    if (![...HOSTS, REMOTE].includes(host)) throw new LabUnavailable(`There is no host '${host}'.`);
    return `${NAME}.${host}`;
  }

  /** Creates Docker's network. */
  async createNetwork(): Promise<void> {
    const subnets = SUBNETS.map((subnet) => `--subnet=${subnet}`);
    const bridge = `--opt=com.docker.network.bridge.name=${NAME}`;
    await docker("network", "create", "--ipv6", ...subnets, bridge, NAME);
  }

  /** Starts the clients, and lets programs of this machine run in the network of each host. */
  async connect(): Promise<void> {
    // The clients use the nodes' image, so that no other image has to be pulled.
    const image = (await docker("inspect", "--format", "{{.Image}}", NODES[0])).trim();
    for (const [host, number] of Object.entries(CLIENTS)) {
      await docker(
        "run",
        "--detach",
        `--name=${containerOf(host)}`,
        `--network=${NAME}`,
        `--ip=172.20.0.${number}`,
        `--ip6=fd00:20::${number}`,
        "--sysctl=net.ipv4.ip_forward=1",
        "--entrypoint=sleep",
        image,
        "infinity",
      );
    }
    for (const host of HOSTS) await this.#attach(host);
    const addresses = await Promise.all(NODES.map((node) => addressOf(node, "IPAddress")));
    writeFileSync(this.#addressFile, JSON.stringify(addresses));
    this.#useApiServer(NODES[0]);
  }

  /** Creates the host `REMOTE` unless it exists, and the routes that a node loses in a reboot. */
  async connectRemote(): Promise<void> {
    const { subnet, router, host } = REMOTE_NETWORK;
    const ip = async (on: string, command: string): Promise<string> =>
      (await run("ip", ["-n", this.namespace(on), ...command.split(" ")])).stdout;
    for (const node of NODES) {
      await ip(node, `route replace ${subnet} via 172.20.0.${CLIENTS[CLIENT]}`);
    }
    if ((await ip(CLIENT, `route show ${subnet}`)).trim() !== "") return;

    await run("ip", ["netns", "add", this.namespace(REMOTE)]);
    await ip(CLIENT, `link add far up type veth peer name eth0 netns ${this.namespace(REMOTE)}`);
    await ip(CLIENT, `address add ${router}/24 dev far`);
    await ip(REMOTE, `address add ${host}/24 dev eth0`);
    await ip(REMOTE, "link set eth0 up");
    await ip(REMOTE, `route add default via ${router}`);
  }

  /** Removes the clients and the network, whatever is left of them. */
  async disconnect(): Promise<void> {
    const ignore = (): undefined => undefined;
    await docker("rm", "--force", "--volumes", ...Object.keys(CLIENTS).map(containerOf)).catch(
      ignore,
    );
    await docker("network", "rm", NAME).catch(ignore);
    for (const host of [...HOSTS, REMOTE]) {
      await run("ip", ["netns", "delete", this.namespace(host)]).catch(ignore);
    }
  }

  /** The IPv4 address of a node, also while it's down. */
  address(node: string): string {
    const addresses = JSON.parse(readFileSync(this.#addressFile, "utf8")) as string[];
    const address = addresses[indexOf(node)];
    if (address === undefined) throw new LabUnavailable(`There is no node '${node}'.`);
    return address;
  }

  /**
   * Points the administrator's kubeconfig to the API server of the next node, if it uses the one on
   * this node.
   */
  avoid(node: string): void {
    if (!readFileSync(this.folder.kubeconfig, "utf8").includes(this.#server(node))) return;
    this.#useApiServer(NODES[indexOf(node) + 1] ?? NODES[0]);
  }

  /**
   * Turns a node off. Its link goes down first, so that the dying processes can't send any more
   * packets.
   */
  override async powerOff(node: string): Promise<void> {
    this.avoid(node);
    await run("ip", ["-n", this.namespace(node), "link", "set", "eth0", "down"]);
    await docker("kill", node);
  }

  override async restore(node: string): Promise<void> {
    await docker("start", node);
    await this.#attach(node);
    // Newer versions of Docker give a restarted node another MAC address, unlike real hardware. So
    // all hosts must forget the old one.
    for (const host of HOSTS) {
      const flush = ["-n", this.namespace(host), "neighbor", "flush", "to", this.address(node)];
      await run("ip", flush);
    }
  }

  get #addressFile(): string {
    return join(this.folder.path, "addresses.json");
  }

  #server(node: string): string {
    return `server: https://${this.address(node)}:6443`;
  }

  #useApiServer(node: string): void {
    const { kubeconfig } = this.folder;
    const text = readFileSync(kubeconfig, "utf8").replace(/server: .*/, this.#server(node));
    writeFileSync(`${kubeconfig}.new`, text, { mode: 0o600 });
    renameSync(`${kubeconfig}.new`, kubeconfig);
  }

  async #attach(host: string): Promise<void> {
    const pid = DOCKER_HOST.some((name) => name === host)
      ? String(process.pid)
      : (await docker("inspect", "--format", "{{.State.Pid}}", containerOf(host))).trim();
    await run("ip", ["netns", "delete", this.namespace(host)]).catch(() => undefined);
    await run("ip", ["netns", "attach", this.namespace(host), pid]);
  }
}

function containerOf(host: string): string {
  return host in CLIENTS ? `${NAME}-${host}` : host;
}

function indexOf(node: string): number {
  return NODES.findIndex((each) => each === node);
}
