import { cpSync, existsSync, renameSync, rmSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { checkCniPlugins } from "../kubelet/cni-pods.ts";
import type { KubeletCommand } from "../kubelet/main.ts";
import { pause, poll } from "../poll.ts";
import { LabUnavailable, NODE, checkLabPossible } from "../programs.ts";
import { removeCgroups } from "./cgroups.ts";
import {
  startApiServer,
  startControlPlane,
  startControllerManager,
  startEtcd,
  startKubeProxy,
  stopApiServer,
} from "./control-plane.ts";
import { CONTROL_HOST, type Host, MAX_NODES, hostsOf, namespaceOf, nodeNames } from "./hosts.ts";
import { dropApi, dropMatching, clearLinkFaults, setLoss, silenceSwitch } from "./link-faults.ts";
import { buildOverlay } from "./overlay.ts";
import {
  ProcessTable,
  endProcess,
  isSameProcess,
  killNamespace,
  ownIdentity,
  signalProcess,
} from "./processes.ts";
import {
  type LabFolder,
  type LabState,
  labFolder,
  readState,
  removeFolder,
  writeState,
} from "./state.ts";
import {
  buildNetwork,
  flushKernelState,
  healPartition,
  listNamespaces,
  partition,
  podsHost,
  reconfigureHost,
  removeNetwork,
  setCable,
} from "./topology.ts";

const STOP_GRACE_MS = 3000;
const KUBELET_BUDGET_MS = 60_000;

/** A lab on this machine: its directory, its programs, and fault injection. */
export class Cluster {
  readonly folder: LabFolder;
  readonly state: LabState;
  readonly processes: ProcessTable;

  protected constructor(folder: LabFolder, state: LabState) {
    this.folder = folder;
    this.state = state;
    this.processes = new ProcessTable(folder.path);
  }

  /**
   * Creates a lab, and starts its control plane, kube-proxies, and kubelet simulator. First removes
   * the remains of a dead lab with the same name. The nodes become Ready a moment later.
   *
   * @param options Unless the lab is `persistent`, it counts as dead when this process has ended.
   * @throws LabUnavailable when this machine can't run it, or a lab with this name is running.
   */
  static async create(
    name: string,
    nodeCount: number,
    options: { readonly persistent: boolean } & Pick<
      LabState,
      "nodeGraceSeconds" | "apiServerArgs" | "podNetwork" | "kubeProxy" | "ipv6Only"
    >,
  ): Promise<Cluster> {
    const { persistent, ...settings } = options;
    const { podNetwork } = settings;
    if (podNetwork === "overlay") checkCniPlugins();
    const folder = await Cluster.prepareFolder(name, nodeCount);
    const owner = ownIdentity();
    const cluster = new Cluster(folder, { name, nodeCount, ...settings, owner });
    writeState(folder, cluster.state);
    try {
      await buildNetwork(name, cluster.#routedHosts());
      if (podNetwork === "overlay") await buildOverlay(name, hostsOf(nodeCount));
      await startControlPlane(folder, cluster.state, cluster.processes);
      cluster.#startKubeletSimulator();
      for (const node of nodeNames(nodeCount)) {
        startKubeProxy(folder, cluster.state, cluster.processes, node);
      }
      await poll(
        () =>
          cluster.#tellKubelet({ kind: "ping" }).then(
            () => true,
            () => false,
          ),
        { timeoutMs: KUBELET_BUDGET_MS, intervalMs: 50, what: "the kubelet simulator" },
      );
    } catch (error) {
      await cluster.stop();
      // Without an owner, the lab counts as dead, and the next one with this name replaces it.
      writeState(folder, { name, nodeCount });
      throw error;
    }
    writeState(folder, {
      name,
      nodeCount,
      ...settings,
      ...(persistent ? {} : { owner }),
      readyAt: new Date().toISOString(),
    });
    return cluster;
  }

  /**
   * Removes what a dead lab of that name left behind, and returns the directory for the new one.
   *
   * @throws LabUnavailable when this machine cannot run it, or a lab of that name is running.
   */
  protected static async prepareFolder(name: string, nodeCount: number): Promise<LabFolder> {
    checkLabPossible();
    if (!Number.isInteger(nodeCount) || nodeCount < 1 || nodeCount > MAX_NODES) {
      throw new LabUnavailable(`A lab has 1 to ${MAX_NODES} nodes.`);
    }
    const existing = Cluster.find(name);
    if (existing?.isInUse()) {
      throw new LabUnavailable(
        `A lab named '${name}' is already running. ` +
          `Stop it with 'scripts/lab down --name ${name}', or choose another name.`,
      );
    }
    await Cluster.remove(name);
    return labFolder(name);
  }

  /** Finds the lab with this name, running or not. Undefined if it has no directory. */
  static find(name: string): Cluster | undefined {
    const folder = labFolder(name);
    const state = readState(folder);
    return state && new Cluster(folder, state);
  }

  /** Ends a lab and removes its network namespaces and its directory, whatever state it is in. */
  static async remove(name: string): Promise<void> {
    const folder = labFolder(name);
    await Cluster.find(name)?.stop();
    await removeNetwork(name);
    removeFolder(folder);
  }

  /**
   * Whether etcd and the kubelet simulator, whose process is named "player", are running. The API
   * server doesn't count, because a test can stop it on purpose.
   */
  isAlive(): boolean {
    return this.processes.isRunning("etcd") && this.processes.isRunning("player");
  }

  /** Whether the lab is in use: it's running or starting, and its owner is alive. */
  isInUse(): boolean {
    const { owner, readyAt } = this.state;
    return owner === undefined
      ? this.isAlive()
      : isSameProcess(owner) && (readyAt === undefined || this.isAlive());
  }

  /** Ends the lab but leaves its directory, with the logs. */
  async stop(): Promise<void> {
    const records = this.processes.list();
    // First stop the programs that could start others. etcd comes after the API server, so that the
    // logs contain no errors.
    for (const name of ["player", "controller-manager", "apiserver"]) {
      await this.processes.stop(name, 0);
    }
    await Promise.all(
      records.map((record) =>
        endProcess(record, isSameProcess(record) && record.name !== "etcd" ? STOP_GRACE_MS : 0),
      ),
    );
    for (const record of records) this.processes.unregister(record.name);
    await removeNetwork(this.state.name);
    removeCgroups(this.state.name);
  }

  /** Stops the API server and the controller manager, until `startApiServer`. */
  async stopApiServer(): Promise<void> {
    await stopApiServer(this.processes);
  }

  /** Pauses the API server for this time. Its kernel still accepts connections. */
  async stallApiServer(ms: number): Promise<void> {
    const record = this.processes.find("apiserver");
    if (!record || !signalProcess(record, "SIGSTOP")) throw new Error("no API server runs");
    await pause(ms);
    signalProcess(record, "SIGCONT");
  }

  /** Starts the API server and the controller manager again, and waits until the API is ready. */
  async startApiServer(): Promise<void> {
    await startApiServer(this.folder, this.state, this.processes);
    startControllerManager(this.folder, this.state, this.processes);
  }

  /**
   * Backs up etcd.
   *
   * @returns a function that restores the backup without a revision bump, and restarts the
   *   components of Kubernetes, but not Herald
   */
  backUpEtcd(): () => Promise<void> {
    const { folder, state, processes } = this;
    const backup = `${folder.etcd}-backup`;
    const etcd = processes.find("etcd");
    if (!etcd || !signalProcess(etcd, "SIGSTOP")) throw new Error("etcd isn't running");
    cpSync(folder.etcd, backup, { recursive: true });
    signalProcess(etcd, "SIGCONT");
    return async () => {
      await this.stopApiServer();
      await processes.stop("etcd", 0);
      rmSync(folder.etcd, { recursive: true });
      renameSync(backup, folder.etcd);
      startEtcd(folder, state, processes);
      await this.startApiServer();
      for (const node of nodeNames(state.nodeCount)) {
        await processes.stop(`kube-proxy-${node}`, 0);
        startKubeProxy(folder, state, processes, node);
      }
    };
  }

  /**
   * Simulates a power failure: first takes the node's link down, so that no message leaves, and
   * then kills all its processes.
   */
  async powerOff(node: string): Promise<void> {
    this.#expectNode(node);
    await setCable(this.state.name, node, "down");
    await this.killAll(node);
    await this.#tellKubelet({ kind: "kernelStopped", node });
  }

  /**
   * Does what `k3s-killall.sh` does: kills all processes of a node, and deletes its netfilter
   * rules. Its kernel stays on the network.
   */
  async killAll(node: string): Promise<void> {
    this.#expectNode(node);
    await this.#tellKubelet({ kind: "power", node, on: false });
    const { name } = this.state;
    const ofPods = (await listNamespaces(name)).filter((namespace) =>
      namespace.startsWith(namespaceOf(name, podsHost(node))),
    );
    for (const namespace of [namespaceOf(name, node), ...ofPods]) {
      await killNamespace(namespace);
      await flushKernelState(namespace);
    }
  }

  /** Stops a node's kube-proxy until `restore`. Its rules stay. */
  async stopKubeProxy(node: string): Promise<void> {
    this.#expectNode(node);
    await this.processes.stop(`kube-proxy-${node}`, 0);
  }

  /** Stops a node's kubelet from reporting, until `restore`. Pods and kube-proxy continue. */
  async stopKubelet(node: string): Promise<void> {
    this.#expectNode(node);
    await this.#tellKubelet({ kind: "reach", node, on: false });
  }

  /** Stops a node's kubelet and kube-proxy, as `systemctl stop k3s-agent` does. Pods continue. */
  async stopAgent(node: string): Promise<void> {
    await this.stopKubelet(node);
    await this.stopKubeProxy(node);
  }

  /** Kills the speaker of a node with SIGKILL. It then restarts, as a container does. */
  async crashSpeaker(node: string): Promise<void> {
    await this.#tellKubelet({ kind: "speaker", node, action: "crash" });
  }

  /** Stops the speaker of a node with SIGTERM. It doesn't start again until `restore`. */
  async stopSpeaker(node: string): Promise<void> {
    await this.#tellKubelet({ kind: "speaker", node, action: "stop" });
  }

  /**
   * Partitions the network at the switch, so that these nodes can't reach certain other hosts.
   *
   * @param from the hosts that `nodes` can't reach any more. The default is every other host.
   */
  async partition(nodes: readonly string[], from?: readonly string[]): Promise<void> {
    for (const node of nodes) this.#expectNode(node);
    const others = from ?? this.hostNames().filter((host) => !nodes.includes(host));
    for (const host of others) this.#expectHost(host);
    await partition(this.state.name, nodes, others);
    if (!others.includes(CONTROL_HOST)) return;
    for (const node of nodes) await this.#tellKubelet({ kind: "reach", node, on: false });
  }

  /**
   * Pauses the speaker of a node (SIGSTOP) for this time, and returns when it continues.
   *
   * @throws Error when no speaker runs on the node.
   */
  async pauseSpeaker(node: string, ms: number): Promise<void> {
    this.#expectNode(node);
    const record = this.processes.find(`speaker-${node}`);
    if (!record || !signalProcess(record, "SIGSTOP")) throw new Error(`no speaker runs on ${node}`);
    await pause(ms);
    signalProcess(record, "SIGCONT");
  }

  /**
   * Drops all packets between a node and the API server. The connections stay open, but receive
   * nothing.
   */
  async dropApi(node: string): Promise<void> {
    this.#expectNode(node);
    await dropApi(this.state.name, node);
  }

  /**
   * Drops this share of the frames on the links of these hosts, in both directions. The default is
   * all hosts. A share of 0 ends the packet loss.
   */
  async lossPercent(percent: number, hosts: readonly string[] = this.hostNames()): Promise<void> {
    for (const host of hosts) this.#expectHost(host);
    await setLoss(this.state.name, percent, hosts);
  }

  /** Makes the whole switch drop all frames for this time. Returns when the outage has begun. */
  async silenceSwitch(ms: number): Promise<void> {
    await silenceSwitch(this.state.name, this.hostNames(), ms);
  }

  /**
   * Drops the forwarded frames that match one of these nft expressions. An empty list ends this
   * fault.
   */
  async dropMatching(matches: readonly string[]): Promise<void> {
    await dropMatching(this.state.name, matches);
  }

  /**
   * Ends all faults of a node: network, partition, packet loss, power, kube-proxy, speaker. With
   * `kubeProxy: false`, a stopped kube-proxy waits for the next call.
   */
  async restore(node: string, { kubeProxy = true } = {}): Promise<void> {
    this.#expectNode(node);
    const { name } = this.state;
    const speaker = this.processes.find(`speaker-${node}`);
    if (speaker) signalProcess(speaker, "SIGCONT");
    await healPartition(name, node, this.hostNames());
    await clearLinkFaults(name, node);
    await setCable(name, node, "up");
    await reconfigureHost(name, this.#routedHosts(), node);
    if (kubeProxy && !this.processes.isRunning(`kube-proxy-${node}`)) {
      startKubeProxy(this.folder, this.state, this.processes, node);
    }
    await this.#tellKubelet({ kind: "speaker", node, action: "start" });
    await this.#tellKubelet({ kind: "power", node, on: true });
    await this.#tellKubelet({ kind: "reach", node, on: true });
  }

  /** The names of all hosts in the lab's network. */
  hostNames(): string[] {
    return hostsOf(this.state.nodeCount).map((host) => host.name);
  }

  /**
   * Full name of the namespace of a host, of the switch, or of a node's pods (`node1-pods`).
   *
   * @throws LabUnavailable when there is no such host.
   */
  namespace(host: string): string {
    const known = [...this.hostNames(), ...this.hostNames().map(podsHost), "switch"];
    if (!known.includes(host)) {
      throw new LabUnavailable(
        `There is no host '${host}': the lab has ${this.hostNames().join(", ")}.`,
      );
    }
    return namespaceOf(this.state.name, host);
  }

  /** Describes the lab for `scripts/lab status`: a summary, and then one line per program. */
  async status(): Promise<string> {
    const programs = this.processes
      .list()
      .map(
        (record) => `  ${record.name}: ${isSameProcess(record) ? `pid ${record.pid}` : "ended"}`,
      );
    const namespaces = await listNamespaces(this.state.name);
    const health = this.isInUse() ? "running" : "dead; the next 'up' or 'down' cleans it up";
    return [
      `lab ${this.state.name}: ${health}, ${this.state.nodeCount} nodes, ` +
        `${namespaces.length} namespaces, folder ${this.folder.path}`,
      ...programs,
    ].join("\n");
  }

  /**
   * The hosts for which routes are set up. With an overlay, they are returned without their pod
   * ranges, because VXLAN carries that traffic.
   */
  #routedHosts(): Host[] {
    const hosts = hostsOf(this.state.nodeCount, this.state.ipv6Only);
    if (this.state.podNetwork !== "overlay") return hosts;
    return hosts.map(({ name, ipv4, ipv6, mac }) => ({ name, ipv4, ipv6, mac }));
  }

  #startKubeletSimulator(): void {
    const namespace = namespaceOf(this.state.name, CONTROL_HOST);
    this.processes.start({
      name: "player",
      namespace,
      argv: [NODE, join(import.meta.dirname, "../kubelet/main.ts"), this.state.name],
    });
  }

  /**
   * Checks that the lab has this node.
   *
   * @throws LabUnavailable when there is no such node.
   */
  #expectNode(node: string): void {
    const nodes = nodeNames(this.state.nodeCount);
    if (!nodes.includes(node)) {
      throw new LabUnavailable(`There is no node '${node}': the lab has ${nodes.join(", ")}.`);
    }
  }

  #expectHost(host: string): void {
    this.namespace(host);
  }

  /** Sends a command to the kubelet simulator, and waits until it's done. */
  async #tellKubelet(command: KubeletCommand): Promise<void> {
    if (!existsSync(this.folder.kubeletSocket)) {
      throw new Error("the lab's kubelet simulator isn't running");
    }
    const answer = await new Promise<string>((resolve, reject) => {
      const call = request(
        { socketPath: this.folder.kubeletSocket, method: "POST", path: "/" },
        (response) => {
          let text = "";
          response
            .setEncoding("utf8")
            .on("data", (chunk: string) => (text += chunk))
            .on("end", () => resolve(text))
            .on("error", reject);
        },
      );
      call.on("error", reject).end(JSON.stringify(command));
    });
    const { error } = JSON.parse(answer) as { error?: string };
    if (error !== undefined) throw new Error(error);
  }
}
