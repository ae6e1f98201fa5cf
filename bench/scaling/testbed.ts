/**
 * A cluster with only etcd, an API server, and Ready Nodes. It has no controller manager, kubelets,
 * or kube-proxy, so only the load balancer spends CPU time on each Service.
 */
import { execFileSync } from "node:child_process";
import { cpSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { startApiServer, startControlPlane, startEtcd } from "../../lab/cluster/control-plane.ts";
import { CRD_FOLDER } from "../../lab/cluster/herald-workloads.ts";
import { BACKEND_HOST, type Host, hostsOf, namespaceOf } from "../../lab/cluster/hosts.ts";
import { nsenterArgv, ProcessTable } from "../../lab/cluster/processes.ts";
import { type LabFolder, type LabState, labFolder } from "../../lab/cluster/state.ts";
import { reconfigureHost, setCable } from "../../lab/cluster/topology.ts";
import { Api } from "../../lab/kubelet/api.ts";
import { NodeStatusReporter } from "../../lab/kubelet/node-status.ts";
import { grantCpuRequest } from "../../lab/kubelet/pod-program.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { inNetworkNamespace } from "../../lab/network-namespace.ts";
import { kubernetesVersion, programPath } from "../../lab/programs.ts";
import { AuditLog } from "./audit-log.ts";

/** The port of every Service. The nodes forward it for all VIPs in `VIP_RANGE`. */
export const PORT = 80;
const VIP_RANGE = "172.20.128.0/17";
/** A larger range of node ports, because each Service needs one, and the default has only 2,768. */
const NODE_PORTS = "--service-node-port-range=20000-32767";

/** The benchmark's cluster, which can be reset to a backup of etcd before each measurement. */
export class Testbed {
  readonly folder: LabFolder;
  readonly processes: ProcessTable;
  readonly audit: AuditLog;
  readonly #state: LabState;
  #api: Api | undefined;

  /** Takes a lab whose network exists already. This process must run on its control host. */
  constructor(state: LabState) {
    this.folder = labFolder(state.name);
    this.processes = new ProcessTable(this.folder.path);
    this.audit = new AuditLog(this.folder.path);
    this.#state = { ...state, apiServerArgs: [NODE_PORTS, ...this.audit.apiServerArgs] };
  }

  /** The administrator's client. The audit log leaves out its requests. */
  get api(): Api {
    this.#api ??= new Api(this.folder);
    return this.#api;
  }

  get nodes(): readonly Host[] {
    return hostsOf(this.#state.nodeCount).filter(({ name }) => name.startsWith("node"));
  }

  /**
   * Finds a host of the lab by its name.
   *
   * @throws Error when there is no such host
   */
  host(name: string): Host {
    const host = hostsOf(this.#state.nodeCount).find((each) => each.name === name);
    if (host === undefined) throw new Error(`there is no host ${name}`);
    return host;
  }

  /** The full name of a host's network namespace. */
  namespace(host: string): string {
    return namespaceOf(this.#state.name, host);
  }

  /** Starts the cluster. Every service account of the load balancer's namespace can do anything. */
  async start(): Promise<void> {
    await startControlPlane(this.folder, this.#state, this.processes);
    await this.processes.stop("controller-manager", 0);
    this.#raisePriority();
    this.kubectl("create", "namespace", HERALD_NAMESPACE);
    this.kubectl(
      "create",
      "clusterrolebinding",
      "load-balancer",
      "--clusterrole=cluster-admin",
      `--group=system:serviceaccounts:${HERALD_NAMESPACE}`,
    );
    this.kubectl("apply", "--server-side", "-f", CRD_FOLDER);
    this.kubectl("wait", "--for=condition=Established", "--timeout=90s", "-f", CRD_FOLDER);
    for (const node of this.nodes) {
      await new NodeStatusReporter(this.api, node).register(kubernetesVersion());
    }
    this.#forwardVips();
  }

  /** Runs kubectl as the administrator, and returns its output. */
  kubectl(...args: readonly string[]): string {
    const argv = [`--kubeconfig=${this.folder.kubeconfig}`, ...args];
    return execFileSync(programPath("kubectl"), argv, { encoding: "utf8" });
  }

  /** Takes the node off the network while `work` runs. */
  async whileUnplugged({ name }: Host, work: () => Promise<void>): Promise<void> {
    await setCable(this.#state.name, name, "down");
    await work();
    await setCable(this.#state.name, name, "up");
    await reconfigureHost(this.#state.name, hostsOf(this.#state.nodeCount), name);
  }

  /** Saves all objects for `restore`. */
  async backUp(name = "services"): Promise<void> {
    await this.#stopControlPlane();
    rmSync(this.#backup(name), { recursive: true, force: true });
    cpSync(this.folder.etcd, this.#backup(name), { recursive: true });
  }

  /** Starts a new control plane with the objects of the backup. */
  async restore(name = "services"): Promise<void> {
    await this.#stopControlPlane();
    rmSync(this.folder.etcd, { recursive: true });
    cpSync(this.#backup(name), this.folder.etcd, { recursive: true });
    this.audit.clear();
    startEtcd(this.folder, this.#state, this.processes);
    await startApiServer(this.folder, this.#state, this.processes);
    this.#raisePriority();
  }

  /**
   * Gives the control plane and this process the load balancer's CPU priority, or they would
   * starve.
   */
  #raisePriority(): void {
    for (const { pid } of [process, ...this.processes.list()]) grantCpuRequest(pid);
  }

  #backup(name: string): string {
    return join(this.folder.path, `etcd-backup-${name}`);
  }

  async #stopControlPlane(): Promise<void> {
    this.#api = undefined;
    await this.processes.stop("apiserver", 0);
    await this.processes.stop("etcd", 5_000);
  }

  /** One rule for all VIPs stands in for kube-proxy, so that Herald's connection tests succeed. */
  #forwardVips(): void {
    const server = createServer((socket) => socket.destroy()).unref();
    inNetworkNamespace(this.namespace(BACKEND_HOST), () => server.listen(PORT));
    const rules = `table ip vips {
      chain prerouting {
        type nat hook prerouting priority dstnat
        ip daddr ${VIP_RANGE} tcp dport ${PORT} dnat to ${this.host(BACKEND_HOST).ipv4}
      }
      chain postrouting {
        type nat hook postrouting priority srcnat
        ct status dnat masquerade
      }
    }`;
    for (const { name } of this.nodes) {
      execFileSync("nsenter", nsenterArgv(this.namespace(name), ["nft", rules]));
    }
  }
}
