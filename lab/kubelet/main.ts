/**
 * Simulates the scheduler and the kubelets of a lab (a test cluster in network namespaces), so that
 * the real API server and controller manager have Ready Nodes and running pods. It runs in the
 * network namespace of the host `control`, beside the control plane, and receives fault injection
 * commands on a Unix socket. To find its process, log, or socket, look for the name "player".
 *
 * Usage: node main.ts LAB
 */

import { rmSync } from "node:fs";
import { createServer } from "node:http";
import { uptime } from "node:os";
import { join } from "node:path";
import { ipsOf, BACKEND_HOST, type Host, hostsOf, namespaceOf } from "../cluster/hosts.ts";
import { ProcessTable } from "../cluster/processes.ts";
import { type LabFolder, type LabState, labFolder, readState } from "../cluster/state.ts";
import { inNetworkNamespace } from "../network-namespace.ts";
import { pause } from "../poll.ts";
import { CHECKOUT, kubernetesVersion } from "../programs.ts";
import { Api, ApiError, type WatchEvent } from "./api.ts";
import { CniPods } from "./cni-pods.ts";
import { NodeStatusReporter } from "./node-status.ts";
import { type NodePods, PodBackends } from "./pod-backends.ts";
import { PodProgram } from "./pod-program.ts";
import { mountToken, mountVolumes, unmountVolumes } from "./pod-volumes.ts";
import {
  LATE_ANNOTATION,
  type Node,
  type Pod,
  READY_ANNOTATION,
  chooseNode,
  componentOf,
  isConditionTrue,
  portsOf,
  programOf,
  requestedNode,
  runningStatus,
  statusMatches,
} from "./pods.ts";

/**
 * A command for the kubelet simulator. The answer is `{}` or `{"error": "..."}`.
 *
 * - `power` turns a node off or on.
 * - `reach` says whether the node's kubelet can reach the API server.
 * - `speaker` kills, stops, or starts the node's speaker.
 * - `kernelStopped` restarts the uptime that the node's programs see.
 * - `ping` does nothing, and shows that the simulator runs.
 */
export type KubeletCommand =
  | { readonly kind: "power"; readonly node: string; readonly on: boolean }
  | { readonly kind: "reach"; readonly node: string; readonly on: boolean }
  | { readonly kind: "speaker"; readonly node: string; readonly action: "crash" | "stop" | "start" }
  | { readonly kind: "kernelStopped"; readonly node: string }
  | { readonly kind: "ping" };

/** How long a deleted application pod still answers, while its endpoints are removed. */
const DRAIN_MS = 1500;
const DEFAULT_GRACE_SECONDS = 30;
/**
 * Time until the simulator reverts Herald's change of a pod's Ready condition. A kubelet compares
 * its pods with the API every 10 seconds, so this is the longest that it would take.
 */
const REVERT_MS = 10_000;
const RETRY_MS = 250;
const KUBELET_PORT = 10_250;

class KubeletSimulator {
  readonly #state: LabState;
  readonly #folder: LabFolder;
  readonly #api: Api;
  readonly #processes: ProcessTable;
  readonly #heraldFolder = process.env["HERALD_DIST"] ?? join(CHECKOUT, "dist");
  readonly #reporters = new Map<string, NodeStatusReporter>();
  readonly #backends = new Map<string, NodePods>();
  readonly #programs = new Map<string, PodProgram>();
  readonly #nodes = new Map<string, Node>();
  readonly #pods = new Map<string, Pod>();
  /** The node that the simulator chose for each pod (by uid), which the API may not show yet. */
  readonly #bound = new Map<string, string>();
  /** The pods that are being synced, by uid. True if a pod must be synced again afterwards. */
  readonly #syncing = new Map<string, boolean>();
  /** How often each pod's node has lost power, by uid. Application pods report it as restarts. */
  readonly #powerLosses = new Map<string, number>();
  /** When to revert each pod that Herald has marked as not ready, by uid (Unix milliseconds). */
  readonly #revertAt = new Map<string, number>();
  /** For each node that has lost power: this machine's uptime at that moment, in seconds. */
  readonly #bootedAt = new Map<string, number>();
  readonly #stoppedSpeakers = new Set<string>();

  constructor(state: LabState, folder: LabFolder) {
    this.#state = state;
    this.#folder = folder;
    this.#api = new Api(folder);
    this.#processes = new ProcessTable(folder.path);
  }

  run(): void {
    for (const host of hostsOf(this.#state.nodeCount, this.#state.ipv6Only)) {
      if (host.pods && host.name !== BACKEND_HOST) this.#addNode(host);
    }
    void this.#api.watchForever<Node>("/api/v1/nodes", (event) => this.#onNodeEvent(event));
    void this.#api.watchForever<Pod>("/api/v1/pods", (event) => this.#onPodEvent(event));
  }

  async handleCommand(command: KubeletCommand): Promise<void> {
    if (command.kind === "ping") return;
    const reporter = this.#reporters.get(command.node);
    if (!reporter) throw new Error(`there is no node ${command.node}`);
    if (command.kind === "reach") {
      reporter.reachable = command.on;
      if (command.on) await this.#resume(command.node, reporter);
    } else if (command.kind === "kernelStopped") {
      this.#bootedAt.set(command.node, uptime());
    } else if (command.kind === "power") {
      await this.#setPower(command.node, reporter, command.on);
    } else {
      await this.#commandSpeaker(command.node, command.action);
    }
  }

  async #setPower(node: string, reporter: NodeStatusReporter, on: boolean): Promise<void> {
    if (reporter.powered === on) return;
    reporter.powered = on;
    if (on) {
      await this.#backends.get(node)?.powerOn();
      await this.#resume(node, reporter);
      return;
    }
    this.#backends.get(node)?.powerOff();
    for (const [uid, pod] of this.#pods) {
      if (pod.spec.nodeName !== node) continue;
      this.#powerLosses.set(uid, (this.#powerLosses.get(uid) ?? 0) + 1);
      void this.#programs.get(uid)?.stop(0);
    }
  }

  async #resume(node: string, reporter: NodeStatusReporter): Promise<void> {
    await reporter.resume();
    this.#queueSyncOfNode(node);
  }

  async #commandSpeaker(node: string, action: "crash" | "stop" | "start"): Promise<void> {
    const found = [...this.#programs].find(([uid]) => {
      const pod = this.#pods.get(uid);
      return pod !== undefined && pod.spec.nodeName === node && componentOf(pod) === "speaker";
    });
    if (action === "start") this.#stoppedSpeakers.delete(node);
    else if (!found) throw new Error(`no speaker runs on ${node}`);
    if (action === "crash" && !found?.[1].kill()) throw new Error(`no speaker runs on ${node}`);
    if (action === "stop") {
      this.#stoppedSpeakers.add(node);
      await found?.[1].stop(DEFAULT_GRACE_SECONDS * 1000);
    }
    this.#queueSyncOfNode(node);
  }

  #queueSyncOfNode(node: string): void {
    for (const [uid, pod] of this.#pods) if (pod.spec.nodeName === node) this.#queueSync(uid);
  }

  #addNode(host: Host): void {
    const reporter = new NodeStatusReporter(this.#api, host);
    this.#reporters.set(host.name, reporter);
    const Pods = this.#state.podNetwork === "overlay" ? CniPods : PodBackends;
    this.#backends.set(host.name, new Pods(this.#state.name, host, this.#processes));
    void reporter.run(kubernetesVersion());

    // Herald's controller checks that this port accepts connections.
    const server = createServer().on("connection", (socket) => socket.destroy());
    inNetworkNamespace(namespaceOf(this.#state.name, host.name), () => server.listen(KUBELET_PORT));
  }

  #onNodeEvent(event: WatchEvent<Node>): void {
    const name = event.object.metadata.name;
    if (event.type === "DELETED") this.#nodes.delete(name);
    else this.#nodes.set(name, event.object);
    void this.#reporters.get(name)?.observe(event.object);
    for (const [uid, pod] of this.#pods) if (pod.spec.nodeName === undefined) this.#queueSync(uid);
  }

  #onPodEvent(event: WatchEvent<Pod>): void {
    const uid = event.object.metadata.uid ?? "";
    if (event.type === "DELETED") this.#pods.delete(uid);
    else this.#pods.set(uid, event.object);
    if (event.type === "DELETED") this.#bound.delete(uid);
    this.#queueSync(uid);
  }

  /**
   * Brings a pod to its desired state. Only one sync of a pod runs at a time. If the pod changes
   * meanwhile, it's synced again.
   */
  #queueSync(uid: string): void {
    if (this.#syncing.has(uid)) {
      this.#syncing.set(uid, true);
      return;
    }
    this.#syncing.set(uid, false);
    void this.#syncPod(uid)
      .catch((error: unknown) => {
        // With 404 or 409, another program has deleted or changed the pod. Other errors, such as an
        // API server that is down, need a retry.
        if (!(error instanceof ApiError && (error.status === 404 || error.status === 409))) {
          console.log(
            `${this.#pods.get(uid)?.metadata.name ?? uid}: ` +
              `${error instanceof Error ? error.message : String(error)}`,
          );
          setTimeout(() => this.#queueSync(uid), RETRY_MS);
        }
      })
      .finally(() => {
        const again = this.#syncing.get(uid);
        this.#syncing.delete(uid);
        if (again) this.#queueSync(uid);
      });
  }

  async #syncPod(uid: string): Promise<void> {
    const pod = this.#pods.get(uid);
    if (!pod) return this.#clear(uid, 0);
    if (pod.spec.nodeName === undefined) return this.#bind(uid, pod);
    const reporter = this.#reporters.get(pod.spec.nodeName);
    if (!reporter?.online || pod.status?.phase === "Failed" || pod.status?.phase === "Succeeded") {
      return;
    }
    if (pod.metadata.deletionTimestamp !== undefined) return this.#end(uid, pod, pod.spec.nodeName);
    const program = programOf(pod, this.#heraldFolder);
    if (program === undefined) await this.#serve(uid, pod, pod.spec.nodeName);
    else if (!(await this.#runProgram(uid, pod, reporter.host, program))) return;
    // The node may have lost power while the pod was starting.
    if (reporter.online) await this.#report(uid, pod, reporter.host);
  }

  async #bind(uid: string, pod: Pod): Promise<void> {
    if (pod.metadata.deletionTimestamp !== undefined || this.#bound.has(uid)) return;
    if (requestedNode(pod) === BACKEND_HOST && !this.#reporters.has(BACKEND_HOST)) {
      const host = hostsOf(0, this.#state.ipv6Only).find(({ name }) => name === BACKEND_HOST);
      if (host) this.#addNode(host);
    }
    const placed = [...this.#pods].flatMap(([other, otherPod]) => {
      const node = otherPod.spec.nodeName ?? this.#bound.get(other);
      return node === undefined ? [] : [{ node, pod: otherPod }];
    });
    const node = chooseNode(pod, [...this.#nodes.values()], placed);
    if (node === undefined) return;
    this.#bound.set(uid, node);
    const target = { apiVersion: "v1", kind: "Node", name: node };
    try {
      await this.#api.call("POST", `${pathOf(pod)}/binding`, {
        apiVersion: "v1",
        kind: "Binding",
        metadata: { name: pod.metadata.name },
        target,
      });
    } catch (error) {
      this.#bound.delete(uid);
      throw error;
    }
  }

  async #serve(uid: string, pod: Pod, node: string): Promise<void> {
    await this.#backends.get(node)?.serve(uid, pod.metadata.name, portsOf(pod), pod.status?.podIP);
  }

  /**
   * Starts the program of a pod, such as a speaker, unless it runs already. Returns false while it
   * can't start, because a Secret or its ServiceAccount is missing.
   */
  async #runProgram(uid: string, pod: Pod, host: Host, program: string): Promise<boolean> {
    let running = this.#programs.get(uid);
    if (!running) {
      const volumes = await mountVolumes(this.#api, this.#folder.path, pod);
      const kubeconfig =
        volumes && (await mountToken(this.#api, this.#folder, pod).catch(console.log));
      if (!volumes || !kubeconfig) {
        setTimeout(() => this.#queueSync(uid), RETRY_MS);
        return false;
      }
      running = new PodProgram({
        lab: this.#state.name,
        host,
        pod,
        program,
        kubeconfig,
        volumes,
        processes: this.#processes,
        bootedAt: () => this.#bootedAt.get(host.name),
        changed: () => this.#queueSync(uid),
      });
      this.#programs.set(uid, running);
    }
    if (!(componentOf(pod) === "speaker" && this.#stoppedSpeakers.has(host.name))) running.start();
    return true;
  }

  async #report(uid: string, pod: Pod, host: Host): Promise<void> {
    if (pod.metadata.annotations?.[LATE_ANNOTATION] !== undefined) return;
    const program = this.#programs.get(uid);
    const wantsReady = pod.metadata.annotations?.[READY_ANNOTATION] !== "false";
    const view = {
      ips: program ? ipsOf(host) : (this.#backends.get(host.name)?.addressesOf(uid) ?? []),
      ready: wantsReady && (program?.ready ?? true),
      restarts: program?.restarts ?? this.#powerLosses.get(uid) ?? 0,
    };
    if (statusMatches(pod, view) && !this.#mayRevert(uid, pod, view.ready)) return;
    this.#revertAt.delete(uid);
    await this.#api.call(
      "PATCH",
      `${pathOf(pod)}/status`,
      runningStatus(pod, host, view, new Date().toISOString()),
    );
  }

  /** Whether it's time to undo another program's change of the condition Ready. */
  #mayRevert(uid: string, pod: Pod, ready: boolean): boolean {
    if (isConditionTrue(pod, "Ready") === ready) {
      this.#revertAt.delete(uid);
      return false;
    }
    // Only Herald's change, with the reason NodeDown, has to wait. Kubernetes itself changes the
    // condition when a Node isn't ready, and by then more than REVERT_MS have passed.
    if (!pod.status?.conditions?.some(({ reason }) => reason === "NodeDown")) return true;
    const at = this.#revertAt.get(uid) ?? Date.now() + REVERT_MS;
    this.#revertAt.set(uid, at);
    if (Date.now() >= at) return true;
    setTimeout(() => this.#queueSync(uid), at - Date.now());
    return false;
  }

  /** Terminates a pod as a kubelet does: waits, stops it, and then deletes it from the API. */
  async #end(uid: string, pod: Pod, node: string): Promise<void> {
    const graceMs = (pod.metadata.deletionGracePeriodSeconds ?? DEFAULT_GRACE_SECONDS) * 1000;
    const sleepMs = (pod.spec.containers[0]?.lifecycle?.preStop?.sleep?.seconds ?? 0) * 1000;
    if (!this.#programs.has(uid)) await pause(Math.min(graceMs, Math.max(DRAIN_MS, sleepMs)));
    // The node lost power during the drain. When it's restored, this step is repeated.
    if (this.#reporters.get(node)?.online !== true) return;
    await this.#clear(uid, graceMs);
    await this.#api.call("DELETE", pathOf(pod), { gracePeriodSeconds: 0, preconditions: { uid } });
  }

  async #clear(uid: string, graceMs: number): Promise<void> {
    await this.#programs.get(uid)?.stop(graceMs);
    this.#programs.delete(uid);
    this.#powerLosses.delete(uid);
    this.#revertAt.delete(uid);
    unmountVolumes(this.#folder.path, uid);
    for (const backends of this.#backends.values()) await backends.release(uid);
  }
}

function pathOf(pod: Pod): string {
  return `/api/v1/namespaces/${pod.metadata.namespace ?? "default"}/pods/${pod.metadata.name}`;
}

function listen(simulator: KubeletSimulator, path: string): void {
  rmSync(path, { force: true });
  createServer((request, response) => {
    let text = "";
    request
      .setEncoding("utf8")
      .on("data", (chunk: string) => (text += chunk))
      .on("end", () => {
        void Promise.resolve()
          .then(() => simulator.handleCommand(JSON.parse(text) as KubeletCommand))
          .then(
            () => response.end("{}"),
            (error: unknown) =>
              response.end(
                JSON.stringify({ error: error instanceof Error ? error.message : String(error) }),
              ),
          );
      });
  }).listen(path);
}

const folder = labFolder(process.argv[2] ?? "");
const state = readState(folder);
if (!state) throw new Error(`there is no lab '${process.argv[2] ?? ""}'`);
const simulator = new KubeletSimulator(state, folder);
listen(simulator, folder.kubeletSocket);
simulator.run();
