import assert from "node:assert/strict";
import { BACKEND_HOST, hostsOf } from "../../../../lab/cluster/hosts.ts";
import { ProcessTable, signalProcess } from "../../../../lab/cluster/processes.ts";
import { labFolder } from "../../../../lab/cluster/state.ts";
import { eventually } from "../../../../lab/eventually.ts";
import { HERALD_NAMESPACE, HOSTNAME_LABEL } from "../../../../lab/kubelet/pods.ts";
import { CLIENT, Lab } from "../../../../lab/lab.ts";
import { outputOf } from "../client/wire.ts";

/** The speaker under test. Herald's controller assigns the IP addresses for each of them. */
export interface LoadBalancer {
  readonly name: string;
  /** Changes the pod template of Herald's DaemonSet, as a strategic merge patch. */
  readonly template: object;
  /** The URL of the readiness probe, on the node with this IP address. */
  readonly readinessUrl: (nodeAddress: string) => string;
  /** Whether the speakers need a restart to find each other soon after a fault. */
  readonly rejoinsSlowly: boolean;
}

export const HERALD: LoadBalancer = {
  name: "Herald",
  template: {},
  readinessUrl: () => "http://127.0.0.1:17472/readyz",
  rejoinsSlowly: false,
};

export interface TestbedOptions {
  /** Name of the lab. */
  readonly name: string;
  readonly nodes: number;
  readonly loadBalancer: LoadBalancer;
  /** More flags for kube-apiserver. */
  readonly apiServerArgs?: readonly string[];
}

/** The Deployment on the host `backend`, which survives the faults of the nodes. */
export const WEB = "web";

const SPEAKER_LABEL = "app.kubernetes.io/component=speaker";
/** A scene's number is the third byte of its VIPs. */
const MAX_SCENE_NUMBER = 250;
/** The timeout of a router's ARP cache. */
const CACHE_SECONDS = 4 * 3600;

/**
 * A lab that many scenes use in turn. No Node becomes NotReady by itself, so Kubernetes never
 * repairs what the speakers miss. The client keeps its neighbor cache for hours, as a router does.
 */
export class Testbed {
  readonly lab: Lab;
  readonly loadBalancer: LoadBalancer;
  #sceneNumber = 0;

  private constructor(lab: Lab, loadBalancer: LoadBalancer) {
    this.lab = lab;
    this.loadBalancer = loadBalancer;
  }

  static async up({ loadBalancer, ...options }: TestbedOptions): Promise<Testbed> {
    const lab = await Lab.up({ ...options, nodeGraceSeconds: 24 * 3600 });
    const testbed = new Testbed(lab, loadBalancer);
    try {
      await testbed.#install();
    } catch (error) {
      await lab.down({ failed: true });
      throw error;
    }
    return testbed;
  }

  /** A number that no recent scene had, so that no host remembers the scene's VIPs. */
  nextSceneNumber(): number {
    this.#sceneNumber = (this.#sceneNumber % MAX_SCENE_NUMBER) + 1;
    return this.#sceneNumber;
  }

  /** Runs one pod of the app on this host, and waits until it's ready. */
  async deploy(app: string, host: string): Promise<void> {
    const ports = [{ containerPort: 8080 }, { containerPort: 8081, protocol: "UDP" }];
    const container = { name: "web", image: "lab/backend", ports };
    const template = {
      metadata: { labels: { app } },
      spec: { nodeSelector: { [HOSTNAME_LABEL]: host }, containers: [container] },
    };
    const spec = { selector: { matchLabels: { app } }, template };
    const metadata = { name: app };
    await this.lab.apply(
      JSON.stringify({ apiVersion: "apps/v1", kind: "Deployment", metadata, spec }),
    );
    await this.lab.kubectl(["rollout", "status", `deployment/${app}`]);
  }

  /** Deletes the app, and waits until its pod is gone. */
  async undeploy(app: string): Promise<void> {
    await this.lab.kubectl(["delete", `deployment/${app}`, "--ignore-not-found"]);
    await this.lab.kubectl(["delete", "pods", `--selector=app=${app}`]);
  }

  /** Changes the speakers' pod template. Only pods that are created later get the change. */
  async patchSpeakers(template: object): Promise<void> {
    const updateStrategy = { type: "OnDelete", rollingUpdate: null };
    const patch = JSON.stringify({ spec: { updateStrategy, template } });
    await this.lab.kubectl(["patch", "daemonset/speaker", "-n", HERALD_NAMESPACE, "-p", patch]);
  }

  /** Deletes the speaker pod of this node, or else of all nodes. The DaemonSet replaces them. */
  async deleteSpeakerPods(node?: string): Promise<void> {
    const onNode = node === undefined ? [] : [`--field-selector=spec.nodeName=${node}`];
    const pods = ["pods", "-n", HERALD_NAMESPACE, `--selector=${SPEAKER_LABEL}`, ...onNode];
    await this.lab.kubectl(["delete", ...pods]);
  }

  /** Sends a signal to the speakers that run on these nodes. */
  signalSpeakers(nodes: readonly string[], signal: NodeJS.Signals): void {
    const processes = new ProcessTable(labFolder(this.lab.name).path);
    for (const node of nodes) {
      const speaker = processes.find(`speaker-${node}`);
      if (speaker) signalProcess(speaker, signal);
    }
  }

  /** Probes the speakers directly, because the status of their pods lags behind. */
  async untilSpeakersReady(nodes: readonly string[] = this.lab.nodes): Promise<void> {
    for (const node of nodes) {
      const url = this.loadBalancer.readinessUrl(this.addressOf(node));
      await eventually(() => outputOf(this.lab, node, ["curl", "-sSf", "--max-time", "5", url]), {
        timeoutMs: 120_000,
        what: `the speaker of ${node} to be ready`,
      });
    }
  }

  /** The IPv4 address of a host. */
  addressOf(name: string): string {
    const host = hostsOf(this.lab.nodes.length).find((each) => each.name === name);
    assert.ok(host, `there is no host ${name}`);
    return host.ipv4;
  }

  async #install(): Promise<void> {
    const settings = ["ipv4", "ipv6"].flatMap((family) => [
      `net.${family}.neigh.eth0.base_reachable_time_ms=${CACHE_SECONDS * 1000}`,
      `net.${family}.neigh.eth0.delay_first_probe_time=${CACHE_SECONDS}`,
      `net.${family}.neigh.eth0.gc_stale_time=${CACHE_SECONDS}`,
    ]);
    await outputOf(this.lab, CLIENT, ["sysctl", "-w", ...settings]);
    await this.lab.startHerald({ controllers: 1, controllersOnBackend: true });
    await this.patchSpeakers(this.loadBalancer.template);
    if (this.loadBalancer !== HERALD) await this.deleteSpeakerPods();
    await this.deploy(WEB, BACKEND_HOST);
    await this.untilSpeakersReady();
  }
}
