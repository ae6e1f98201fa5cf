/**
 * Decides when each Service is tested. A Service has one deadline. An event usually brings it
 * forward, and the start of a test sets it to the regular interval. For example, in a small
 * cluster, with two pods that start to listen late (times are rounded):
 *
 *     Time  What happens                                  Next test
 *      0 s  A leader's status appears, without a result    1 s  NEW_LEADER_DELAY_MS
 *      1 s  A test starts                                 61 s  INTERVAL_MS
 *      3 s  It ends with Refused, which is a new failure   8 s  RETRY_MS.newFailure
 *      8 s  A test starts                                 68 s  INTERVAL_MS
 *      9 s  It ends with Refused again                    39 s  RETRY_MS.sameFailure
 *     20 s  The Service's pods change                     23 s  CHANGE_DELAY_MS
 *     23 s  A test starts, and ends with Connected        83 s  INTERVAL_MS
 *
 * Every speaker keeps the deadlines of all Services, because it can become their tester at any
 * time. A rate limit delays the tests if too many are due, and a Service with one pod or with
 * machines has a cooldown after each test.
 */
import type { Timer } from "../../../lib/runtime/clock.ts";
import { Deadlines } from "../../state-machine/deadlines.ts";
import { PODS_START_MS } from "../status/writers/down-nodes.ts";
import { Cooldown } from "./cooldown.ts";
import type { ConnectionTesterOptions } from "./options.ts";
import { isFailure, portsToTest } from "./service-outcome.ts";
import type { TesterView } from "./tester-view.ts";

/** The time from the appearance of a leader's status without a result until the first test. */
const NEW_LEADER_DELAY_MS = 1_000;
/** The longest time that kube-proxy needs for a change of the Service or its pods. */
const KUBE_PROXY_MS = 2_000;
/** Time from such a change to the test. */
const CHANGE_DELAY_MS = KUBE_PROXY_MS + 500;
/** Time between two tests without a change. It grows with the number of Services, to save CPU. */
const INTERVAL_MS = { shortest: 60_000, perService: 1_000, longest: 600_000 } as const;
/**
 * Time to the next test after a failure, which often ends without a change in the cluster: an
 * application starts to listen, or kube-proxy catches up. A new failure is the most likely to end.
 *
 * `noResult` is for a Service whose first test this speaker has left to another. Right after a
 * fault, the speakers can disagree about who is alive, so that none of them takes that test.
 */
const RETRY_MS = { newFailure: 5_000, noResult: 15_000, sameFailure: 30_000 } as const;
/**
 * A Service with up to this many ports is tested at the regular interval. One with twice as many is
 * tested half as often, and so on, so that it costs no more than a few other Services.
 */
const PORTS_PER_INTERVAL = 4;
/** The rate limit: the most ports that all speakers together test in a second. */
const PORTS_PER_SECOND = 20;
/**
 * The most tests that a speaker starts at once. A test's ARP broadcasts wake all speakers, and
 * tests that start together wake them less often.
 */
export const TESTS_PER_BATCH = 10;

/**
 * Starts the test of a Service that is due, or returns undefined if another speaker tests it. The
 * promise resolves when the test ends, and must not reject.
 */
type StartTest = (service: string) => Promise<void> | undefined;

/** The deadlines of all Services, the rate limit, and the one timer that serves both. */
export class TestSchedule {
  readonly #options: ConnectionTesterOptions;
  readonly #cluster: TesterView;
  readonly #startTest: StartTest;
  /** When each Service with a leader is tested next. */
  readonly #deadlines = new Deadlines();
  /** By Service. They outlive the leader's status, which is deleted while no pod is ready. */
  readonly #cooldowns = new Map<string, Cooldown>();
  /** The Services whose deadline a second pod has postponed. That happens once for a deadline. */
  readonly #postponed = new Set<string>();
  /** When each Service or its pods last changed, until its next test. */
  readonly #changedAt = new Map<string, number>();
  /** The Services whose status has a failure, or no result. */
  readonly #unproven = new Set<string>();
  /** The Services that this speaker is testing now. */
  readonly #running = new Set<string>();
  /** The earliest time at which the rate limit allows the test of another port. */
  #nextSlotAt = 0;
  #timer: Timer | undefined;
  /** Whether `stop` was called. Tests that still run should then end. */
  isStopped = false;

  constructor(options: ConnectionTesterOptions, cluster: TesterView, startTest: StartTest) {
    this.#options = options;
    this.#cluster = cluster;
    this.#startTest = startTest;
  }

  /** Starts no further tests. */
  stop(): void {
    this.isStopped = true;
    this.#timer?.cancel();
  }

  /** Schedules or cancels the test of a Service after one of its ServiceL2Statuses has changed. */
  statusChanged(service: string): void {
    const leader = this.#cluster.leaderOf(service);
    this.#unproven.delete(service);
    if (leader === undefined) {
      this.#changedAt.delete(service);
      return this.#deadlines.clear(service);
    }
    if (leader.test === undefined || isFailure(leader.test.result)) this.#unproven.add(service);
    const { clock, node } = this.#options;
    if (leader.test === undefined) {
      this.#cooldowns.get(service)?.allowEarlyRetry(clock.now());
      return this.#testWithin(service, NEW_LEADER_DELAY_MS);
    }
    const { from, result } = leader.test;
    // Without an ARP or NDP reply, a test sends no SYN.
    if (from !== node && result !== "NoHost") this.cooldownOf(service)?.start(result, clock.now());
    const isKnown = this.#deadlines.get(service) !== undefined;
    if (!isKnown && this.#options.isTurnedOff(service)) return this.endCooldown(service);
    // This speaker can be the tester by the time of the retry.
    if (isFailure(result) && (from !== node || !isKnown)) return this.retry(service, "newFailure");
    if (isKnown) return;
    // A speaker that starts finds many Services with a result. Spread them over the interval.
    this.#testWithin(service, this.#intervalMs() * this.#options.random.next());
  }

  /** Retries all failures when the pods of a node that has returned have had time to start. */
  nodeReturned(): void {
    for (const service of this.#unproven) this.#testWithin(service, PODS_START_MS);
  }

  /** Schedules an early test after a change of the Service or its pods, if it has a leader. */
  serviceChanged(service: string): void {
    if (this.#cluster.leaderOf(service) !== undefined) this.#testWithin(service, CHANGE_DELAY_MS);
  }

  /** The same for a change that kube-proxy has to apply. A test that comes sooner is repeated. */
  forwardingChanged(service: string): void {
    if (this.#cluster.leaderOf(service) === undefined) return;
    this.#changedAt.set(service, this.#options.clock.now());
    this.serviceChanged(service);
  }

  /**
   * Applies a change of the Service's ready pods. In a rolling update of one pod, two are ready for
   * a moment, and a test would then ignore the cooldown. So a second pod postpones the next test.
   */
  readyPodsChanged(service: string): void {
    const { clock, podCountOf } = this.#options;
    const cooldown = this.#cooldowns.get(service);
    cooldown?.podChanged(clock.now());
    if (cooldown === undefined || podCountOf(service) !== 2 || this.#postponed.has(service)) return;
    this.#postponed.add(service);
    this.#deadlines.clear(service);
    this.serviceChanged(service);
  }

  /** Forgets the Service's tests, including one that still runs, and makes it due soon. */
  endCooldown(service: string): void {
    this.#cooldowns.delete(service);
    this.#postponed.delete(service);
    this.serviceChanged(service);
  }

  /** The Service's cooldown with its leader. Undefined unless it has one pod and a TCP port. */
  cooldownOf(service: string): Cooldown | undefined {
    const { podCountOf, tcpPortsOf } = this.#options;
    if (podCountOf(service) !== 1 || tcpPortsOf(service).length === 0) return undefined;
    const leader = this.#cluster.leaderOf(service);
    const known = this.#cooldowns.get(service);
    if (known?.leader !== leader?.node) this.#cooldowns.set(service, new Cooldown(leader?.node));
    return this.#cooldowns.get(service);
  }

  /** Schedules an early test of a Service whose test has just failed, or hasn't run. */
  retry(service: string, kind: keyof typeof RETRY_MS): void {
    // If all Services fail, retries use at most half of the rate, so that new Services don't wait.
    const testAllMs = (this.#cluster.statuses.size * 1000) / PORTS_PER_SECOND;
    this.#testWithin(service, Math.max(RETRY_MS[kind], 2 * testAllMs) * this.#portFactor(service));
  }

  /** Schedules a test at this time, unless one is due earlier. */
  testBy(service: string, at: number): void {
    this.#testWithin(service, at - this.#options.clock.now());
  }

  /**
   * Counts the test of one port toward the rate limit, of which each live speaker has an equal
   * share. Returns the milliseconds until the limit allows that test.
   */
  reserveSlot(): number {
    const now = this.#options.clock.now();
    const slotAt = Math.max(now, this.#nextSlotAt);
    this.#nextSlotAt = slotAt + ((this.#cluster.alive.size + 1) * 1000) / PORTS_PER_SECOND;
    return slotAt - now;
  }

  /** Schedules a test after the delay, unless one is due earlier. */
  #testWithin(service: string, delayMs: number): void {
    const earliest = this.#deadlines.next();
    this.#deadlines.setEarlier(service, this.#options.clock.now() + delayMs);
    if (this.#deadlines.next() !== earliest) this.#setTimer();
  }

  #intervalMs(): number {
    const { shortest, perService, longest } = INTERVAL_MS;
    return Math.min(Math.max(shortest, this.#cluster.statuses.size * perService), longest);
  }

  /** The factor by which a Service with many ports waits longer between two tests. */
  #portFactor(service: string): number {
    const { length } = portsToTest(this.#options.tcpPortsOf(service));
    return Math.max(1, Math.ceil(length / PORTS_PER_INTERVAL));
  }

  /** Sets the timer to the earliest deadline, or later if the rate limit demands it. */
  #setTimer(): void {
    const { clock } = this.#options;
    const earliest = this.#deadlines.next();
    this.#timer?.cancel();
    if (earliest === undefined || this.isStopped) return;
    const delayMs = Math.max(earliest, this.#nextSlotAt) - clock.now();
    this.#timer = clock.after(delayMs, () => this.#startDueTests());
  }

  #startDueTests(): void {
    const now = this.#options.clock.now();
    for (let started = 0; started < TESTS_PER_BATCH;) {
      const service = this.#deadlines.popDue(now);
      if (service === undefined) break;
      this.#postponed.delete(service);
      if (this.#cluster.leaderOf(service) === undefined) continue;
      if (this.#running.has(service)) {
        // A change during a running test can invalidate its result, so test again soon.
        this.#deadlines.set(service, now + CHANGE_DELAY_MS);
        continue;
      }
      const cooldownEnd = this.cooldownOf(service)?.endsAt ?? now;
      if (now < cooldownEnd) {
        this.#deadlines.set(service, cooldownEnd);
        continue;
      }
      // A test that was due anyway can come before kube-proxy has applied a change.
      const isEarly = now < (this.#changedAt.get(service) ?? -Infinity) + KUBE_PROXY_MS;
      const nextMs = isEarly ? CHANGE_DELAY_MS : this.#intervalMs() * this.#portFactor(service);
      this.#changedAt.delete(service);
      this.#deadlines.set(service, now + nextMs);
      const test = this.#startTest(service);
      if (test === undefined) continue;
      started += 1;
      this.reserveSlot();
      this.#running.add(service);
      void test.finally(() => this.#running.delete(service));
    }
    this.#setTimer();
  }
}
