/** Requests and limits for the programs of a lab, with cgroup v1 or v2. */
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";

const ROOT = "/sys/fs/cgroup";
const IS_V2 = existsSync(join(ROOT, "cgroup.controllers"));
const HIERARCHIES = {
  cpu: IS_V2 ? ROOT : join(ROOT, "cpu"),
  memory: IS_V2 ? ROOT : join(ROOT, "memory"),
};
/** The kubelet's default period of the CFS quota. */
const PERIOD_US = 100_000;
const SUFFIXES: Readonly<Record<string, number>> = { "": 1, m: 1e-3, Mi: 2 ** 20, Gi: 2 ** 30 };

/**
 * The requests and limits of a program, like the field `resources` of a Kubernetes container. The
 * lab only understands quantities without a suffix, or with `m`, `Mi`, or `Gi`.
 */
export interface Resources {
  readonly requests?: { readonly cpu?: string };
  readonly limits?: { readonly cpu?: string; readonly memory?: string };
}

/**
 * The CPU request of the parent cgroup of all programs of a lab. It gives them together about the
 * scheduler weight of one process with nice -10.
 */
const CORES_OF_LAB = 9;

/**
 * The cgroup of one program in a lab. All cgroups of a lab have one parent, so that many speakers
 * still leave CPU time for the control plane.
 */
export class Cgroup {
  readonly #cpu: string;
  readonly #memory: string;

  constructor(lab: string, program: string) {
    this.#cpu = join(parentOf(lab, HIERARCHIES.cpu), program);
    this.#memory = join(parentOf(lab, HIERARCHIES.memory), program);
  }

  /**
   * Creates the cgroup if it's missing, and sets its requests and limits as a kubelet does.
   *
   * @throws Error when cgroups aren't writable
   */
  configure({ requests, limits }: Resources): void {
    for (const path of this.#paths()) mkdirSync(path, { recursive: true });
    if (IS_V2) writeFileSync(join(dirname(this.#cpu), "cgroup.subtree_control"), "+cpu +memory");
    requestCpu(dirname(this.#cpu), CORES_OF_LAB);
    if (requests?.cpu !== undefined) requestCpu(this.#cpu, parseQuantity(requests.cpu));
    if (limits?.cpu !== undefined) this.#limitCpu(parseQuantity(limits.cpu));
    if (limits?.memory !== undefined) this.#limitMemory(parseQuantity(limits.memory));
  }

  /** Moves a running process into the cgroup. */
  add(pid: number): void {
    for (const path of this.#paths()) writeNumber(join(path, "cgroup.procs"), pid);
  }

  /** Wraps `argv` in a shell command that enters the cgroup, and runs it with the same pid. */
  argvInside(argv: readonly string[]): string[] {
    const enter = this.#paths().map((path) => `echo $$ >${path}/cgroup.procs`);
    return ["sh", "-c", `${enter.join(" && ")} && exec "$@"`, "sh", ...argv];
  }

  /** The number of periods in which the CPU limit has paused the program. */
  throttledPeriods(): number {
    const statistics = readFileSync(join(this.#cpu, "cpu.stat"), "utf8");
    return Number(/^nr_throttled (\d+)/m.exec(statistics)?.[1]);
  }

  /** The number of processes that the kernel has killed at the memory limit. */
  oomKills(): number {
    const path = join(this.#memory, IS_V2 ? "memory.events" : "memory.oom_control");
    return Number(/^oom_kill (\d+)/m.exec(readFileSync(path, "utf8"))?.[1]);
  }

  #limitCpu(cores: number): void {
    writeNumber(join(this.#cpu, IS_V2 ? "cpu.max" : "cpu.cfs_quota_us"), cores * PERIOD_US);
  }

  #limitMemory(bytes: number): void {
    writeNumber(join(this.#memory, IS_V2 ? "memory.max" : "memory.limit_in_bytes"), bytes);
    const swap = join(this.#memory, IS_V2 ? "memory.swap.max" : "memory.swappiness");
    if (existsSync(swap)) writeNumber(swap, 0);
  }

  #paths(): string[] {
    return [...new Set([this.#cpu, this.#memory])];
  }
}

/** Why this machine can't give programs requests and limits. Undefined if it can. */
export function whyNoCgroups(): string | undefined {
  const lab = `probe-${process.pid}`;
  try {
    new Cgroup(lab, "probe").configure({ limits: { cpu: "1", memory: "1Gi" } });
    return undefined;
  } catch (error) {
    return `Requests and limits need writable cgroups: ${String(error)}`;
  } finally {
    removeCgroups(lab);
  }
}

/** Removes the cgroups of a lab whose programs have ended. */
export function removeCgroups(lab: string): void {
  for (const hierarchy of Object.values(HIERARCHIES)) {
    const parent = parentOf(lab, hierarchy);
    try {
      const children = readdirSync(parent, { withFileTypes: true });
      for (const child of children) if (child.isDirectory()) rmdirSync(join(parent, child.name));
      rmdirSync(parent);
    } catch {
      // Most labs have no cgroups. A cgroup that can't be removed does no harm, and the next lab
      // with this name reuses it.
    }
  }
}

function requestCpu(path: string, cores: number): void {
  if (IS_V2) writeNumber(join(path, "cpu.weight"), Math.max(1, cores * 100));
  else writeNumber(join(path, "cpu.shares"), cores * 1024);
}

function parentOf(lab: string, hierarchy: string): string {
  return join(hierarchy, `herald-lab-${lab}`);
}

/**
 * Writes a number to a file of a cgroup. Only the kernel creates such files, so a missing file is
 * an error.
 */
function writeNumber(path: string, value: number): void {
  writeFileSync(path, String(Math.round(value)), { flag: "r+" });
}

function parseQuantity(text: string): number {
  const factor = SUFFIXES[text.replace(/^\d+/, "")];
  if (factor === undefined) throw new Error(`the lab doesn't understand the quantity ${text}`);
  return Number.parseInt(text) * factor;
}
