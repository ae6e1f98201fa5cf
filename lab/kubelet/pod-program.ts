import { existsSync, writeFileSync } from "node:fs";
import { setPriority } from "node:os";
import { Cgroup } from "../cluster/cgroups.ts";
import {
  API_SERVER_IPV6_ADDRESS,
  byFamily,
  ipsOf,
  API_SERVER_ADDRESS,
  type Host,
  namespaceOf,
} from "../cluster/hosts.ts";
import {
  type ProcessRecord,
  type ProcessTable,
  endProcess,
  signalProcess,
} from "../cluster/processes.ts";
import { NODE } from "../programs.ts";
import { type HttpProbe, httpProbeSucceeds } from "./http-probe.ts";
import {
  HERALD_NAMESPACE,
  type Pod,
  type ProgramOverride,
  componentOf,
  overrideOf,
} from "./pods.ts";

const FAST_PROBE_MS = 250;
const SLOW_PROBE_MS = 3000;
const FIRST_BACKOFF_MS = 500;
const MAX_BACKOFF_MS = 8000;
/** If a program has run for this long before it exits, its restart backoff is reset. */
const LONG_RUN_MS = 10_000;
/** Default of Herald's flag --health-probe-port. */
const HEALTH_PORT = 17472;

/** Settings of a program that runs as a pod. */
export interface PodProgramOptions {
  readonly lab: string;
  readonly host: Host;
  readonly pod: Pod;
  readonly program: string;
  readonly kubeconfig: string;
  readonly processes: ProcessTable;
  /** The directories on this machine that contain the pod's volumes, by mount path. */
  readonly volumes: ReadonlyMap<string, string>;
  /** This machine's uptime when the node rebooted, in seconds. Undefined if it never did. */
  readonly bootedAt: () => number | undefined;
  /** Called when readiness or the number of restarts changed. */
  readonly changed: () => void;
}

/** A program that runs as a pod. It restarts when it exits, and has a readiness probe. */
export class PodProgram {
  readonly #options: PodProgramOptions;
  readonly #name: string;
  readonly #override: ProgramOverride;
  readonly #args: readonly string[];
  #record: ProcessRecord | undefined;
  #wanted = false;
  #backoffMs = FIRST_BACKOFF_MS;
  #startedAt = 0;
  #probe: NodeJS.Timeout | undefined;
  #again: NodeJS.Timeout | undefined;
  #starts = 0;
  ready = false;

  constructor(options: PodProgramOptions) {
    this.#options = options;
    const component = componentOf(options.pod);
    this.#override = overrideOf(options.pod, options.host.name);
    this.#args = [...(options.pod.spec.containers[0]?.args ?? []), ...(this.#override.args ?? [])];
    this.#name = component ? `${component}-${options.host.name}` : options.pod.metadata.name;
  }

  get restarts(): number {
    return Math.max(0, this.#starts - 1);
  }

  /** Starts the program and keeps it running. Has no effect if it's running already. */
  start(): void {
    if (this.#wanted) return;
    this.#wanted = true;
    this.#backoffMs = FIRST_BACKOFF_MS;
    const { pullMs } = this.#override;
    if (pullMs === undefined || this.#starts > 0) this.#launch();
    else this.#launchAfter(pullMs);
  }

  /** Stops the program. */
  async stop(graceMs: number): Promise<void> {
    this.#wanted = false;
    clearTimeout(this.#again);
    clearTimeout(this.#probe);
    const record = this.#record;
    this.#record = undefined;
    if (record) await endProcess(record, graceMs);
    this.#setReady(false);
  }

  /** Kills the program, which restarts after a delay. Returns false if it isn't running. */
  kill(): boolean {
    return this.#record !== undefined && signalProcess(this.#record, "SIGKILL");
  }

  #launch(): void {
    const { lab, host, processes } = this.#options;
    this.#starts += 1;
    this.#startedAt = performance.now();
    try {
      const record: ProcessRecord = processes.start({
        name: this.#name,
        namespace: namespaceOf(lab, host.name),
        argv: this.#argv(),
        env: this.#environment(),
        onExit: () => this.#ended(record),
      });
      this.#record = record;
      grantCpuRequest(record.pid);
    } catch (error) {
      console.log(`${this.#name}: ${String(error)}`);
      this.#scheduleLaunch();
      return;
    }
    this.#scheduleProbe(FAST_PROBE_MS);
  }

  /**
   * The command line that starts the program. For Herald's own pods, it also enters a cgroup with
   * their requests and limits.
   */
  #argv(): readonly string[] {
    const { lab, pod, program } = this.#options;
    const command = this.#override.command ?? [NODE, program];
    const argv = [...withUptimeSince(this.#options.bootedAt()), ...command, ...this.#args];
    const resources = pod.spec.containers[0]?.resources ?? {};
    if (componentOf(pod) === undefined || Object.keys(resources).length === 0) return argv;
    const cgroup = new Cgroup(lab, this.#name);
    cgroup.configure(resources);
    return cgroup.argvInside(argv);
  }

  #ended(record: ProcessRecord): void {
    if (this.#record !== record) return;
    this.#record = undefined;
    clearTimeout(this.#probe);
    this.#setReady(false);
    if (performance.now() - this.#startedAt > LONG_RUN_MS) this.#backoffMs = FIRST_BACKOFF_MS;
    if (this.#wanted) this.#scheduleLaunch();
  }

  #scheduleLaunch(): void {
    this.#launchAfter(this.#backoffMs);
    this.#backoffMs = Math.min(this.#backoffMs * 2, MAX_BACKOFF_MS);
  }

  #launchAfter(ms: number): void {
    this.#again = setTimeout(() => {
      this.#launch();
      this.#options.changed();
    }, ms);
  }

  #scheduleProbe(delayMs: number): void {
    clearTimeout(this.#probe);
    this.#probe = setTimeout(() => void this.#probeOnce(), delayMs);
  }

  async #probeOnce(): Promise<void> {
    const record = this.#record;
    const namespace = namespaceOf(this.#options.lab, this.#options.host.name);
    const ready = await httpProbeSucceeds(namespace, this.#readinessProbe());
    if (record === undefined || this.#record !== record) return;
    this.#setReady(ready);
    const { probeIntervalMs = SLOW_PROBE_MS } = this.#override;
    this.#scheduleProbe(ready ? probeIntervalMs : FAST_PROBE_MS);
  }

  #setReady(ready: boolean): void {
    if (this.ready === ready) return;
    this.ready = ready;
    this.#options.changed();
  }

  #readinessProbe(): HttpProbe {
    const probe = this.#options.pod.spec.containers[0]?.readinessProbe?.httpGet;
    if (probe === undefined) {
      return { host: "127.0.0.1", port: this.#healthPort(), path: "/readyz" };
    }
    return { host: ipsOf(this.#options.host)[0], port: probe.port, path: probe.path };
  }

  #healthPort(): number {
    const value = /(?:^|\s)--?health-probe-port[=\s](\d+)/.exec(this.#args.join(" "))?.[1];
    return value === undefined ? HEALTH_PORT : Number(value);
  }

  /** The chart's environment for Herald's pods. The pod's own environment has priority. */
  #environment(): Record<string, string> {
    const { pod, host, kubeconfig } = this.#options;
    const fields: Record<string, string> = {
      // A variable with neither a value nor a fieldRef is empty: the API server drops empty values.
      "": "",
      "metadata.name": pod.metadata.name,
      "metadata.namespace": pod.metadata.namespace ?? "",
      "spec.nodeName": host.name,
      "status.podIP": ipsOf(host)[0],
      "status.hostIP": ipsOf(host)[0],
    };
    const environment: Record<string, string> = {
      KUBECONFIG: kubeconfig,
      KUBERNETES_SERVICE_HOST: byFamily(host, API_SERVER_ADDRESS, API_SERVER_IPV6_ADDRESS)[0],
      KUBERNETES_SERVICE_PORT: "443",
      METALLB_NODE_NAME: host.name,
      METALLB_POD_NAME: pod.metadata.name,
      METALLB_NAMESPACE: pod.metadata.namespace ?? HERALD_NAMESPACE,
      METALLB_HOST: ipsOf(host)[0],
      METALLB_ML_SECRET_NAME: "memberlist",
    };
    for (const entry of pod.spec.containers[0]?.env ?? []) {
      const path = entry.valueFrom?.fieldRef?.fieldPath ?? "";
      const label = /^metadata\.labels\['(.+)'\]$/.exec(path)?.[1];
      const value =
        entry.value ?? (label === undefined ? fields[path] : (pod.metadata.labels?.[label] ?? ""));
      if (value !== undefined) environment[entry.name] = this.#onThisMachine(value);
    }
    return { ...environment, ...this.#override.env };
  }

  /** Translates a path in one of the pod's volumes to this machine. Other values stay the same. */
  #onThisMachine(value: string): string {
    for (const [mountPath, folder] of this.#options.volumes) {
      if (value === mountPath || value.startsWith(`${mountPath}/`)) {
        return folder + value.slice(mountPath.length);
      }
    }
    return value;
  }
}

/**
 * A prefix for a command, with which the command sees the uptime since its node's simulated reboot.
 * Empty if the node never rebooted, or if the kernel has no time_namespaces(7).
 */
function withUptimeSince(bootedAt: number | undefined): string[] {
  if (bootedAt === undefined || !existsSync("/proc/self/ns/time")) return [];
  // On older kernels, exec doesn't enter the namespace, and the program couldn't start a thread.
  const enter = ["nsenter", "--time=/proc/self/ns/time_for_children"];
  return ["unshare", "--time", `--boottime=-${Math.floor(bootedAt)}`, ...enter];
}

/**
 * Raises the scheduling priority of a process, as a substitute for a pod's CPU request. Otherwise,
 * a speaker that restarts beside other labs on the same cores takes so long that it loses its VIPs.
 * With autogroups, only the nice value of the group counts (sched(7)), so both are set.
 */
export function grantCpuRequest(pid: number, nice = -10): void {
  try {
    setPriority(pid, nice);
    writeFileSync(`/proc/${pid}/autogroup`, String(nice));
  } catch {
    // The process has ended, or this kernel doesn't allow it.
  }
}
