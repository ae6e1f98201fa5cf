/**
 * The steps of the benchmark, for one product and one number of Services. Figures of the speakers
 * are the mean of all nodes.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { BACKEND_HOST, CONTROL_HOST } from "../../lab/cluster/hosts.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { poll } from "../../lab/poll.ts";
import { cpuSecondsOf } from "../cpu-time.ts";
import { numberOption } from "../options.ts";
import { memoryOf } from "../process-memory.ts";
import { wantedRuns } from "../samples.ts";
import { untilAllAnswer } from "./arp-client.ts";
import { isWrite, summarize } from "./audit-log.ts";
import { createPolicy, PODS_ON_NODE, runPodsOn } from "./down-node.ts";
import type { Product, Quantity, Role } from "./figures.ts";
import { servicesLedBy, untilStatusesMoved } from "./moved-statuses.ts";
import { Program } from "./programs.ts";
import type { Router } from "./router.ts";
import type { Testbed } from "./testbed.ts";
import {
  createServices,
  createSteadily,
  endPods,
  evacuate,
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
/** Replaces `QUIET_MS` before a step whose result doesn't depend on delayed writes. */
const SHORT_QUIET_MS = 2_000;
/** A program is quiet if it uses less than this share of a core. */
const QUIET_CPU = 0.1;
/**
 * The length of the idle sample. With many Services, Herald's connection tests come in a burst
 * every 10 minutes, so a shorter sample would either miss them, or consist of them.
 */
const IDLE_SECONDS = numberOption("idle-seconds", 600);
const CHANGES = 1000;
/** The number of Services whose pods are terminating, and of those whose pods are then removed. */
const TERMINATING = 200;
const REMOVALS = 20;
/** The rate at which Services are created in a busy cluster, from this long before a failure. */
const BUSY = { perSecond: 15, beforeMs: 10_000 } as const;
const POWER_FAILURE_MS = 3_000;
const TIMEOUT_MS = 600_000;
const RESOURCES = `/apis/metallb.io/v1beta1/namespaces/${HERALD_NAMESPACE}`;

/** How often each time of the speakers is measured. The results keep the median. */
export const RUNS = wantedRuns(3);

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
  /** When the program of each name was last started (Unix milliseconds). */
  readonly #startedAt = new Map<string, number>();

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
   * Starts the controller while all Services are pending, and the speakers when it's quiet.
   * Measures the time until all Services have an address, and until all VIPs answer.
   */
  async start(): Promise<void> {
    const begin = await this.#startController();
    const assignedAt = await this.#untilWritten("services/status", this.#services, begin);
    this.#report("controller", "assigned", (assignedAt - begin) / 1000);
    await this.#untilQuiet();
    await this.#timeSpeakers("answering", () => this.#untilAllAnswer());
  }

  /** Repeats the speakers' part of `start`. It follows `measureStart`, which counts one start. */
  repeatStart(): Promise<void> {
    return this.#repeatStart("answering", "servicel2statuses", () => this.#untilAllAnswer());
  }

  /** Starts all programs at once, for a measurement that doesn't concern their start. */
  async startUntimed(): Promise<void> {
    await this.#startController();
    this.#launch([...this.#standbys, ...this.#speakers]);
  }

  /** Starts the programs on Services that have addresses, and times the arrival of the routes. */
  async startWithBgp(router: Router): Promise<void> {
    await this.#startController();
    await this.#untilQuiet();
    const untilRouted = (): Promise<number> => router.untilPrefixes(this.#services.count);
    await this.#timeSpeakers("routed", untilRouted);
    await this.#repeatStart("routed", "servicebgpstatuses", untilRouted);
  }

  /**
   * Removes the pods of some Services, one after another, while those of others are terminating.
   * Measures the longest time from the change of the EndpointSlice until the router has no route.
   */
  async removePods(router: Router): Promise<void> {
    await router.untilPrefixes(this.#services.count);
    await this.#untilQuiet(SHORT_QUIET_MS);
    const vips = vipsOf(this.#services);
    const stride = this.#services.count / TERMINATING;
    for (let index = 0; index < vips.length; index += stride) {
      await endPods(this.#testbed, this.#services, index, "terminating");
    }
    for (let run = 0; run < RUNS; run++) {
      let longestMs = 0;
      for (let count = 0; count < REMOVALS; count++) {
        const index = 1 + (run * REMOVALS + count) * stride;
        await endPods(this.#testbed, this.#services, index, "gone");
        const begin = Date.now();
        longestMs = Math.max(longestMs, (await router.untilWithdrawn(vips[index] ?? "")) - begin);
      }
      this.#report("speaker", "withdrawn", longestMs / 1000);
    }
  }

  /** Kills all speakers when their statuses are written, and times their next start. */
  async cutPower(): Promise<void> {
    await this.#untilStatuses(this.#services.count);
    for (let run = 0; run < RUNS; run++) {
      await this.#stop(this.#speakers, 0);
      await sleep(POWER_FAILURE_MS);
      await this.#timeSpeakers("answeringAgain", () => this.#untilAllAnswer());
    }
  }

  /**
   * Lets the last node die while it leads its share of the VIPs, and measures the time until the
   * controller has marked the last of its pods as not ready.
   */
  async killNode(): Promise<void> {
    const testbed = this.#testbed;
    const node = testbed.host(`node${testbed.nodes.length}`);
    await createPolicy(testbed);
    await this.#stop(this.#speakers, 0);
    for (const group of [this.#services, INTERNAL_SERVICES]) await evacuate(testbed, group, node);
    for (let run = 0; run < RUNS; run++) {
      await runPodsOn(testbed, this.#services, node);
      this.#launch([...this.#standbys, ...this.#speakers].filter((it) => !this.#running.has(it)));
      await this.#untilAllAnswer();
      await this.#untilStatuses(this.#services.count);
      await this.#untilQuiet(SHORT_QUIET_MS);
      const begin = Date.now();
      await testbed.whileUnplugged(node, async () => {
        await this.#stop(this.#speakers.slice(-1), 0);
        const pods = { name: this.#services.name, count: PODS_ON_NODE };
        const markedAt = await this.#untilWritten("pods/status", pods, begin);
        this.#report("controller", "marked", (markedAt - begin) / 1000);
        await this.#stop(this.#speakers, 0);
      });
    }
  }

  /**
   * Lets the last node die, in turns in a quiet cluster and while Services are created, and
   * measures the time until the statuses of all its VIPs name their new leaders.
   */
  async moveStatuses(): Promise<void> {
    await this.#untilStatuses(this.#services.count);
    await this.#untilQuiet(SHORT_QUIET_MS);
    // The controller must release its Lease, or it would wait for that at the start of each run.
    await this.#stop(this.#standbys);
    await this.#stop([this.#controller]);
    await this.stop();
    await this.#testbed.backUp("served");
    for (let run = 0; run < RUNS; run++) {
      await this.#timeStatuses("moved");
      await this.#timeStatuses("movedWhileBusy");
    }
  }

  async #timeStatuses(quantity: "moved" | "movedWhileBusy"): Promise<void> {
    const testbed = this.#testbed;
    const dead = testbed.host(`node${testbed.nodes.length}`);
    await testbed.restore("served");
    this.#launch([this.#controller, ...this.#speakers]);
    await this.#untilAllAnswer();
    await this.#untilQuiet(SHORT_QUIET_MS);
    const end = new AbortController();
    const pace = { perSecond: BUSY.perSecond, signal: end.signal };
    const creation = quantity === "moved" ? undefined : createSteadily(testbed, NEW_SERVICES, pace);
    if (creation !== undefined) await sleep(BUSY.beforeMs);
    const services = await servicesLedBy(testbed, dead);
    const since = Date.now();
    await testbed.whileUnplugged(dead, async () => {
      await this.#stop(this.#speakers.slice(-1), 0);
      const movedAt = await untilStatusesMoved(testbed, services, { dead, since });
      this.#report("speaker", quantity, (movedAt - since) / 1000);
      end.abort();
      await creation;
      await this.stop();
    });
  }

  /** Measures what the start has cost when every status is written. */
  async measureStart(): Promise<void> {
    await this.#untilQuiet();
    this.#reportEach("start", ({ pid }) => cpuSecondsOf(pid));
    await this.#reportRequests("requests", 0);
    await this.#untilStatuses(this.#services.count);
  }

  /** Measures the CPU time while nothing changes, and then the memory. */
  async measureIdle(): Promise<void> {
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

  /**
   * Creates Services as fast as the API server allows. Times count from the first creation.
   *
   * @param withCosts whether to wait for all writes, and to measure their cost
   */
  async addServices(withCosts: boolean): Promise<void> {
    await this.#untilStatuses(this.#services.count);
    await this.#untilQuiet(SHORT_QUIET_MS);
    if (!withCosts) return this.#timeNewServices();
    const begin = Date.now();
    await this.#reportCpu("newCpu", 1, async () => {
      await this.#timeNewServices();
      await this.#untilQuiet();
    });
    await this.#reportRequests("newRequests", begin);
    await this.#untilStatuses(this.#services.count + NEW_SERVICES.count);
  }

  async #timeNewServices(): Promise<void> {
    const begin = Date.now();
    const [createdAt, assignedAt, answeredAt] = await Promise.all([
      createServices(this.#testbed, NEW_SERVICES).then(Date.now),
      this.#untilWritten("services/status", NEW_SERVICES, begin),
      untilAllAnswer(this.#testbed, vipsOf(NEW_SERVICES)),
    ]);
    this.#report("controller", "newCreated", (createdAt - begin) / 1000);
    this.#report("controller", "newAssigned", (assignedAt - begin) / 1000);
    this.#report("speaker", "newAnswering", (answeredAt - begin) / 1000);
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
    return this.#stop([...this.#running], 0);
  }

  /** Installs all programs, starts the controller, and returns that time. */
  async #startController(): Promise<number> {
    for (const program of [this.#controller, ...this.#standbys, ...this.#speakers]) {
      await program.install();
    }
    return this.#launch([this.#controller]);
  }

  /** Times further first starts. Before each, the speakers and their statuses of `plural` go. */
  async #repeatStart(
    quantity: Quantity,
    plural: string,
    done: () => Promise<number>,
  ): Promise<void> {
    for (let run = 1; run < RUNS; run++) {
      await this.#stop(this.#speakers, 0);
      await this.#testbed.api.call("DELETE", `${RESOURCES}/${plural}`);
      await this.#untilQuiet(SHORT_QUIET_MS);
      await this.#timeSpeakers(quantity, done);
    }
  }

  /** Starts the standby and then the speakers, and reports how long they need until `done`. */
  async #timeSpeakers(quantity: Quantity, done: () => Promise<number>): Promise<void> {
    this.#launch(this.#standbys.filter((standby) => !this.#running.has(standby)));
    await this.#untilCpuQuiet();
    const begin = this.#launch(this.#speakers);
    this.#report("speaker", quantity, ((await done()) - begin) / 1000);
  }

  #untilAllAnswer(): Promise<number> {
    return untilAllAnswer(this.#testbed, vipsOf(this.#services));
  }

  /** Starts the programs, and returns the time just before that (Unix milliseconds). */
  #launch(programs: readonly Program[]): number {
    const begin = Date.now();
    for (const program of programs) {
      program.start();
      this.#running.add(program);
      this.#startedAt.set(program.name, begin);
    }
    return begin;
  }

  async #stop(programs: readonly Program[], graceMs?: number): Promise<void> {
    for (const program of programs) this.#running.delete(program);
    await Promise.all(programs.map((program) => program.stop(graceMs)));
  }

  /**
   * Waits until the resource, such as "services/status", is written for each object of the group,
   * and returns the time of the last write (Unix ms).
   */
  #untilWritten(
    resource: string,
    group: Pick<ServiceGroup, "name" | "count">,
    since: number,
  ): Promise<number> {
    const lastWrite = async (): Promise<number | undefined> => {
      this.#controller.expectRunning();
      const written = new Set<string>();
      for (const request of await this.#testbed.audit.since(since)) {
        const isWritten = request.resource === resource && isWrite(request) && request.code === 200;
        if (isWritten && request.name.startsWith(group.name)) written.add(request.name);
        if (written.size === group.count) return request.at;
      }
      return undefined;
    };
    return poll(lastWrite, { timeoutMs: TIMEOUT_MS, what: `all writes of ${resource}` });
  }

  /** Waits until no program has written for some time, and none is busy. */
  async #untilQuiet(quietMs = QUIET_MS): Promise<void> {
    const hasNoWrites = async (): Promise<boolean> => {
      const recent = await this.#testbed.audit.since(Date.now() - quietMs);
      return !recent.some(isWrite);
    };
    await sleep(quietMs);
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

  /** Waits until at least `count` ServiceL2Statuses name a node. */
  async #untilStatuses(count: number): Promise<void> {
    const areWritten = async (): Promise<boolean> => {
      const list = await this.#testbed.api.call("GET", `${RESOURCES}/servicel2statuses`);
      const { items } = list as { items: { status?: { node?: string } }[] };
      return items.filter(({ status }) => status?.node !== undefined).length >= count;
    };
    await poll(areWritten, { timeoutMs: TIMEOUT_MS, intervalMs: 5000, what: "all statuses" });
  }

  /** Reports the CPU seconds that `work` causes, times `factor`. */
  async #reportCpu(quantity: Quantity, factor: number, work: () => Promise<void>): Promise<void> {
    const used = await this.#cpuSecondsDuring(work);
    this.#reportEach(quantity, (program) => factor * (used.get(program) ?? Number.NaN));
  }

  async #reportRequests(quantity: Quantity, since: number): Promise<void> {
    const all = await this.#testbed.audit.since(since);
    const ofRunning = all.filter(({ account, at }) => at >= (this.#startedAt.get(account) ?? 0));
    const requests = Map.groupBy(ofRunning, ({ account }) => account);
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
