import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { type Host, hostsOf } from "../../../lab/cluster/hosts.ts";
import { nsenterArgv } from "../../../lab/cluster/processes.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { inNetworkNamespace } from "../../../lab/network-namespace.ts";
import { pause, poll } from "../../../lab/poll.ts";
import { programPath } from "../../../lab/programs.ts";
import { parseIpAddress } from "../../../lib/net/ip-address.ts";
import { encodeNeighborRequest, subnetOf } from "../../../speaker/layer2/neighbor-frames.ts";
import { openArpSocket, type PacketSocket } from "../../../speaker/linux/sockets/packet-socket.ts";
import { parseMacAddress } from "../../../speaker/wire/mac-address.ts";
import { outputOf } from "../situations/client/wire.ts";

/**
 * The rate of the client's ARP requests. Every speaker reads every request, so a faster client
 * would be the largest load in the lab.
 */
const REQUESTS = { count: 20, everyMs: 100 } as const;
/** How long the client waits for ARP replies. A real host repeats its request after this time. */
const REPLY_MS = 1000;
const LISTEN_BUDGET_MS = 60_000;

/** A tcpdump filter for gratuitous ARPs and ARP replies. */
const FILTER = "arp and (arp[14:4] = arp[24:4] or arp[6:2] = 2)";
const REQUEST_LINE = /^(?<time>\S+) (?<mac>\S+) > .* tell (?<vip>[\d.]+)/;
const REPLY_LINE = /^(?<time>\S+) .* Reply (?<vip>[\d.]+) is-at (?<mac>[\da-f:]+)/;

/** A change of the node that the client's ARP cache has for a VIP. */
export interface Move {
  /** When the ARP frame arrived, in Unix milliseconds. */
  readonly atMs: number;
  readonly vip: string;
  /** The previous node. Undefined if this is the VIP's first leader. */
  readonly from: string | undefined;
  readonly to: string;
}

/** A client that follows the leaders of many IPv4 VIPs, from gratuitous ARPs and ARP replies. */
export class ArpClient implements Disposable {
  /** The client's ARP cache: for each VIP, the node that the latest ARP frame named. */
  readonly cache: Map<string, string> = new Map();
  readonly moves: Move[] = [];
  readonly #isVip: (address: string) => boolean;
  readonly #hosts: readonly Host[];
  readonly #socket: PacketSocket;
  readonly #tcpdump: ChildProcess;
  /** For each call of `resolve` in progress, the nodes that have answered so far, by VIP. */
  readonly #answers = new Set<Map<string, Set<string>>>();
  #errors = "";

  private constructor(lab: Lab, interfaceIndex: number, isVip: (address: string) => boolean) {
    const namespace = lab.namespace(CLIENT);
    this.#isVip = isVip;
    this.#hosts = hostsOf(lab.nodes.length);
    this.#socket = inNetworkNamespace(namespace, () => openArpSocket(interfaceIndex));
    // tcpdump reads the frames, because it has the kernel's timestamps, and a buffer that is large
    // enough for the announcements of all VIPs.
    const options = ["-i", "eth0", "-l", "-e", "-n", "-tt", "-s", "64", "-B", "32768"];
    const argv = [programPath("tcpdump"), ...options, "--immediate-mode", FILTER];
    const tcpdump = spawn("nsenter", nsenterArgv(namespace, argv));
    createInterface({ input: tcpdump.stdout }).on("line", (line) => this.#read(line));
    tcpdump.stderr.setEncoding("utf8").on("data", (text: string) => (this.#errors += text));
    this.#tcpdump = tcpdump;
  }

  /** Starts the client, and returns when its capture is running. */
  static async start(lab: Lab, isVip: (address: string) => boolean): Promise<ArpClient> {
    const link = await outputOf(lab, CLIENT, ["ip", "-oneline", "link", "show", "eth0"]);
    const client = new ArpClient(lab, Number.parseInt(link), isVip);
    await poll(() => client.#errors.includes("listening on"), {
      timeoutMs: LISTEN_BUDGET_MS,
      what: "tcpdump to listen",
    });
    return client;
  }

  /**
   * Broadcasts one ARP request for each VIP. Returns, by VIP, the nodes that answer or announce it
   * until `REPLY_MS` after the last request.
   */
  async resolve(vips: readonly string[]): Promise<Map<string, Set<string>>> {
    const answers = new Map(vips.map((vip) => [vip, new Set<string>()]));
    this.#answers.add(answers);
    for (const [index, vip] of vips.entries()) {
      if (index > 0 && index % REQUESTS.count === 0) await pause(REQUESTS.everyMs);
      this.#socket.send(this.#requestFor(vip));
    }
    await pause(REPLY_MS);
    this.#answers.delete(answers);
    return answers;
  }

  [Symbol.dispose](): void {
    this.#tcpdump.kill();
    this.#socket.close();
  }

  #requestFor(vip: string): Uint8Array {
    const host = this.#hosts.find(({ name }) => name === CLIENT);
    assert.ok(host);
    const request = encodeNeighborRequest({
      target: parseIpAddress(vip),
      mac: parseMacAddress(host.mac),
      subnets: [subnetOf(parseIpAddress(host.ipv4), 16)],
      to: undefined,
    });
    assert.ok(request);
    return request;
  }

  #read(line: string): void {
    const { time, vip, mac } = (REPLY_LINE.exec(line) ?? REQUEST_LINE.exec(line))?.groups ?? {};
    if (vip === undefined || mac === undefined || !this.#isVip(vip)) return;
    const node = this.#hosts.find((host) => host.mac === mac)?.name ?? mac;
    for (const answers of this.#answers) answers.get(vip)?.add(node);
    const from = this.cache.get(vip);
    if (from === node) return;
    this.cache.set(vip, node);
    this.moves.push({ atMs: Number(time) * 1000, vip, from, to: node });
  }
}
