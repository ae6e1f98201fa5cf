/**
 * The steps of the benchmark, for one product and one number of Services. Figures of the speakers
 * are the mean of all nodes.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { BACKEND_HOST, CONTROL_HOST } from "../../lab/cluster/hosts.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { poll } from "../../lab/poll.ts";
import { cpuSecondsOf } from "../cpu-time.ts";
import { memoryOf } from "../process-memory.ts";
import { untilAllAnswer } from "./arp-client.ts";
import { isWrite, summarize } from "./audit-log.ts";
import type { Product, Quantity, Role } from "./figures.ts";
import { Program } from "./programs.ts";
import type { Testbed } from "./testbed.ts";
import {
  createServices,
  type ServiceGroup,
  INTERNAL_SERVICES,
  NEW_SERVICES,
  replacePods,
  vipsOf,
} from "./workload.ts";

/**
 * The time without a write to the API after which the programs count as finished. It's longer than
 * Herald delays a write, and than its speaker waits before it returns memory.
 */
const QUIET_MS = 12_000;
/** A program is quiet if it uses less than this share of a core. */
const QUIET_CPU = 0.1;
const IDLE_SECONDS = 5;
const CHANGES = 1000;
const TIMEOUT_MS = 600_000;

/** Records one measured value for a kind of process. */
export type Report = (role: Role, quantity: Quantity, value: number) => void;

/** Runs and measures the programs of one product with one number of Services. */
export class Trial {
  readonly #testbed: Testbed;
  readonly #services: ServiceGroup;
  readonly #report: Report;
  readonly #controller: Program;
  readonly #standbys: readonly Program[];
  readonly #speakers: readonly Program[];
  readonly #running = new Set<Program>();

  constructor(testbed: Testbed, product: Product, services: ServiceGroup, report: Report) {
    this.#testbed = testbed;
    this.#services = services;
    this.#report = report;
    this.#controller = new Program(testbed, product, "controller", testbed.host(CONTROL_HOST));
    const standby = new Program(testbed, product, "standby", testbed.host(BACKEND_HOST));
    this.#standbys = product === "Herald" ? [standby] : [];
    this.#speakers = testbed.nodes.map((node) => new Program(testbed, product, "speaker", node));
  }

  /**
   * Starts the programs, and measures their start and their idle cost. The controller starts while
   * all Services are pending. When all have an address, the speakers start. The start ends when
   * every status is written.
   */
  async start(): Promise<void> {
    const others = [...this.#speakers, ...this.#standbys];
    for (const program of [this.#controller, ...others]) await program.install();
    const begin = this.#launch([this.#controller]);
    const assignedAt = await this.#untilAssigned(this.#services, begin);
    this.#report("controller", "assigned", (assignedAt - begin) / 1000);
    const speakersBegin = this.#launch(others);
    const answeredAt = await untilAllAnswer(this.#testbed, vipsOf(this.#services));
    this.#report("speaker", "answering", (answeredAt - speakersBegin) / 1000);
    await this.#untilQuiet();
    this.#reportEach("start", ({ pid }) => cpuSecondsOf(pid));
    await this.#reportRequests("requests", begin);
    await this.#expectStatuses(this.#services.count);
    await this.#reportCpu("idle", 1000 / IDLE_SECONDS, () => sleep(IDLE_SECONDS * 1000));
    this.#reportEach("memory", ({ pid }) => memoryOf(pid).rss);
    this.#reportEach("anonymous", ({ pid }) => memoryOf(pid).anonymous);
    this.#reportEach("peak", ({ pid }) => memoryOf(pid).peak);
  }

  /**
   * Replaces pods in EndpointSlices, and measures the CPU time per change. The results include what
   * the programs use while idle.
   */
  async churn(): Promise<void> {
    const replaceIn = (group: ServiceGroup) => async (): Promise<void> => {
      await replacePods(this.#testbed, group, CHANGES);
      await this.#untilCpuQuiet();
    };
    await this.#reportCpu("internalChange", 1000 / CHANGES, replaceIn(INTERNAL_SERVICES));
    // This comes last, because Herald's connection tests continue after the changes.
    await this.#reportCpu("change", 1000 / CHANGES, replaceIn(this.#services));
  }

  /** Creates Services as fast as the API server allows. Times count from the first creation. */
  async addServices(): Promise<void> {
    const begin = Date.now();
    await this.#reportCpu("newCpu", 1, async () => {
      const [createdAt, assignedAt, answeredAt] = await Promise.all([
        createServices(this.#testbed, NEW_SERVICES).then(Date.now),
        this.#untilAssigned(NEW_SERVICES, begin),
        untilAllAnswer(this.#testbed, vipsOf(NEW_SERVICES)),
      ]);
      this.#report("controller", "newCreated", (createdAt - begin) / 1000);
      this.#report("controller", "newAssigned", (assignedAt - begin) / 1000);
      this.#report("speaker", "newAnswering", (answeredAt - begin) / 1000);
      await this.#untilQuiet();
    });
    await this.#reportRequests("newRequests", begin);
    await this.#expectStatuses(this.#services.count + NEW_SERVICES.count);
  }

  /** Restarts the controller, which finds nothing to change, and measures its CPU time. */
  async restartController(): Promise<void> {
    await this.#stop(this.#standbys);
    await this.#stop([this.#controller]);
    this.#launch([this.#controller]);
    await this.#untilQuiet();
    this.#report("controller", "restart", cpuSecondsOf(this.#controller.pid));
  }

  stop(): Promise<void> {
    return this.#stop([...this.#running]);
  }

  /** Starts the programs, and returns the time just before that (Unix milliseconds). */
  #launch(programs: readonly Program[]): number {
    const begin = Date.now();
    for (const program of programs) {
      program.start();
      this.#running.add(program);
    }
    return begin;
  }

  async #stop(programs: readonly Program[]): Promise<void> {
    for (const program of programs) this.#running.delete(program);
    await Promise.all(programs.map((program) => program.stop()));
  }

  /**
   * Waits until each Service of the group has a status, and returns when the last one got it (Unix
   * ms).
   */
  #untilAssigned(group: ServiceGroup, since: number): Promise<number> {
    const lastAssignment = async (): Promise<number | undefined> => {
      this.#controller.expectRunning();
      const assigned = new Set<string>();
      for (const { resource, name, code, at } of await this.#testbed.audit.since(since)) {
        const isStatus = resource === "services/status" && code === 200;
        if (isStatus && name.startsWith(group.name)) assigned.add(name);
        if (assigned.size === group.count) return at;
      }
      return undefined;
    };
    return poll(lastAssignment, { timeoutMs: TIMEOUT_MS, what: "all addresses" });
  }

  /** Waits until no program has written for some time, and none is busy. */
  async #untilQuiet(): Promise<void> {
    const hasNoWrites = async (): Promise<boolean> => {
      const recent = await this.#testbed.audit.since(Date.now() - QUIET_MS);
      return !recent.some(isWrite);
    };
    await sleep(QUIET_MS);
    await poll(hasNoWrites, { timeoutMs: TIMEOUT_MS, intervalMs: 1000, what: "the last write" });
    await this.#untilCpuQuiet();
  }

  async #untilCpuQuiet(): Promise<void> {
    const isQuiet = async (): Promise<boolean> => {
      const used = await this.#cpuSecondsDuring(() => sleep(1000));
      return used.values().every((seconds) => seconds < QUIET_CPU);
    };
    await poll(isQuiet, { timeoutMs: TIMEOUT_MS, intervalMs: 0, what: "quiet programs" });
  }

  async #cpuSecondsDuring(work: () => Promise<void>): Promise<Map<Program, number>> {
    const read = (program: Program): number => {
      program.expectRunning();
      return cpuSecondsOf(program.pid);
    };
    const before = [...this.#running].map((program) => ({ program, seconds: read(program) }));
    await work();
    return new Map(before.map(({ program, seconds }) => [program, read(program) - seconds]));
  }

  /** Checks that at least `count` ServiceL2Statuses name a node, and throws otherwise. */
  async #expectStatuses(count: number): Promise<void> {
    const path = `/apis/metallb.io/v1beta1/namespaces/${HERALD_NAMESPACE}/servicel2statuses`;
    const list = await this.#testbed.api.call("GET", path);
    const { items } = list as { items: { status?: { node?: string } }[] };
    const written = items.filter(({ status }) => status?.node !== undefined).length;
    if (written < count) throw new Error(`${written} of ${count} ServiceL2Statuses are written`);
  }

  /** Reports the CPU seconds that `work` causes, times `factor`. */
  async #reportCpu(quantity: Quantity, factor: number, work: () => Promise<void>): Promise<void> {
    const used = await this.#cpuSecondsDuring(work);
    this.#reportEach(quantity, (program) => factor * (used.get(program) ?? Number.NaN));
  }

  async #reportRequests(quantity: Quantity, since: number): Promise<void> {
    const requests = Map.groupBy(await this.#testbed.audit.since(since), ({ account }) => account);
    for (const [account, own] of requests) console.log(`${account}: ${summarize(own)}`);
    this.#reportEach(quantity, ({ name }) => requests.get(name)?.length ?? 0);
  }

  #reportEach(quantity: Quantity, measure: (program: Program) => number): void {
    for (const [role, programs] of Map.groupBy(this.#running, (program) => program.role)) {
      const sum = programs.map(measure).reduce((a, b) => a + b);
      this.#report(role, quantity, sum / programs.length);
    }
  }
}
