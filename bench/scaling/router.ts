/** BIRD as the router of the nodes. It only collects routes. */
import { once } from "node:events";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { CLIENT_HOST } from "../../lab/cluster/hosts.ts";
import { grantCpuRequest } from "../../lab/kubelet/pod-program.ts";
import { poll } from "../../lab/poll.ts";
import type { Testbed } from "./testbed.ts";

/** The autonomous systems of the nodes and of the router. */
export const ASN = { nodes: 64512, router: 64513 } as const;
const TIMEOUT_MS = 600_000;

/** Runs BIRD on the client's host, and reads its routes through its control socket. */
export class Router {
  readonly #testbed: Testbed;
  readonly #socket: Socket;

  private constructor(testbed: Testbed, socket: Socket) {
    this.#testbed = testbed;
    this.#socket = socket;
  }

  static async start(testbed: Testbed): Promise<Router> {
    const [config, control] = ["conf", "ctl"].map((ending) =>
      join(testbed.folder.path, `bird.${ending}`),
    ) as [string, string];
    const { ipv4 } = testbed.host(CLIENT_HOST);
    const sessions = testbed.nodes.map(
      (node) => `protocol bgp ${node.name} {
        local ${ipv4} as ${ASN.router};
        neighbor ${node.ipv4} as ${ASN.nodes};
        passive on;
        connect delay time 0;
        ipv4 { import all; export none; };
      }`,
    );
    writeFileSync(config, [`router id ${ipv4};`, "protocol device {}", ...sessions].join("\n"));
    rmSync(control, { force: true });
    const { pid } = testbed.processes.start({
      name: "bird",
      namespace: testbed.namespace(CLIENT_HOST),
      argv: ["bird", "-f", "-c", config, "-s", control],
    });
    grantCpuRequest(pid);
    await poll(async () => existsSync(control), { timeoutMs: 10_000, what: "BIRD's socket" });
    const router = new Router(testbed, connect(control).setEncoding("utf8"));
    await router.#reply();
    return router;
  }

  /** Waits until this many prefixes have a route, and returns that time (Unix milliseconds). */
  async untilPrefixes(count: number): Promise<number> {
    const hasAll = async (): Promise<boolean> => {
      const reply = await this.#ask("show route table master4 count");
      return Number(/for (\d+) networks/.exec(reply)?.[1]) >= count;
    };
    await poll(hasAll, { timeoutMs: TIMEOUT_MS, intervalMs: 20, what: "all routes" });
    return Date.now();
  }

  /** Waits until the address has no host route, and returns that time (Unix milliseconds). */
  async untilWithdrawn(address: string): Promise<number> {
    const isGone = async (): Promise<boolean> =>
      (await this.#ask(`show route ${address}/32`)).includes("not found");
    await poll(isGone, { timeoutMs: TIMEOUT_MS, intervalMs: 1, what: "the end of a route" });
    return Date.now();
  }

  stop(): Promise<void> {
    this.#socket.destroy();
    return this.#testbed.processes.stop("bird", 0);
  }

  #ask(command: string): Promise<string> {
    this.#socket.write(`${command}\n`);
    return this.#reply();
  }

  /** Reads a reply. Its last line has a space after the code, and the others have a hyphen. */
  async #reply(): Promise<string> {
    let text = "";
    while (!/^\d{4} .*\n/m.test(text)) text += String((await once(this.#socket, "data"))[0]);
    return text;
  }
}
