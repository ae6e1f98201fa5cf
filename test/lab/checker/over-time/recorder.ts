/** Records a round each second. It only observes, and asks Herald for no test. */
import { join } from "node:path";
import { CONTROL_HOST, hostsOf } from "../../../../lab/cluster/hosts.ts";
import { labFolder } from "../../../../lab/cluster/state.ts";
import { CLIENT, type Lab } from "../../../../lab/lab.ts";
import { ClientProgram } from "../../../../lab/observers/client-program.ts";
import { pause } from "../../../../lab/poll.ts";
import { CHECKOUT } from "../../../../lab/programs.ts";
import { ArpClient } from "../../fleet/arp-client.ts";
import { outputOf } from "../../situations/client/wire.ts";
import type { ServedShare } from "../checks.ts";
import type { Round, Said, WatchedService, World } from "./round.ts";

const ROUND_MS = 1_000;

/** A route in the JSON of `ip route`. */
interface Route {
  readonly dst: string;
  readonly gateway?: string;
  readonly nexthops?: readonly { readonly gateway: string }[];
}

/** The observers that a recorder reads. */
interface Observers {
  readonly arp: ArpClient;
  readonly probe: ClientProgram<ServedShare[]>;
  readonly herald: ClientProgram<Said>;
}

/** Observes a lab whose client is also the BGP router. */
export class Recorder {
  /** The finished rounds, the oldest first. */
  readonly rounds: Round[] = [];
  /** What the history has done so far. Each round stores it. */
  world: World = { event: "the start", off: [], silent: [], hasMistake: false, isHidden: false };
  readonly #lab: Lab;
  readonly #services: readonly WatchedService[];
  readonly #observers: Observers;
  readonly #running: Promise<void>;
  #isStopped = false;

  private constructor(lab: Lab, services: readonly WatchedService[], observers: Observers) {
    this.#lab = lab;
    this.#services = services;
    this.#observers = observers;
    this.#running = this.#run();
  }

  static async start(lab: Lab, services: readonly WatchedService[]): Promise<Recorder> {
    const vips = new Set(services.map(({ vip }) => vip));
    const plugin = join(process.env["HERALD_DIST"] ?? join(CHECKOUT, "dist"), "kubectl-herald");
    return new Recorder(lab, services, {
      arp: await ArpClient.start(lab, (address) => vips.has(address)),
      probe: await ClientProgram.start(lab, join(import.meta.dirname, "../probe-program.ts"), []),
      herald: await ClientProgram.start(
        lab,
        join(import.meta.dirname, "said-program.ts"),
        [labFolder(lab.name).kubeconfig, plugin],
        lab.namespace(CONTROL_HOST),
      ),
    });
  }

  async stop(): Promise<void> {
    const { arp, probe, herald } = this.#observers;
    this.#isStopped = true;
    try {
      await this.#running;
    } finally {
      arp[Symbol.dispose]();
      await Promise.all([probe.stop(), herald.stop()]);
    }
  }

  async #run(): Promise<void> {
    const { arp, probe, herald } = this.#observers;
    const onLink = this.#services.filter(({ mode }) => mode === "layer2").map(({ vip }) => vip);
    const targets = this.#services.map(({ vip }) => [{ host: vip, port: 80, protocol: "TCP" }]);
    let stored = Promise.resolve();
    while (!this.#isStopped) {
      const start = { atMs: Date.now(), world: this.world };
      const answers = arp.resolve(onLink);
      const [said, served, routes] = await Promise.all([
        herald.ask(null),
        probe.ask(targets),
        this.#readRoutes(),
        pause(ROUND_MS),
      ]);
      // The last ARP replies are awaited during the next round.
      stored = Promise.all([answers, stored]).then(([replies]) => {
        const wire = this.#services.map(({ key, vip }, index) => {
          const nodes = [...(replies.get(vip) ?? routes.get(vip) ?? [])];
          return [key, { nodes, served: served[index] }];
        });
        this.rounds.push({ ...start, ...said, wire: Object.fromEntries(wire) });
      });
    }
    await stored;
  }

  /** The nodes to which the router sends each address. */
  async #readRoutes(): Promise<Map<string, string[]>> {
    const output = await outputOf(this.#lab, CLIENT, ["ip", "-json", "route"]);
    const hosts = hostsOf(this.#lab.nodes.length);
    return new Map(
      (JSON.parse(output) as Route[]).map((route) => {
        const gateways = (route.nexthops ?? [route]).map(({ gateway }) => gateway);
        const used = hosts.filter(({ ipv4 }) => gateways.includes(ipv4));
        return [route.dst, used.map(({ name }) => name)];
      }),
    );
  }
}
