import { byFamily, ipsOf, BACKEND_HOST, type Host } from "../cluster/hosts.ts";
import { pause } from "../poll.ts";
import { type Api, ApiError } from "./api.ts";
import { HOSTNAME_LABEL, type Node, isConditionTrue } from "./pods.ts";

/**
 * Time between two renewals of a Node's Lease. A real kubelet takes 10 s, but the lab also has a
 * shorter grace period for Nodes, so that a lost node becomes NotReady sooner.
 */
const LEASE_RENEWAL_MS = 4000;
const LEASE_RETRY_MS = 1000;
const LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";

/**
 * Simulates the part of the kubelet that maintains a Node. It registers the Node, reports that it's
 * Ready, and renews its Lease, unless the node has no power or can't reach the API server.
 */
export class NodeStatusReporter {
  readonly host: Host;
  readonly #api: Api;
  /** Whether the node has power. */
  powered = true;
  /** Whether the network lets the node reach the API server. */
  reachable = true;

  constructor(api: Api, host: Host) {
    this.#api = api;
    this.host = host;
  }

  /** Whether the node's kubelet can report to the API server: it has power and a network. */
  get online(): boolean {
    return this.powered && this.reachable;
  }

  /** Registers the Node, with retries, and then renews its Lease until it's stopped. */
  async run(kubeletVersion: string): Promise<never> {
    while (!(await this.#try(() => this.register(kubeletVersion)))) await pause(200);
    for (;;) {
      const renewed = !this.online || (await this.#try(() => this.#renew()));
      // Retry sooner after a failure, or the Node would become Unknown after an API server outage.
      await pause(renewed ? LEASE_RENEWAL_MS : LEASE_RETRY_MS);
    }
  }

  /** Reports the Node as Ready again after the node controller changed that. */
  async observe(node: Node): Promise<void> {
    if (this.online && !isConditionTrue(node, "Ready")) await this.#try(() => this.#reportReady());
  }

  /** Renews the Lease and reports the Node as Ready at once, when its power or network is back. */
  async resume(): Promise<void> {
    await this.#try(async () => {
      await this.#renew();
      await this.#reportReady();
    });
  }

  /** Creates the Node and its Lease, and reports the Node as Ready. */
  async register(kubeletVersion: string): Promise<void> {
    const { name, pods } = this.host;
    const podCIDRs = pods && byFamily(this.host, pods.ipv4Range, pods.ipv6Range);
    const isBackend = name === BACKEND_HOST;
    await this.#createOnce("/api/v1/nodes", {
      apiVersion: "v1",
      kind: "Node",
      metadata: {
        name,
        labels: {
          [HOSTNAME_LABEL]: name,
          "kubernetes.io/os": "linux",
          "kubernetes.io/arch": process.arch === "x64" ? "amd64" : process.arch,
          // The backend host runs only backends: no speaker, and no announcements.
          ...(isBackend ? { "node.kubernetes.io/exclude-from-external-load-balancers": "" } : {}),
        },
      },
      spec: {
        podCIDR: podCIDRs?.[0],
        podCIDRs,
        ...(isBackend ? { taints: [{ key: "lab.herald/backend", effect: "NoSchedule" }] } : {}),
      },
    });
    const resources = { cpu: "8", memory: "16Gi", pods: "200" };
    await this.#patchStatus({
      addresses: [
        ...ipsOf(this.host).map((address) => ({ type: "InternalIP", address })),
        { type: "Hostname", address: name },
      ],
      capacity: resources,
      allocatable: resources,
      nodeInfo: {
        architecture: "amd64",
        bootID: "",
        containerRuntimeVersion: "lab://1",
        kernelVersion: "",
        kubeProxyVersion: "",
        kubeletVersion,
        machineID: "",
        operatingSystem: "linux",
        osImage: "network namespace",
        systemUUID: "",
      },
      conditions: [this.#ready()],
    });
    const now = microTime();
    await this.#createOnce(LEASES, {
      apiVersion: "coordination.k8s.io/v1",
      kind: "Lease",
      metadata: { name, namespace: "kube-node-lease" },
      spec: { holderIdentity: name, leaseDurationSeconds: 40, renewTime: now },
    });
    await this.#renew();
  }

  async #renew(): Promise<void> {
    await this.#api.call("PATCH", `${LEASES}/${this.host.name}`, {
      spec: { holderIdentity: this.host.name, renewTime: microTime() },
    });
  }

  async #reportReady(): Promise<void> {
    await this.#patchStatus({ conditions: [this.#ready()] });
  }

  #ready(): unknown {
    const now = new Date().toISOString();
    return {
      type: "Ready",
      status: "True",
      reason: "KubeletReady",
      message: "the lab says so",
      lastHeartbeatTime: now,
      lastTransitionTime: now,
    };
  }

  async #patchStatus(status: unknown): Promise<void> {
    await this.#api.call("PATCH", `/api/v1/nodes/${this.host.name}/status`, { status });
  }

  async #createOnce(path: string, object: unknown): Promise<void> {
    try {
      await this.#api.call("POST", path, object);
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 409)) throw error;
    }
  }

  async #try(action: () => Promise<void>): Promise<boolean> {
    try {
      await action();
      return true;
    } catch (error) {
      console.log(
        `node ${this.host.name}: ${error instanceof Error ? error.message : String(error)}`,
      );
      return false;
    }
  }
}

function microTime(): string {
  return new Date().toISOString().replace("Z", "000Z");
}
