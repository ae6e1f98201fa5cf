/**
 * Starts the programs of Herald and MetalLB as their images and charts do, but without webhooks.
 * Each has a Pod, and its own service account.
 */
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeKubeconfig } from "../../lab/cluster/control-plane.ts";
import { writeExcludedInterfaces } from "../../lab/cluster/herald-workloads.ts";
import { API_SERVER_ADDRESS, type Host } from "../../lab/cluster/hosts.ts";
import { grantCpuRequest } from "../../lab/kubelet/pod-program.ts";
import { HERALD_NAMESPACE, type Pod, runningStatus } from "../../lab/kubelet/pods.ts";
import { CHECKOUT } from "../../lab/programs.ts";
import { metalLbImages } from "../../test/peers/metallb/images.ts";
import { listOption } from "../options.ts";
import { IMAGE_ENVIRONMENT } from "../process-memory.ts";
import type { Product, Role } from "./figures.ts";
import type { Testbed } from "./testbed.ts";

const STOP_GRACE_MS = 20_000;
const MEMBERLIST_KEY = randomBytes(128).toString("base64");

/** One speaker or controller process of Herald or MetalLB, with its Pod object. */
export class Program {
  readonly role: Role;
  /** The name of its Pod, its service account, and its log. */
  readonly name: string;
  readonly #testbed: Testbed;
  readonly #product: Product;
  readonly #host: Host;
  #excludedInterfaces = "";
  #pid = 0;

  constructor(testbed: Testbed, product: Product, role: Role, host: Host) {
    this.role = role;
    this.name = `${product.toLowerCase()}-${role}-${host.name}`;
    this.#testbed = testbed;
    this.#product = product;
    this.#host = host;
  }

  get pid(): number {
    return this.#pid;
  }

  /** Creates the Pod and its files. Call it for all speakers before you start one. */
  async install(): Promise<void> {
    const { api, folder } = this.#testbed;
    const path = `/api/v1/namespaces/${HERALD_NAMESPACE}`;
    await api.call("POST", `${path}/serviceaccounts`, { metadata: { name: this.name } });
    const request = await api.call("POST", `${path}/serviceaccounts/${this.name}/token`, {});
    const { token } = (request as { status: { token: string } }).status;
    writeKubeconfig({ folder, path: this.#kubeconfig, token });
    writeFileSync(join(folder.path, "secretkey"), MEMBERLIST_KEY);
    this.#excludedInterfaces = writeExcludedInterfaces(folder.path);
    const pod = (await api.call("POST", `${path}/pods`, this.#pod())) as Pod;
    const running = { ips: [this.#host.ipv4], ready: true, restarts: 0 };
    const status = runningStatus(pod, this.#host, running, new Date().toISOString());
    await api.call("PATCH", `${path}/pods/${this.name}/status`, status);
  }

  start(): void {
    const { pid } = this.#testbed.processes.start({
      name: this.name,
      namespace: this.#testbed.namespace(this.#host.name),
      argv: [...this.#command(), ...this.#args()],
      env: this.#environment(),
    });
    grantCpuRequest(pid);
    this.#pid = pid;
  }

  /** Stops the process. Without a grace period, it's killed. */
  stop(graceMs = STOP_GRACE_MS): Promise<void> {
    return this.#testbed.processes.stop(this.name, graceMs);
  }

  /**
   * Checks that the process is still running.
   *
   * @throws Error with the end of its log, when it has ended
   */
  expectRunning(): void {
    const { processes } = this.#testbed;
    if (processes.isRunning(this.name)) return;
    const log = readFileSync(processes.logPath(this.name), "utf8");
    throw new Error(`${this.name} has ended:\n${log.slice(-2000)}`);
  }

  get #component(): "controller" | "speaker" {
    return this.role === "speaker" ? "speaker" : "controller";
  }

  get #kubeconfig(): string {
    return join(this.#testbed.folder.path, `${this.name}.kubeconfig`);
  }

  #labels(): Record<string, string> {
    return {
      "app.kubernetes.io/name": this.#product.toLowerCase(),
      "app.kubernetes.io/component": this.#component,
    };
  }

  #pod(): object {
    const container = { name: this.#component, image: "none", args: this.#args() };
    return {
      metadata: { name: this.name, labels: this.#labels() },
      spec: { nodeName: this.#host.name, hostNetwork: true, containers: [container] },
    };
  }

  #command(): string[] {
    if (this.#product === "MetalLB") return [metalLbImages()[this.#component].file];
    const dist = process.env["HERALD_DIST"] ?? join(CHECKOUT, "dist");
    const options = listOption("node-options") ?? [];
    return [process.execPath, ...options, join(dist, `${this.#component}.mjs`)];
  }

  #args(): string[] {
    if (this.role === "speaker") return ["--log-level=info"];
    const common = ["--log-level=info", "--webhook-mode=disabled"];
    return this.#product === "Herald" ? [...common, "--mark-down-node-pods"] : common;
  }

  #environment(): Record<string, string> {
    const common = {
      ...IMAGE_ENVIRONMENT,
      KUBECONFIG: this.#kubeconfig,
      KUBERNETES_SERVICE_HOST: API_SERVER_ADDRESS,
      METALLB_NAMESPACE: HERALD_NAMESPACE,
      METALLB_POD_NAME: this.name,
    };
    if (this.role !== "speaker") return common;
    const labels = Object.entries(this.#labels()).map(([key, value]) => `${key}=${value}`);
    return {
      ...common,
      HERALD_EXCLUDEL2: this.#excludedInterfaces,
      METALLB_NODE_NAME: this.#host.name,
      METALLB_ML_BIND_ADDR: this.#host.ipv4,
      METALLB_ML_LABELS: labels.join(","),
      METALLB_ML_SECRET_KEY_PATH: this.#testbed.folder.path,
    };
  }
}
