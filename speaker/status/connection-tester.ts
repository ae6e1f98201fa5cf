/**
 * Tests the Services that other nodes lead, and writes the result into the leader's
 * ServiceL2Status. All speakers choose the same tester for a Service, so they need no messages for
 * this. The result is a diagnosis, and never moves an address.
 *
 * A Service is tested soon after a change, and otherwise rarely. A status without a result
 * triggers a test.
 */
import type { Histogram, Registry } from "prom-client";
import type { Config } from "../../lib/config/config.ts";
import { KubeError, type KubeClient } from "../../lib/kube/client.ts";
import { type Change, type Informer } from "../../lib/kube/informer.ts";
import {
  type CustomResource,
  type EndpointSlice,
  keyOf,
  type Service,
  serviceL2Statuses,
} from "../../lib/kube/objects.ts";
import { parseIpAddress } from "../../lib/net/ip-address.ts";
import type { AddressTable } from "../../lib/placement/address-table.ts";
import { isNextHop, routedTo } from "../../lib/placement/next-hops.ts";
import { serviceKeyOfSlice } from "../../lib/placement/object-info.ts";
import { rank } from "../../lib/placement/rank.ts";
import { sleep, type Timer } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import { Deadlines } from "../deadlines.ts";
import type { FromPacketThread } from "../io/packet/thread-protocol.ts";
import type { NetworkInterface } from "../layer2/network-interface.ts";
import { SysError } from "../linux/sys-error.ts";
import type { TestOutcome, TestResult } from "../probes/connection-test/connection-test.ts";
import { runTest, type TestSystem } from "../probes/connection-test/run-test.ts";
import { serviceOf } from "./leader-statuses.ts";
import { registerTestDurations } from "./metrics.ts";

/** Time from a new leader to the test (milliseconds). */
const NEW_MS = 1_000;
/**
 * Time from a change of the Service or its pods to the test. kube-proxy needs up to two seconds for
 * such a change.
 */
const CHANGED_MS = 2_500;
/** Time between two tests without a change. */
const INTERVAL_MS = 600_000;
/**
 * Time to the next test after a transient failure, for example when an application doesn't listen
 * yet, or kube-proxy is slow.
 */
const FAILED_MS = 30_000;
const TRANSIENT: readonly TestResult[] = [
  "Refused",
  "NotForwarded",
  "NoHost",
  "OtherHost",
  "Circle",
  "Silence",
];
/**
 * A failure counts if a second test has the same result. It can be a move of the address, or a pod
 * that restarts. The second test of a new leader ends after `WAIT_AT_MOST_MS` (forwarding-wait.ts),
 * for which a leader may not answer.
 */
const CONFIRM_MS = 1_000;
const NEEDS_CONFIRMATION: readonly TestResult[] = ["Refused", "NoHost", "OtherHost", "NoRoute"];
/** Most tests of all speakers together. */
const TESTS_PER_SECOND = 20;
/**
 * TTL of the probe for routing loops. Unless the router has a rule against loops, it forwards the
 * probe to a node, where the TTL expires and ICMP "time exceeded" reports that. With a higher TTL,
 * Linux would send a redirect first, and its rate limit would suppress the report.
 */
const LOOP_PROBE_TTL = 2;
/** Services rarely have this port ("discard"). */
const UNUSED_PORT = 9;

export interface ConnectionTesterOptions extends TestSystem {
  readonly client: KubeClient;
  readonly log: Logger;
  readonly registry: Registry;
  /** Herald's own namespace. */
  readonly namespace: string;
  /** Name of this node. */
  readonly node: string;
  readonly table: Pick<AddressTable, "announcementOf">;
  readonly statuses: Pick<Informer<CustomResource>, "get">;
}

/** The fields of a ServiceL2Status. Another program could have written any content. */
interface LeaderStatus {
  readonly node?: string;
  readonly mac?: string;
  readonly interfaces?: readonly unknown[];
  readonly test?: { readonly result?: string; readonly mac?: string };
}

export class ConnectionTester {
  config: Config | undefined;
  readonly #options: ConnectionTesterOptions;
  readonly #durations: Histogram<"result">;
  /** The next test of each Service with a leader. */
  readonly #due = new Deadlines();
  /** The leader's status object of each Service: "namespace/name". */
  readonly #statuses = new Map<string, string>();
  readonly #running = new Set<string>();
  /** The other nodes whose speakers are running. */
  readonly #others = new Set<string>();
  #interfaces: readonly NetworkInterface[] = [];
  #nextAt = 0;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: ConnectionTesterOptions) {
    this.#options = options;
    this.#durations = registerTestDurations(options.registry);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  take(message: FromPacketThread): void {
    if (message.kind === "started" || message.kind === "interfaces") {
      this.#interfaces = message.interfaces;
    }
    if (message.kind !== "member") return;
    if (message.state === "alive") this.#others.add(message.node);
    else this.#others.delete(message.node);
  }

  /** Takes a change of any ServiceL2Status. */
  statusChanged({ kind, object }: Change<CustomResource>): void {
    const service = serviceOf(object);
    if (service === undefined) return;
    const { name, namespace = "" } = object.metadata;
    const key = `${namespace}/${name}`;
    if (kind !== "deleted") {
      this.#statuses.set(service, key);
      if (statusOf(object).test === undefined) {
        this.#test(service, NEW_MS);
      } else if (this.#due.get(service) === undefined) {
        this.#test(service, INTERVAL_MS * this.#options.random.next());
      }
    } else if (this.#statuses.get(service) === key) {
      this.#statuses.delete(service);
      this.#due.clear(service);
    }
  }

  serviceChanged({ object, previous }: Change<Service>): void {
    if (previous === undefined) return;
    const before = JSON.stringify([previous.spec, previous.status]);
    const after = JSON.stringify([object.spec, object.status]);
    if (before !== after) this.#retest(keyOf(object));
  }

  endpointsChanged({ object, previous }: Change<EndpointSlice>): void {
    const service = serviceKeyOfSlice(object);
    if (previous !== undefined && service !== undefined) this.#retest(service);
  }

  #retest(service: string, inMs = CHANGED_MS): void {
    if (this.#statuses.has(service)) this.#test(service, inMs);
  }

  #test(service: string, inMs: number): void {
    this.#due.setEarlier(service, this.#options.clock.now() + inMs);
    this.#schedule();
  }

  #schedule(): void {
    const { clock } = this.#options;
    const next = this.#due.next();
    this.#timer?.cancel();
    if (next !== undefined && !this.#isStopped) {
      this.#timer = clock.after(Math.max(next, this.#nextAt) - clock.now(), () => this.#work());
    }
  }

  #work(): void {
    const { clock, statuses } = this.#options;
    const now = clock.now();
    for (;;) {
      const service = this.#due.takeDue(now);
      if (service === undefined) break;
      // A change during a running test can invalidate its result, so test again soon.
      const isRunning = this.#running.has(service);
      this.#due.set(service, now + (isRunning ? CHANGED_MS : INTERVAL_MS));
      const object = statuses.get(this.#statuses.get(service) ?? "");
      if (object === undefined || isRunning) continue;
      const speakers = [this.#options.node, ...this.#others];
      if (testerOf(service, speakers, statusOf(object).node) !== this.#options.node) continue;
      this.#nextAt = now + (speakers.length * 1000) / TESTS_PER_SECOND;
      void this.#run(service, object);
      break;
    }
    this.#schedule();
  }

  async #run(service: string, object: CustomResource): Promise<void> {
    const { clock, log } = this.#options;
    this.#running.add(service);
    try {
      let outcome = await this.#connect(service, statusOf(object));
      if (outcome !== undefined && NEEDS_CONFIRMATION.includes(outcome.result)) {
        await sleep(clock, CONFIRM_MS);
        outcome = await this.#connect(service, statusOf(object));
      }
      if (outcome !== undefined) this.#followUp(service, outcome);
      await this.#write(object, outcome);
    } catch (error) {
      // A diagnosis must never end the speaker.
      const isExpected = error instanceof SysError || error instanceof KubeError;
      log[isExpected ? "debug" : "error"]("connectionNotTested", {
        msg: "Couldn't test a Service, or write the result. Herald tries again later",
        key: service,
        error,
      });
    } finally {
      this.#running.delete(service);
    }
  }

  /** Records the duration of a test, and schedules an early retest if the result can change. */
  #followUp(service: string, { result, durationMs = 0 }: TestOutcome): void {
    if (isNextHop(service)) {
      // Herald isn't notified when the configuration of a router changes.
      this.#retest(service, FAILED_MS);
      return;
    }
    this.#durations.observe({ result }, durationMs / 1000);
    if (!TRANSIENT.includes(result)) return;
    // If all Services fail, retests use at most half of the rate, so that new Services don't wait.
    const allRetestsMs = (this.#statuses.size * 1000) / TESTS_PER_SECOND;
    this.#retest(service, Math.max(FAILED_MS, 2 * allRetestsMs));
  }

  /** The first failure of the Service's addresses. Undefined if a test can't prove anything. */
  async #connect(
    service: string,
    { mac, interfaces = [] }: LeaderStatus,
  ): Promise<TestOutcome | undefined> {
    const { addresses = [], sample } = this.#options.table.announcementOf(service) ?? {};
    // The status has the MAC address of one interface, on which the leader answers for the first
    // address.
    const leaderOf = (index: number): string | undefined =>
      index === 0 && interfaces.length < 2 ? mac : undefined;
    if (isNextHop(service) && addresses[0] !== undefined) {
      return this.#testNextHop(addresses[0], leaderOf(0));
    }
    if (sample?.protocol !== "TCP" || sample.clients.length > 0) return undefined;
    let outcome: TestOutcome | undefined;
    for (const [index, address] of addresses.entries()) {
      const tested = {
        target: parseIpAddress(address),
        port: sample.port,
        leader: leaderOf(index),
      };
      outcome = (await runTest(tested, this.#interfaces, this.#options)) ?? outcome;
      if (outcome !== undefined && outcome.result !== "Connected") return outcome;
    }
    // This node has no address of the family.
    return outcome ?? { result: "OtherNetwork" };
  }

  /**
   * Tests whether the wrong host answers for the next hop, or none. For one next hop of each
   * router, also tests for a routing loop. That takes two probes, because ECMP can send the first
   * one back to this node, which drops its own packets.
   */
  async #testNextHop(hop: string, leader: string | undefined): Promise<TestOutcome | undefined> {
    let outcome = await runTest(
      { target: parseIpAddress(hop), port: UNUSED_PORT, leader },
      this.#interfaces,
      this.#options,
    );
    if (outcome?.result === "NoHost" || outcome?.result === "OtherHost") return outcome;
    for (let packet = 0; packet < 2 && outcome?.result !== "Circle"; packet += 1) {
      if (this.config === undefined) return undefined;
      const target = routedTo(hop, this.config, this.#options.random.next());
      if (target === undefined) return undefined;
      outcome = await runTest(
        { target, port: UNUSED_PORT, leader: undefined, hops: LOOP_PROBE_TTL },
        this.#interfaces,
        this.#options,
      );
    }
    // This node is in the network of the pool, so it needs no router. Only an address without a
    // Service has no host.
    return outcome?.result === "NoHost" ? undefined : outcome;
  }

  /** Writes only a new result, unless the leader has changed meanwhile. */
  async #write(tested: CustomResource, outcome: TestOutcome | undefined): Promise<void> {
    const { client, node, statuses } = this.#options;
    const { name, namespace = "" } = tested.metadata;
    const object = statuses.get(`${namespace}/${name}`);
    if (this.#isStopped) return;
    if (object === undefined || object.metadata.uid !== tested.metadata.uid) return;
    const { test } = statusOf(object);
    if (test?.result === outcome?.result && (test?.mac ?? undefined) === outcome?.mac) return;
    const result =
      outcome === undefined
        ? null
        : { from: node, result: outcome.result, mac: outcome.mac ?? null };
    await client.patch(
      serviceL2Statuses,
      { namespace, name },
      { status: { test: result } },
      { subresource: "status" },
    );
  }
}

/** The speaker that tests the Service. All speakers compute the same one, and never the leader. */
function testerOf(
  service: string,
  speakers: readonly string[],
  leader: string | undefined,
): string | undefined {
  const candidates = speakers.filter((node) => node !== leader).map((node) => ({ node, score: 0 }));
  return rank(service, candidates)[0];
}

function statusOf({ status }: CustomResource): LeaderStatus {
  return typeof status === "object" && status !== null ? status : {};
}
