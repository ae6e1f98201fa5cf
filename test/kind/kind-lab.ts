import { copyFileSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { writeToken } from "../../lab/cluster/control-plane.ts";
import type { HeraldOptions } from "../../lab/cluster/herald-workloads.ts";
import { createFolder, labFolder, removeFolder } from "../../lab/cluster/state.ts";
import { eventually } from "../../lab/eventually.ts";
import { BACKEND_IMAGE, backendProgram } from "../../lab/images.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { CLIENT, type CommandOptions, type CommandResult, Lab } from "../../lab/lab.ts";
import { pause } from "../../lab/poll.ts";
import { CHECKOUT, programPath } from "../../lab/programs.ts";
import { writeTrail } from "./audit-trail.ts";
import { EXCLUSION_LABEL, auditLog, createNodes, promoteWorkers } from "./cluster/create.ts";
import { NAME, NODES, addressOf, docker, kind, run } from "./cluster/docker.ts";
import { KindHosts } from "./cluster/hosts.ts";
import { heraldImage, waitForRelease } from "./release.ts";

/** The names of the kind cluster's three nodes. */
export const [NODE1, NODE2] = NODES;

/** Timeout for a node to boot on a busy machine. */
const BOOT = { timeoutMs: 240_000, intervalMs: 1000 } as const;
/** Errors of an API server while etcd elects a leader, and how often kubectl then tries again. */
const ELECTION = { errors: /etcdserver: (leader changed|request timed out)/, retries: 3 } as const;

/**
 * The reference cluster, which all tests in this directory share: three kind nodes that all run the
 * control plane, and clients outside the cluster. It has the same API as the lab.
 */
export class KindLab extends Lab {
  override readonly bridge = NAME;
  readonly #cluster: KindHosts;
  #installedAt: number | undefined;

  private constructor(cluster: KindHosts) {
    super(cluster);
    this.#cluster = cluster;
  }

  /**
   * Returns the cluster that is already running, for example the one that the global setup has
   * created.
   */
  static override find(): KindLab {
    return new KindLab(new KindHosts(labFolder("kind")));
  }

  /** Creates the cluster, and loads the images of Herald and of the backends. */
  static override async up(): Promise<KindLab> {
    const image = heraldImage();
    await KindLab.remove();
    createFolder(labFolder("kind"));
    const lab = KindLab.find();
    await lab.#cluster.createNetwork();
    await createNodes(lab.#cluster.folder);
    await lab.#cluster.connect();
    await Promise.all([
      promoteWorkers(),
      lab.importImage(image).then(() => lab.importProgram(BACKEND_IMAGE, backendProgram())),
      lab.#createToken(),
    ]);
    await lab.untilHealthy();
    return lab;
  }

  /** Removes the cluster, whatever is left of it. */
  static async remove(): Promise<void> {
    await kind("delete", "cluster");
    await KindLab.find().#cluster.disconnect();
    removeFolder(labFolder("kind"));
  }

  override get nodes(): readonly string[] {
    return NODES;
  }

  /** The path of the administrator's kubeconfig. It points to the API server of one node. */
  get kubeconfig(): string {
    return this.#cluster.folder.kubeconfig;
  }

  /**
   * Makes later commands use the API server of another node than this one. `powerOff` does this
   * itself, but a watch that is already running stays with its API server.
   */
  avoid(node: string): void {
    this.#cluster.avoid(node);
  }

  override async kubectl(args: readonly string[], options: CommandOptions = {}): Promise<string> {
    for (let retry = 0; ; retry++) {
      try {
        return await super.kubectl(args, options);
      } catch (error) {
        if (retry === ELECTION.retries || !ELECTION.errors.test(String(error))) throw error;
        await pause(1000);
      }
    }
  }

  /**
   * Reads a path of the Kubernetes API. It uses kubectl, whose kubeconfig has the credentials and
   * points to a running API server.
   */
  override async read(path: string): Promise<unknown> {
    return JSON.parse(await this.kubectl(["get", "--raw", path]));
  }

  override nodeMac(node: string): Promise<string> {
    return addressOf(node, "MacAddress");
  }

  /**
   * Creates the client host in another subnet, and the nodes' routes to it. Call it again after a
   * node has rebooted, because the node loses its route.
   */
  connectRemote(): Promise<void> {
    return this.#cluster.connectRemote();
  }

  /** The IPv4 address of a node. */
  nodeAddress(node: string): string {
    return this.#cluster.address(node);
  }

  /** Waits until exactly one node answers ARP requests for this address, and returns it. */
  answerer(address: string): Promise<string> {
    return eventually(
      async () => {
        const macs = [...new Set(await this.arping(CLIENT, address))].join(" ");
        for (const node of NODES) {
          if (macs !== "" && macs === (await this.nodeMac(node))) return node;
        }
        throw new Error(`the answers come from [${macs}]`);
      },
      { ...BOOT, what: `one node to answer for ${address}` },
    );
  }

  /**
   * Waits until all API servers answer, and all Nodes and pods are Ready. Call it after `restore`,
   * because etcd doesn't survive the loss of a second node.
   */
  async untilHealthy(): Promise<void> {
    await eventually(
      async () => {
        for (const node of NODES) {
          const probes = ["https://127.0.0.1:6443/readyz", "http://127.0.0.1:10256/healthz"];
          const { code, stderr } = await this.exec(node, [
            "curl",
            "--fail-early",
            "-fsSkm5",
            ...probes,
          ]);
          if (code !== 0) throw new Error(`API server or kube-proxy of ${node}: ${stderr}`);
        }
        const conditions = await this.kubectl([
          "get",
          "nodes,pods",
          "--all-namespaces",
          "-o=jsonpath={range .items[*]}{.metadata.name} {.status.phase} " +
            '{.status.conditions[?(@.type=="Ready")].status}{"\\n"}{end}',
        ]);
        const unready = conditions.split("\n").filter((line) => !/^$|True$|Succeeded/.test(line));
        if (unready.length > 0) throw new Error(unready.join(", "));
      },
      { ...BOOT, what: "all nodes and pods to be ready" },
    );
  }

  /**
   * Runs a command inside a node's container, with the node's own files and processes, and returns
   * its output. In contrast, `exec` runs a program of this machine in the node's network namespace.
   */
  async onNode(node: string, argv: readonly string[]): Promise<string> {
    return docker("exec", node, ...argv);
  }

  /** Loads an image from an archive onto every node. */
  async importImage(file: string): Promise<void> {
    await kind("load", "image-archive", file);
  }

  /** Makes an image with a single static program, and loads it onto every node. */
  async importProgram(reference: string, program: string): Promise<void> {
    const folder = mkdtempSync(join(this.#cluster.folder.path, "image-"));
    mkdirSync(join(folder, "tmp"));
    copyFileSync(program, join(folder, basename(program)));
    await run("bash", [
      "-c",
      `tar --create --directory "$0" . ` +
        `| docker import --change 'ENTRYPOINT ["/${basename(program)}"]' - "$1"`,
      folder,
      reference,
    ]);
    rmSync(folder, { recursive: true });
    await kind("load", "docker-image", reference);
  }

  /**
   * Runs helm as the administrator and returns its output.
   *
   * @throws Error with helm's message when it fails.
   */
  async helm(args: readonly string[], options: CommandOptions = {}): Promise<string> {
    const result: CommandResult = await this.exec(
      "control",
      [programPath("helm"), "--kubeconfig", this.kubeconfig, ...args],
      options,
    );
    if (result.code !== 0) throw new Error(`helm ${args.join(" ")}: ${result.stderr.trim()}`);
    return result.stdout;
  }

  /**
   * Installs or upgrades the chart with these values. Returns when every pod is Ready. The group's
   * audit trail begins with the first call, and assumes that the default chart stays installed.
   */
  override async startHerald({
    values = {},
  }: HeraldOptions & { readonly values?: Readonly<Record<string, unknown>> } = {}): Promise<void> {
    this.#installedAt ??= Date.now();
    await this.helm(
      [
        "upgrade",
        "--install",
        "herald",
        join(CHECKOUT, "charts/herald"),
        "--namespace",
        HERALD_NAMESPACE,
        "--create-namespace",
        "--values",
        "-",
      ],
      { input: JSON.stringify(values) },
    );
    await this.waitForHerald();
  }

  /** Waits until the Deployments and DaemonSets of Herald's namespace are rolled out and Ready. */
  async waitForHerald(): Promise<void> {
    await waitForRelease((args) => this.kubectl(args));
  }

  /** Names of the Helm releases in Herald's namespace. */
  async releases(): Promise<string[]> {
    return (await this.helm(["list", "--all", "--short", "--namespace", HERALD_NAMESPACE]))
      .split("\n")
      .filter((name) => name !== "");
  }

  /** Removes Herald, MetalLB, and all Services, pods, and exclusions of earlier tests. */
  async clear(): Promise<void> {
    await this.kubectl(["label", "nodes", "--all", "--overwrite", `${EXCLUSION_LABEL}=`]);
    await this.kubectl(["delete", "deployments,daemonsets,ingresses", "--all", "--wait=false"]);
    await this.kubectl(["delete", "services", "--field-selector=metadata.name!=kubernetes"]);
    for (const release of await this.releases()) {
      await this.helm(["uninstall", release, "--namespace", HERALD_NAMESPACE]);
    }
    await this.kubectl(["delete", "namespace", HERALD_NAMESPACE, "--ignore-not-found"]);
    const global = await this.kubectl([
      "get",
      "customresourcedefinitions,clusterroles,clusterrolebindings," +
        "validatingwebhookconfigurations,validatingadmissionpolicies," +
        "validatingadmissionpolicybindings",
      "-o",
      "name",
    ]);
    const left = global.split("\n").filter((name) => /metallb|herald/.test(name));
    if (left.length > 0) await this.kubectl(["delete", ...left]);
  }

  /** Saves the logs of all nodes and pods. */
  async exportLogs(folder: string): Promise<void> {
    // The export fails if a node lacks crictl, but it still saves everything else.
    await kind("export", "logs", folder).catch(() => undefined);
  }

  /**
   * Saves Herald's requests to the API server as an audit trail with this name. A later test
   * compares the trails with the chart's RBAC rules.
   */
  async keepTrail(name: string): Promise<void> {
    const logs = NODES.map((node) => auditLog(this.#cluster.folder, node));
    await writeTrail(name, logs, this.#installedAt ?? Date.now());
  }

  /** Saves an administrator's token, for reading metrics. */
  async #createToken(): Promise<void> {
    const account = ["tests", "--namespace=kube-system"];
    await this.kubectl(["create", "serviceaccount", ...account]);
    await this.kubectl([
      "create",
      "clusterrolebinding",
      "tests",
      "--clusterrole=cluster-admin",
      "--serviceaccount=kube-system:tests",
    ]);
    const token = await this.kubectl(["create", "token", ...account, "--duration=24h"]);
    writeToken(this.#cluster.folder, token.trim());
  }
}
