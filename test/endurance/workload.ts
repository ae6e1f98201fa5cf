/** The everyday work of a speaker and a controller, in equal rounds. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { openSync } from "node:fs";
import http, { type IncomingMessage } from "node:http";
import https, { type RequestOptions } from "node:https";
import { text } from "node:stream/consumers";
import { readToken } from "../../lab/cluster/control-plane.ts";
import { labFolder } from "../../lab/cluster/state.ts";
import { CLIENT, type Lab } from "../../lab/lab.ts";
import { METRICS_PORT } from "../../lab/observers/metrics.ts";
import { pause } from "../../lab/poll.ts";
import { NODE } from "../../lab/programs.ts";
import { enterNetworkNamespace } from "../../speaker/linux/libc.ts";
import { PATIENCE_MS } from "../patience.ts";
import type { Work } from "./growth.ts";
import { type ObservedProcess, VIPS } from "./installation.ts";
import type { Command } from "./preload.ts";

/** The least work that each program on the busy node must do in a round. */
export const REQUIRED_WORK = {
  speaker: {
    seconds: 480,
    pings: 100,
    watches: 10,
    probes: 300,
    scrapes: 40,
    updates: 40,
    interfaces: 10,
    arpReplies: 300,
    ndpReplies: 300,
    gossip: 200,
    bfd: 200,
    bgp: 80,
    connectionTests: 8,
  },
  controller: {
    seconds: 480,
    pings: 500,
    watches: 10,
    probes: 300,
    scrapes: 40,
    updates: 40,
    leaseWrites: 24,
    webhooks: 10,
  },
} satisfies Record<string, Work>;

/** The frames from the busy node that the switch counts, in the syntax of nftables. */
const FRAMES = {
  arpReplies: "arp operation reply arp saddr ip 172.20.5.0/24",
  ndpReplies: "icmpv6 type nd-neighbor-advert",
  gossip: "udp dport 7947",
  bfd: "udp dport 3784",
  bgp: "tcp dport 179 tcp flags psh",
  connectionTests: "ip daddr 172.20.5.0/24 tcp flags == syn",
};
const HEALTH_PORTS = [17472, 17473];
/** The options of a request that reuses its connection. */
const KEEP_ALIVE = { agent: new https.Agent({ keepAlive: true }), localAddress: undefined };

/** A pod's interface comes and goes, and a router advertisement renews an address. */
const INTERFACE_CHANGES = `link add cali1 up type veth peer name cali2
address replace fd00:21::1/64 dev eth0 nodad valid_lft 900 preferred_lft 900
link delete cali1
`;

/** Gives work to all processes. Probes, scrapes, and the like go to only one, busy node. */
export class Workload {
  readonly #lab: Lab;
  readonly #node: string;
  readonly #processes: readonly ObservedProcess[];
  readonly #done = { updates: 0, interfaces: 0, webhooks: 0 };
  #requests = 0;

  constructor(lab: Lab, busyNode: string, processes: readonly ObservedProcess[]) {
    this.#lab = lab;
    this.#node = busyNode;
    this.#processes = processes;
  }

  /** Starts to count frames, and moves this process into the busy node's network namespace. */
  async start(): Promise<void> {
    const rules = Object.entries(FRAMES).map(
      ([name, match]) => `iifname ${this.#node} ${match} counter comment "${name}";`,
    );
    const chain = `chain frames { type filter hook prerouting priority 0; ${rules.join(" ")} }`;
    await this.#run("switch", ["nft", `table bridge work { ${chain}; }`]);
    enterNetworkNamespace(openSync(`/run/netns/${this.#lab.namespace(this.#node)}`, "r"));
  }

  /**
   * Runs a round, and returns the work so far that can be counted from outside the processes.
   *
   * @throws Error if a request or a command fails
   */
  async round(): Promise<Work> {
    await Promise.all([this.#workPacketThreads(), this.#workMainThreads()]);
    const table = await this.#run("switch", ["nft", "list table bridge work"]);
    const counters = table.matchAll(/packets (\d+) .* comment "(\w+)"/g);
    const frames = Object.fromEntries(counters.map(([, count, name]) => [name, Number(count)]));
    return { ...this.#done, ...frames };
  }

  /** Each request wakes the packet threads and advances their clocks, for more gossip and BFD. */
  async #workPacketThreads(): Promise<void> {
    const program = `${import.meta.dirname}/neighbor-program.ts`;
    await this.#tellAll({ kind: "accelerate", ms: 15 });
    await this.#run(CLIENT, [NODE, program, "5000", ...VIPS]);
    await this.#tellAll({ kind: "accelerate", ms: 0 });
  }

  async #workMainThreads(): Promise<void> {
    // The steps are shorter than the Lease, and the pause lets the standby see each renewal.
    await repeat(48, () => Promise.all([this.#tellAll({ kind: "skip", ms: 10_000 }), pause(130)]));
    await repeat(150, async () => {
      for (const path of ["healthz", "readyz"]) {
        await Promise.all(
          HEALTH_PORTS.map((port) => this.#send(`http://127.0.0.1:${port}/${path}`)),
        );
      }
    });
    for (const port of Object.values(METRICS_PORT)) {
      const url = `https://127.0.0.1:${port}/metrics`;
      await repeat(20, () => this.#send(url));
      await repeat(20, () => this.#send(url, KEEP_ALIVE));
    }
    await repeat(10, () => this.#callWebhook());
    await repeat(20, async (index) => {
      const labels = { serial: String(index) };
      await this.#update(`/api/v1/nodes/${this.#node}`, { metadata: { labels } });
      const endpoint = { addresses: [`10.244.9.${index + 1}`], conditions: { ready: false } };
      await this.#update("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/changing", {
        endpoints: [{ ...endpoint, nodeName: this.#node }],
      });
    });
    await repeat(10, async () => {
      await this.#run(this.#node, ["ip", "-batch", "-"], INTERFACE_CHANGES);
      this.#done.interfaces++;
    });
  }

  async #callWebhook(): Promise<void> {
    const metadata = { name: "new", namespace: "metallb-system" };
    const spec = { addresses: ["172.20.6.0/24"] };
    const object = { apiVersion: "metallb.io/v1beta1", kind: "IPAddressPool", metadata, spec };
    const request = { uid: "1", operation: "CREATE", ...metadata, object };
    const answer = await this.#send(
      "https://127.0.0.1:9443/validate-metallb-io-v1beta1-ipaddresspool",
      { method: "POST", headers: { "content-type": "application/json" } },
      { apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview", request },
    );
    assert.match(answer, /"allowed":true/);
    this.#done.webhooks++;
  }

  async #update(path: string, patch: object): Promise<void> {
    const headers = { "content-type": "application/merge-patch+json" };
    const options = { method: "PATCH", headers, ...KEEP_ALIVE };
    await this.#send(`https://172.20.0.2:6443${path}`, options, patch);
    this.#done.updates++;
  }

  /** Sends a request, by default on a new connection, and returns the body of the response. */
  async #send(url: string, options: RequestOptions = {}, body?: object): Promise<string> {
    const request = (url.startsWith("https") ? https : http).request(url, {
      agent: false,
      // The source address changes, because Herald's ports limit the rate of each client.
      localAddress: `127.0.0.${1 + (this.#requests++ % 50)}`,
      rejectUnauthorized: false,
      signal: AbortSignal.timeout(PATIENCE_MS),
      ...options,
    });
    request.setHeader("authorization", `Bearer ${readToken(labFolder(this.#lab.name))}`);
    request.end(JSON.stringify(body));
    const [response] = (await once(request, "response")) as [IncomingMessage];
    const answer = await text(response);
    assert.equal(response.statusCode, 200, `${url}: ${answer}`);
    return answer;
  }

  async #run(host: string, argv: readonly string[], input = ""): Promise<string> {
    const { code, stdout, stderr } = await this.#lab.exec(host, argv, { input });
    assert.equal(code, 0, `${argv.join(" ")}: ${stderr}`);
    return stdout;
  }

  #tellAll(command: Command): Promise<unknown> {
    return Promise.all(this.#processes.map((each) => each.ask(command)));
  }
}

async function repeat(count: number, action: (index: number) => Promise<unknown>): Promise<void> {
  for (let index = 0; index < count; index++) await action(index);
}
