import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { Cluster } from "../lab/cluster/cluster.ts";
import type { HeraldOptions } from "../lab/cluster/herald-workloads.ts";
import { type LabFolder, labFolder, removeFolder } from "../lab/cluster/state.ts";
import { BACKEND_IMAGE, backendProgram } from "../lab/images.ts";
import { HERALD_NAMESPACE } from "../lab/kubelet/pods.ts";
import { type CommandOptions, type CommandResult, Lab } from "../lab/lab.ts";
import { CHECKOUT, LabUnavailable, programPath } from "../lab/programs.ts";
import { type ReleaseStep, writeTrail } from "./audit-trail.ts";
import { heraldImage, waitForRelease } from "./release.ts";

const run = promisify(execFile);

const NAME = "herald-test";
/** The workers. */
export const [NODE1, NODE2, NODE3] = [
  `${NAME}-worker`,
  `${NAME}-worker2`,
  `${NAME}-worker3`,
] as const;
const WORKERS = [NODE1, NODE2, NODE3] as const;

/**
 * The node of the control plane. No address moves to it, and no test stops it, so it also runs pods
 * that must survive.
 */
export const CONTROL_PLANE = `${NAME}-control-plane`;

/** The containers in Docker's network, by the names that tests of all labs use. */
const CONTAINERS: Readonly<Record<string, string>> = {
  client: `${NAME}-client`,
  control: CONTROL_PLANE,
};

/** Docker's network has the same addresses as the lab. */
const SUBNETS = { ipv4: "172.20.0.0/16", ipv6: "fd00:20::/64" } as const;
const CLIENT_ADDRESSES = { ipv4: "172.20.0.100", ipv6: "fd00:20::100" } as const;

const AUDIT_FOLDER = "/var/log/audit";

/** Starts the container of the client, outside the cluster. */
async function startClient(): Promise<void> {
  // The image of the nodes is there already.
  const nodeImage = (await docker("inspect", "--format", "{{.Image}}", CONTROL_PLANE)).trim();
  await docker(
    "run",
    "--detach",
    "--name",
    `${NAME}-client`,
    "--network",
    NAME,
    "--ip",
    CLIENT_ADDRESSES.ipv4,
    "--ip6",
    CLIENT_ADDRESSES.ipv6,
    "--sysctl",
    "net.ipv4.ip_forward=1",
    "--entrypoint",
    "sleep",
    nodeImage,
    "infinity",
  );
}

/** The containers of the cluster, as hosts that can fail. */
class KindCluster extends Cluster {
  constructor(folder: LabFolder) {
    super(folder, { name: "kind", nodeCount: WORKERS.length });
  }

  override namespace(host: string): string {
    const name = CONTAINERS[host] ?? host;
    if (![...Object.values(CONTAINERS), ...WORKERS, "switch"].includes(name)) {
      throw new LabUnavailable(`There is no host '${host}'.`);
    }
    return `${NAME}.${name}`;
  }

  /** Lets programs of this machine run in the container's network. */
  async attach(host: string): Promise<void> {
    const container = CONTAINERS[host] ?? host;
    const pid =
      host === "switch"
        ? String(process.pid)
        : (await docker("inspect", "--format", "{{.State.Pid}}", container)).trim();
    await run("ip", ["netns", "delete", this.namespace(host)]).catch(() => undefined);
    await run("ip", ["netns", "attach", this.namespace(host), pid]);
  }

  /** First the network, so that no message leaves. */
  override async powerOff(node: string): Promise<void> {
    await run("ip", ["-n", this.namespace(node), "link", "set", "eth0", "down"]);
    await docker("kill", node);
  }

  override async restore(node: string): Promise<void> {
    await docker("start", node);
    await this.attach(node);
  }
}

/**
 * The kind cluster that all tests in this directory share: three workers, and a client outside of
 * the cluster. It has the same API as the lab.
 */
export class KindLab extends Lab {
  override readonly bridge = NAME;
  readonly #cluster: KindCluster;
  readonly #releaseSteps: ReleaseStep[] = [];

  private constructor(cluster: KindCluster) {
    super(cluster);
    this.#cluster = cluster;
  }

  /** The running cluster. */
  static override find(): KindLab {
    return new KindLab(new KindCluster(labFolder("kind")));
  }

  /** Creates the cluster, and loads the images of Herald and of the backends. */
  static override async up(): Promise<KindLab> {
    await KindLab.remove();
    const lab = KindLab.find();
    await docker(
      "network",
      "create",
      "--ipv6",
      "--subnet",
      SUBNETS.ipv4,
      "--subnet",
      SUBNETS.ipv6,
      "--opt",
      `com.docker.network.bridge.name=${NAME}`,
      NAME,
    );
    const config = join(lab.#cluster.folder.path, "kind.json");
    writeFileSync(config, JSON.stringify(kindConfig(lab.#cluster.folder)));
    const image = process.env["HERALD_KIND_IMAGE"];
    await kind(
      "create",
      "cluster",
      "--config",
      config,
      "--kubeconfig",
      lab.kubeconfig,
      "--wait",
      "3m",
      ...(image === undefined ? [] : ["--image", image]),
    );
    // The client needs the API server too, and can't reach the port on Docker's host.
    const address = (
      await docker(
        "inspect",
        "--format",
        `{{(index .NetworkSettings.Networks "${NAME}").IPAddress}}`,
        CONTROL_PLANE,
      )
    ).trim();
    writeFileSync(
      lab.kubeconfig,
      readFileSync(lab.kubeconfig, "utf8").replace(/server: .*/, `server: https://${address}:6443`),
    );
    await startClient();
    for (const host of ["switch", "client", "control", ...WORKERS]) await lab.#cluster.attach(host);
    await lab.waitForNodes(lab.allNodes.length);
    await lab.importImage(heraldImage());
    await lab.importProgram(BACKEND_IMAGE, backendProgram());
    await lab.kubectl(["create", "serviceaccount", "tests", "-n", "kube-system"]);
    await lab.kubectl([
      "create",
      "clusterrolebinding",
      "tests",
      "--clusterrole=cluster-admin",
      "--serviceaccount=kube-system:tests",
    ]);
    writeFileSync(
      lab.#cluster.folder.token,
      await lab.kubectl(["create", "token", "tests", "-n", "kube-system", "--duration=24h"]),
    );
    return lab;
  }

  /** Removes the cluster, whatever is left of it. */
  static async remove(): Promise<void> {
    await kind("delete", "cluster");
    await run("docker", ["rm", "--force", "--volumes", `${NAME}-client`]).catch(() => undefined);
    await run("docker", ["network", "rm", NAME]).catch(() => undefined);
    for (const host of ["switch", "client", "control", ...WORKERS]) {
      await run("ip", ["netns", "delete", `${NAME}.${CONTAINERS[host] ?? host}`]).catch(
        () => undefined,
      );
    }
    removeFolder(labFolder("kind"));
  }

  /** The workers. */
  override get nodes(): readonly string[] {
    return WORKERS;
  }

  /** Names of all Nodes. */
  get allNodes(): readonly string[] {
    return [CONTROL_PLANE, ...WORKERS];
  }

  /** File with the administrator's credentials. */
  get kubeconfig(): string {
    return this.#cluster.folder.kubeconfig;
  }

  override async nodeMac(node: string): Promise<string> {
    return (
      await docker(
        "inspect",
        "--format",
        `{{(index .NetworkSettings.Networks "${NAME}").MacAddress}}`,
        node,
      )
    ).trim();
  }

  /** The IPv4 address of a node. */
  async nodeAddress(node: string): Promise<string> {
    return (
      await docker(
        "inspect",
        "--format",
        `{{(index .NetworkSettings.Networks "${NAME}").IPAddress}}`,
        node,
      )
    ).trim();
  }

  /**
   * Runs a command of the node's own, with its files and processes. `exec` runs programs of this
   * machine in its network.
   */
  async onNode(node: string, argv: readonly string[]): Promise<string> {
    return docker("exec", node, ...argv);
  }

  /**
   * Sends a signal to a program of Herald on a node.
   *
   * @throws Error when none runs there
   */
  async signal(
    program: "controller" | "speaker",
    node: string,
    signal: "KILL" | "STOP",
  ): Promise<void> {
    await this.onNode(node, ["pkill", `-${signal}`, "-f", `/opt/herald/${program}.mjs`]);
  }

  /** Stops all programs of a node. Its kernel continues to answer. */
  async freeze(node: string): Promise<void> {
    await docker("pause", node);
  }

  /** Ends `freeze`. */
  async thaw(node: string): Promise<void> {
    await docker("unpause", node);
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

  /** Installs or upgrades the chart with these values. Returns when every pod is Ready. */
  override async startHerald({
    values = {},
  }: HeraldOptions & { readonly values?: Readonly<Record<string, unknown>> } = {}): Promise<void> {
    await this.changeRelease(async () => {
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
    }, values);
  }

  /**
   * Installs, upgrades, or removes the chart. Refused requests are normal meanwhile, because
   * permissions change.
   */
  async changeRelease(
    change: () => Promise<unknown>,
    values: ReleaseStep["values"] = {},
  ): Promise<void> {
    const from = Date.now();
    await change();
    this.#releaseSteps.push({ from, to: Date.now(), values });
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

  /** Removes Herald, MetalLB, and all Services and pods of earlier tests. */
  async clear(): Promise<void> {
    await this.kubectl(["delete", "deployments,daemonsets", "--all", "--wait=false"]);
    await this.kubectl(["delete", "services", "--field-selector=metadata.name!=kubernetes"]);
    for (const release of await this.releases()) {
      await this.helm(["uninstall", release, "--namespace", HERALD_NAMESPACE]);
    }
    await this.kubectl(["delete", "namespace", HERALD_NAMESPACE, "--ignore-not-found"]);
    const global = await this.kubectl([
      "get",
      "customresourcedefinitions,clusterroles,clusterrolebindings,validatingwebhookconfigurations",
      "-o",
      "name",
    ]);
    const left = global.split("\n").filter((name) => /metallb|herald/.test(name));
    if (left.length > 0) await this.kubectl(["delete", ...left]);
  }

  /** Saves the logs of all nodes and pods. */
  async exportLogs(folder: string): Promise<void> {
    // It fails where a node lacks crictl, but saves everything else.
    await kind("export", "logs", folder).catch(() => undefined);
  }

  /**
   * Saves Herald's requests to the API server under this name, for the comparison with the chart's
   * permissions.
   */
  async keepTrail(name: string): Promise<void> {
    await writeTrail(name, join(this.#cluster.folder.path, "audit/audit.log"), this.#releaseSteps);
  }
}

/**
 * kube-proxy runs in nftables mode here, and in iptables mode in the lab. HERALD_KIND_PROXY changes
 * that.
 */
function kindConfig(folder: LabFolder): object {
  const auditFolder = join(folder.path, "audit");
  mkdirSync(auditFolder);
  writeFileSync(
    join(auditFolder, "policy.json"),
    JSON.stringify({
      apiVersion: "audit.k8s.io/v1",
      kind: "Policy",
      omitStages: ["RequestReceived"],
      rules: [{ level: "Metadata" }],
    }),
  );
  const flags = {
    "audit-policy-file": `${AUDIT_FOLDER}/policy.json`,
    "audit-log-path": `${AUDIT_FOLDER}/audit.log`,
    "audit-log-maxsize": "4096",
  };
  const extraVolumes = [
    { name: "audit", hostPath: AUDIT_FOLDER, mountPath: AUDIT_FOLDER, readOnly: false },
  ];
  // The config version that kind writes depends on the Kubernetes version.
  const patches = [
    ["v1beta3", flags],
    ["v1beta4", Object.entries(flags).map(([name, value]) => ({ name, value }))],
  ] as const;
  return {
    apiVersion: "kind.x-k8s.io/v1alpha4",
    kind: "Cluster",
    networking: { ipFamily: "dual", kubeProxyMode: process.env["HERALD_KIND_PROXY"] ?? "nftables" },
    nodes: [
      {
        role: "control-plane",
        extraMounts: [{ hostPath: auditFolder, containerPath: AUDIT_FOLDER }],
      },
      ...WORKERS.map(() => ({ role: "worker" })),
    ],
    kubeadmConfigPatches: patches.map(([version, extraArgs]) =>
      JSON.stringify({
        apiVersion: `kubeadm.k8s.io/${version}`,
        kind: "ClusterConfiguration",
        apiServer: { extraArgs, extraVolumes },
      }),
    ),
  };
}

async function docker(...argv: readonly string[]): Promise<string> {
  return (await run("docker", argv)).stdout;
}

async function kind(...argv: readonly string[]): Promise<void> {
  await run("kind", [...argv, "--name", NAME], {
    env: { ...process.env, KIND_EXPERIMENTAL_DOCKER_NETWORK: NAME },
  });
}
