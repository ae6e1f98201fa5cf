import { spawn } from "node:child_process";
import { mkdirSync, readFileSync, readdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { Cluster } from "./cluster/cluster.ts";
import { apiGetArgv } from "./cluster/control-plane.ts";
import {
  type HeraldOptions,
  CRD_FOLDER,
  checkHeraldBuilt,
  heraldNamespace,
  HERALD_SELECTOR,
  heraldWorkloads,
  writeExcludedInterfaces,
} from "./cluster/herald-workloads.ts";
import { CLIENT_HOST, hostsOf, nodeNames } from "./cluster/hosts.ts";
import { nsenterArgv } from "./cluster/processes.ts";
import type { PodNetwork } from "./cluster/state.ts";
import type { BackendAnswer } from "./kubelet/backend-server.ts";
import { HERALD_NAMESPACE } from "./kubelet/pods.ts";
import { type Capture, startCapture } from "./observers/capture.ts";
import { poll } from "./poll.ts";
import { checkLabPossible, programPath, searchPath } from "./programs.ts";

export type { BackendAnswer } from "./kubelet/backend-server.ts";
export type { Capture } from "./observers/capture.ts";
export { poll } from "./poll.ts";

/**
 * The default timeout of a command. It's this long because on a busy machine, Helm has had to wait
 * for an API server that got no CPU time.
 */
const COMMAND_BUDGET_MS = 300_000;
/** Extra time before arping gives up, because a busy machine can pause it. */
const ARPING_GRACE_SECONDS = 10;

/** The path of the kubectl plugin, which `scripts/build.ts` builds. */
const PLUGIN = join(import.meta.dirname, "../dist/kubectl-herald");

/** The result of a command in the lab. */
export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Options for a command in the lab. */
export interface CommandOptions {
  readonly input?: string;
  /** Time after which the command is killed. The default is 300 s. */
  readonly timeoutMs?: number;
}

/** Options for a new lab. */
export interface LabOptions {
  readonly name?: string;
  readonly nodes?: number;
  /** Whether the lab keeps running after this process has ended. The default is false. */
  readonly persistent?: boolean;
  /** Time until a Node that doesn't renew its Lease becomes NotReady. The default is 20 s. */
  readonly nodeGraceSeconds?: number;
  /** More flags for kube-apiserver. */
  readonly apiServerArgs?: readonly string[];
  readonly podNetwork?: PodNetwork;
  /** If true, hosts, pods, and Services have no IPv4 addresses. */
  readonly ipv6Only?: boolean;
  /**
   * Whether the nodes run kube-proxy, as they do by default. Without it, they answer ARP for VIPs,
   * but forward nothing.
   */
  readonly kubeProxy?: boolean;
}

/** Why no lab can run on this machine, as a sentence; undefined when one can. */
export function whyNoLab(): string | undefined {
  try {
    checkLabPossible();
    return undefined;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/** The lab: real Kubernetes in network namespaces, with simulated kubelets. */
export class Lab {
  /** The bridge of the nodes, in the namespace `switch`. */
  readonly bridge: string = "br0";
  protected readonly cluster: Cluster;
  readonly #captures: Capture[] = [];

  protected constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /**
   * Starts a lab, and waits until its Nodes are Ready.
   *
   * @param options By default, `nodes` is 3 and `name` is `lab`. If this process is killed, the
   *   next `up` with the same name removes the lab, unless it's `persistent`.
   * @throws LabUnavailable when this machine can't run one, or one with this name is running.
   */
  static async up(options: LabOptions = {}): Promise<Lab> {
    const lab = new Lab(
      await Cluster.create(options.name ?? "lab", options.nodes ?? 3, {
        persistent: options.persistent ?? false,
        nodeGraceSeconds: options.nodeGraceSeconds,
        apiServerArgs: options.apiServerArgs ?? [],
        podNetwork: options.podNetwork,
        ipv6Only: options.ipv6Only,
        kubeProxy: options.kubeProxy,
      }),
    );
    try {
      await lab.waitForNodes();
    } catch (error) {
      await lab.down({ failed: true });
      throw error;
    }
    return lab;
  }

  /** The lab of that name that is running; undefined when there is none. */
  static find(name: string): Lab | undefined {
    const cluster = Cluster.find(name);
    return cluster?.isAlive() ? new Lab(cluster) : undefined;
  }

  get name(): string {
    return this.cluster.state.name;
  }

  /** Names of the Nodes: node1, node2, ... */
  get nodes(): readonly string[] {
    return nodeNames(this.cluster.state.nodeCount);
  }

  /** Directory with one log per program: `speaker-node1.log`, `apiserver.log`, and so on. */
  get logFolder(): string {
    return this.cluster.folder.logs;
  }

  /** Full name of a host's network namespace, for `nsenter --net=/run/netns/...`. */
  namespace(host: string): string {
    return this.cluster.namespace(host);
  }

  /**
   * Runs kubectl as the lab's administrator and returns its output.
   *
   * @throws Error with kubectl's message when it fails.
   */
  async kubectl(args: readonly string[], options: CommandOptions = {}): Promise<string> {
    const argv = [
      programPath("kubectl"),
      `--kubeconfig=${this.cluster.folder.kubeconfig}`,
      ...args,
    ];
    const result = await this.exec("control", argv, options);
    if (result.code !== 0) throw new Error(`kubectl ${args.join(" ")}: ${result.stderr.trim()}`);
    return result.stdout;
  }

  /**
   * Runs `kubectl herald` as the lab's administrator. An error of the command is a result, not an
   * exception.
   */
  herald(args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
    // The plugin calls kubectl.
    const path = `PATH=${dirname(programPath("kubectl"))}:${searchPath()}`;
    return this.exec(
      "control",
      ["env", path, PLUGIN, ...args, `--kubeconfig=${this.cluster.folder.kubeconfig}`],
      options,
    );
  }

  /** Applies objects in YAML or JSON, separated by `---` lines. */
  async apply(yaml: string): Promise<void> {
    await this.kubectl(["apply", "-f", "-"], { input: yaml });
  }

  /**
   * Reads one object from the API server, with kubectl.
   *
   * @throws Error when there is no such object.
   */
  async get(kind: string, namespace: string, name: string): Promise<unknown> {
    return JSON.parse(await this.kubectl(["get", kind, name, "-n", namespace, "-o", "json"]));
  }

  /**
   * Sends a GET request for a path such as `/api/v1/nodes` to the API server, and returns the
   * parsed response. Tests poll with this method, because curl needs far less CPU time than
   * kubectl.
   *
   * @throws Error when the request fails.
   */
  async read(path: string): Promise<unknown> {
    const { code, stdout, stderr } = await this.exec(
      "control",
      apiGetArgv(this.cluster.folder, path),
    );
    if (code !== 0) throw new Error(`GET ${path}: ${stderr.trim()} ${stdout}`);
    return JSON.parse(stdout);
  }

  /** Runs a command on a host. An error of the command is a result, not an exception. */
  exec(
    host: string,
    argv: readonly string[],
    options: CommandOptions = {},
  ): Promise<CommandResult> {
    return runCommand(nsenterArgv(this.namespace(host), argv), options);
  }

  /**
   * Sends ARP requests for an IPv4 address, and returns the MACs in the answers, in lower case.
   * Empty if there was no answer. Takes up to a second per request.
   */
  async arping(
    host: string,
    address: string,
    options: { readonly count?: number } = {},
  ): Promise<string[]> {
    const { count = 1 } = options;
    const { stdout } = await this.exec(host, [
      programPath("arping"),
      "-i",
      "eth0",
      "-c",
      String(count),
      "-W",
      "0.3",
      "-w",
      String(count + ARPING_GRACE_SECONDS),
      "-r",
      address,
    ]);
    return stdout
      .split("\n")
      .map((line) => line.trim().toLowerCase())
      .filter((line) => /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/.test(line));
  }

  /**
   * Sends an HTTP request from a host over a new connection, and returns the answer of the pod.
   *
   * @throws Error when there is no answer within 5 s, or it isn't from one of the lab's pods.
   */
  async curl(host: string, url: string): Promise<BackendAnswer> {
    const result = await this.exec(host, [
      programPath("curl"),
      "-sS",
      "-g",
      "--max-time",
      "5",
      url,
    ]);
    if (result.code !== 0) throw new Error(`curl ${url} from ${host}: ${result.stderr.trim()}`);
    return JSON.parse(result.stdout) as BackendAnswer;
  }

  /**
   * Starts a capture on an interface of a host, by default eth0.
   *
   * @param filter in tcpdump's syntax.
   * @returns when tcpdump is ready. `stop` returns one line of text per frame.
   */
  async capture(host: string, filter: string, device?: string): Promise<Capture> {
    const capture = await startCapture({
      namespace: this.namespace(host),
      host,
      filter,
      folder: this.cluster.folder.captures,
      ...(device === undefined ? {} : { device }),
    });
    this.#captures.push(capture);
    return capture;
  }

  /** MAC of a host's eth0, in lower case with colons. */
  async nodeMac(node: string): Promise<string> {
    const host = hostsOf(this.nodes.length).find((candidate) => candidate.name === node);
    if (!host) throw new Error(`there is no host ${node}`);
    return host.mac;
  }

  /** Applies Herald's CRDs and workloads, and doesn't wait for their pods. */
  async applyHerald(options: HeraldOptions = {}): Promise<void> {
    checkHeraldBuilt();
    await this.apply(JSON.stringify(heraldNamespace()));
    await this.kubectl(["apply", "--server-side", "--force-conflicts", "-f", CRD_FOLDER]);
    await this.kubectl(["wait", "--for=condition=Established", "--timeout=90s", "-f", CRD_FOLDER], {
      timeoutMs: 95_000,
    });
    const controllers = this.#controllerCount(options);
    const excluded = writeExcludedInterfaces(this.cluster.folder.path);
    const env = { HERALD_EXCLUDEL2: excluded, ...options.env };
    const items = heraldWorkloads({ ...options, controllers, env });
    await this.apply(JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  }

  /** Applies Herald's CRDs and workloads, and waits until every pod of them is Ready. */
  async startHerald(
    options: HeraldOptions = {},
    say: (line: string) => void = () => undefined,
  ): Promise<void> {
    await this.applyHerald(options);
    try {
      await this.#waitForHerald(this.#controllerCount(options), say);
    } catch (error) {
      throw new Error(
        `${error instanceof Error ? error.message : String(error)}\n${this.#lastLogLines()}`,
        { cause: error },
      );
    }
  }

  #controllerCount({ controllers }: HeraldOptions): number {
    // Two controllers on one node would use the same ports.
    return controllers ?? Math.min(2, this.nodes.length);
  }

  async #waitForHerald(controllers: number, say: (line: string) => void): Promise<void> {
    let said = "";
    await poll(
      async () => {
        const text = await this.kubectl([
          "get",
          "pods",
          "-n",
          HERALD_NAMESPACE,
          `--selector=${HERALD_SELECTOR}`,
          "-o",
          "jsonpath={range .items[*]}{.metadata.labels.app\\.kubernetes\\.io/component} " +
            `{.status.conditions[?(@.type=="Ready")].status}{"\\n"}{end}`,
        ]);
        const pods = text.split("\n").filter((line) => line !== "");
        const ready = (component: string): number =>
          pods.filter((line) => line === `${component} True`).length;
        const readyControllers = ready("controller");
        const readySpeakers = ready("speaker");
        const line = `controllers ready: ${readyControllers}, speakers ready: ${readySpeakers}`;
        if (line !== said) say(line);
        said = line;
        return readyControllers === controllers && readySpeakers >= this.nodes.length;
      },
      {
        timeoutMs: 120_000,
        intervalMs: 300,
        what: `Herald's pods to be Ready (logs in ${this.logFolder})`,
      },
    );
  }

  /** The last line in the log of each of Herald's programs, for error messages. */
  #lastLogLines(): string {
    const files = readdirSync(this.logFolder)
      .filter((file) => /^(controller|speaker)-node/.test(file))
      .sort();
    return files
      .map((file) => {
        const lines = readFileSync(join(this.logFolder, file), "utf8").trimEnd().split("\n");
        return `${file}: ${lines.at(-1) ?? ""}`;
      })
      .join("\n");
  }

  /** Deletes Herald's workloads and waits until its pods are gone. The user's resources stay. */
  async stopHerald(): Promise<void> {
    await this.kubectl([
      "delete",
      "deployment/controller",
      "daemonset/speaker",
      "-n",
      HERALD_NAMESPACE,
      "--ignore-not-found",
    ]);
    const pods = ["pods", "-n", HERALD_NAMESPACE, `--selector=${HERALD_SELECTOR}`];
    await poll(async () => (await this.kubectl(["get", ...pods, "-o", "name"])).trim() === "", {
      timeoutMs: 90_000,
      what: "Herald's pods to be gone",
    });
  }

  /** Simulates a power failure of a node: its link goes down, and all its processes are killed. */
  powerOff(node: string): Promise<void> {
    return this.cluster.powerOff(node);
  }

  /** Stops a node's kubelet from reporting, until `restore`. Pods and kube-proxy continue. */
  stopKubelet(node: string): Promise<void> {
    return this.cluster.stopKubelet(node);
  }

  /** Kills all processes of a node, and deletes its netfilter rules. Its link stays up. */
  killAll(node: string): Promise<void> {
    return this.cluster.killAll(node);
  }

  /** Stops a node's kubelet and kube-proxy, as `systemctl stop k3s-agent` does. Pods continue. */
  stopAgent(node: string): Promise<void> {
    return this.cluster.stopAgent(node);
  }

  /** Stops a node's kube-proxy until `restore`. Its rules stay. */
  stopKubeProxy(node: string): Promise<void> {
    return this.cluster.stopKubeProxy(node);
  }

  /** Kills the speaker of a node with SIGKILL. It then restarts, as a container does. */
  crashSpeaker(node: string): Promise<void> {
    return this.cluster.crashSpeaker(node);
  }

  /** Stops the speaker of a node with SIGTERM. It doesn't start again until `restore`. */
  stopSpeaker(node: string): Promise<void> {
    return this.cluster.stopSpeaker(node);
  }

  /** Pauses the speaker of a node (SIGSTOP) for this time, and returns when it continues. */
  pauseSpeaker(node: string, ms: number): Promise<void> {
    return this.cluster.pauseSpeaker(node, ms);
  }

  /** Drops all packets between a node and the API server, until `restore`. */
  dropApi(node: string): Promise<void> {
    return this.cluster.dropApi(node);
  }

  /** Drops this share of the frames on the links of these hosts, or of all hosts. 0 ends it. */
  lossPercent(percent: number, hosts?: readonly string[]): Promise<void> {
    return this.cluster.lossPercent(percent, hosts);
  }

  /** Makes the whole switch drop all frames for this time. Returns when the outage has begun. */
  silenceSwitch(ms: number): Promise<void> {
    return this.cluster.silenceSwitch(ms);
  }

  /** Makes the switch drop the frames that match one of these nft expressions. `[]` ends that. */
  dropMatching(matches: readonly string[]): Promise<void> {
    return this.cluster.dropMatching(matches);
  }

  /** Blocks all frames between these nodes and the hosts `from`, by default all other hosts. */
  partition(nodes: readonly string[], from?: readonly string[]): Promise<void> {
    return this.cluster.partition(nodes, from);
  }

  /** Ends all faults of a node. With `kubeProxy: false`, a stopped kube-proxy stays stopped. */
  restore(node: string, options?: { readonly kubeProxy: boolean }): Promise<void> {
    return this.cluster.restore(node, options);
  }

  /** Stops the API server and the controller manager, until `startApiServer`. */
  stopApiServer(): Promise<void> {
    return this.cluster.stopApiServer();
  }

  /** Pauses the API server for this time. Its kernel still accepts connections. */
  stallApiServer(ms: number): Promise<void> {
    return this.cluster.stallApiServer(ms);
  }

  /** Starts the API server and the controller manager again, and waits until the API is ready. */
  startApiServer(): Promise<void> {
    return this.cluster.startApiServer();
  }

  /** Backs up etcd, and returns a function that restores the backup. */
  backUpEtcd(): () => Promise<void> {
    return this.cluster.backUpEtcd();
  }

  /** Waits until the Node's Ready condition has this status. */
  async waitForNode(node: string, ready: "True" | "Unknown", timeoutMs = 120_000): Promise<void> {
    // `kubectl wait` fails at once if the Node isn't registered yet.
    const status = (): Promise<string> =>
      this.kubectl([
        "get",
        "node",
        node,
        "--ignore-not-found",
        "-o",
        'jsonpath={.status.conditions[?(@.type=="Ready")].status}',
      ]);
    await poll(async () => (await status()) === ready, {
      timeoutMs,
      what: `${node} to have the condition Ready=${ready}`,
    });
  }

  /**
   * Stops the lab and removes it. After a failed run, its logs and captures are kept in a separate
   * directory, whose path is printed.
   */
  async down(options: { readonly failed?: boolean } = {}): Promise<void> {
    for (const capture of this.#captures) await capture.stop().catch(() => []);
    await this.cluster.stop();
    if (options.failed === true) {
      console.error(`lab ${this.name}: logs kept in ${this.#keepLogs()}`);
    }
    await Cluster.remove(this.name);
  }

  #keepLogs(): string {
    const kept = `${this.cluster.folder.path}.failed`;
    rmSync(kept, { recursive: true, force: true });
    mkdirSync(kept, { recursive: true });
    const { logs, captures } = this.cluster.folder;
    for (const [from, to] of [
      [logs, "logs"],
      [captures, "captures"],
    ] as const) {
      try {
        renameSync(from, join(kept, to));
      } catch {
        // The directory doesn't exist, for example because the test captured no frames.
      }
    }
    return kept;
  }

  /** Waits until this number of Nodes is Ready. */
  protected async waitForNodes(count = this.nodes.length): Promise<void> {
    await poll(
      async () => {
        const text = await this.kubectl([
          "get",
          "nodes",
          "-o",
          `jsonpath={range .items[*]}{.status.conditions[?(@.type=="Ready")].status}{"\\n"}{end}`,
        ]).catch(() => "");
        return text.split("\n").filter((line) => line === "True").length >= count;
      },
      { timeoutMs: 120_000, intervalMs: 150, what: "the Nodes to be Ready" },
    );
  }
}

/** The host outside of the cluster that tests use as a client. */
export const CLIENT = CLIENT_HOST;

/** Runs nsenter with these arguments. An error of the command is a result, not an exception. */
function runCommand(argv: readonly string[], options: CommandOptions): Promise<CommandResult> {
  return new Promise((resolve, reject) => {
    const child = spawn("nsenter", argv, {
      stdio: ["pipe", "pipe", "pipe"],
      env: { ...process.env, PATH: searchPath() },
    });
    const { timeoutMs = COMMAND_BUDGET_MS } = options;
    let stdout = "";
    let stderr = "";
    const killer = setTimeout(() => {
      stderr += `\nkilled after ${timeoutMs / 1000} s`;
      child.kill("SIGKILL");
    }, timeoutMs);
    child.stdout.setEncoding("utf8").on("data", (text: string) => (stdout += text));
    child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr += text));
    child.on("error", reject);
    child.on("close", (code) => {
      clearTimeout(killer);
      resolve({ code: code ?? -1, stdout, stderr });
    });
    // A command may end without reading its input.
    child.stdin.on("error", () => undefined).end(options.input ?? "");
  });
}
