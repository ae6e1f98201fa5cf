/**
 * Tests one Service: each TCP port, one after the other, on each of the Service's addresses. An
 * unexpected result is confirmed here, by repeating the test of that port.
 */
import { parseIpAddress } from "../../../lib/net/ip-address.ts";
import { sleep } from "../../../lib/runtime/clock.ts";
import { MAX_ATTEMPTS, type TestOutcome } from "./connection-test.ts";
import type { ConnectionTesterOptions } from "./options.ts";
import { canTest, runTest } from "./run-test.ts";
import type { PortOutcome, ServiceOutcome } from "./service-outcome.ts";
import {
  combineAddresses,
  failsEntirely,
  isResultFinal,
  portsToTest,
  combinePorts,
} from "./service-outcome.ts";
import type { TesterView, LeaderStatus } from "./tester-view.ts";

/**
 * The delay before a port is tested again to confirm an unexpected result. The first result can be
 * an accident: the address was moving, a pod was restarting, or packets got lost. A new leader may
 * stay silent while it waits for kube-proxy (`MAX_FORWARDING_WAIT_MS`), and with this delay, the
 * second test ends after that wait.
 */
const CONFIRM_DELAY_MS = 1_000;
/** The most tests of one port in a row. If no result is confirmed by then, the last one counts. */
const MAX_RUNS = 4;
/**
 * The number of connections for each pod in a short test, which is the first test of a port that
 * should work. If one pod fails, 98% of these tests notice.
 */
const ATTEMPTS_PER_POD = 4;
/**
 * The number of connections that check whether a port still fails entirely. More would keep a rate
 * limit exceeded that an earlier test has hit. With one, a lost SYN would delay the good result.
 */
const RETEST_ATTEMPTS = 2;

/** The inputs of one connection test of one Service. */
export interface ServiceTest extends ConnectionTesterOptions {
  readonly cluster: TesterView;
  /** "namespace/name" of the Service. */
  readonly service: string;
  /** The leader's ServiceL2Status when the test starts. It has the previous result. */
  readonly leader: LeaderStatus;
  /** The ports to which no connection worked in their last test. This test updates the set. */
  readonly failingPorts: Set<number>;
  /** Whether the result is no longer needed. The test then ends early. */
  readonly isCanceled: () => boolean;
  /** Counts a port toward the rate limit, and returns the milliseconds to wait before its test. */
  readonly reserveSlot: () => number;
  /** Called after SYNs were sent, even if the test then ends without an outcome. */
  readonly onSynsSent: () => void;
}

/**
 * Tests the Service's TCP ports. The caller counts the first one toward the rate limit.
 *
 * @returns undefined if the Service can't be tested. After a cancellation, ignore the result.
 * @throws SysError
 */
export async function testService(test: ServiceTest): Promise<ServiceOutcome | undefined> {
  const outcomes: PortOutcome[] = [];
  const tcpPorts = test.tcpPortsOf(test.service);
  for (const port of portsToTest(tcpPorts)) {
    if (outcomes.length > 0) await sleep(test.clock, test.reserveSlot());
    const outcome = await testPort(test, port);
    if (outcome === undefined) return undefined;
    if (failsEntirely(outcome)) test.failingPorts.add(port);
    else test.failingPorts.delete(port);
    outcomes.push({ ...outcome, port });
    if (isResultFinal(outcomes)) break;
  }
  const outcome = combinePorts(outcomes, tcpPorts.length);
  if (outcome?.result !== "Connected") return outcome;
  // A success in one IP family says nothing about an address that this node had to skip.
  const { addresses = [] } = test.table.announcementOf(test.service) ?? {};
  const address = addresses.find((each) => !canTest(parseIpAddress(each), test.cluster.interfaces));
  return address === undefined ? outcome : { ...outcome, result: "OtherNetwork", address };
}

/** Tests a port. One that failed entirely gets a whole test only after a short retest differs. */
async function testPort(test: ServiceTest, port: number): Promise<TestOutcome | undefined> {
  const expected = expectedResult(test.leader, port);
  if (!test.failingPorts.has(port) || test.podCountOf(test.service) <= 1) {
    return testUntilConfirmed(test, port, expected);
  }
  const outcomes = await testAddresses(test, port, RETEST_ATTEMPTS);
  if (outcomes === undefined) return undefined;
  const outcome = combineAddresses(outcomes);
  // Two lost SYNs to a closed port don't prove that a working Service has failed.
  const isNewFailure = test.leader.test?.result === "Connected" && outcome.result !== expected;
  if (failsEntirely(outcome) && !isNewFailure) return outcome;
  return testUntilConfirmed(test, port, outcome.result === "Connected" ? "Connected" : expected);
}

/**
 * Tests a port until its result is confirmed: it equals the expected one, or comes twice in a
 * row. For example, for a port that worked before:
 *
 *     Connected                    gives Connected after one short test
 *     Silence, Connected           gives Connected, because the silence was an accident
 *     Silence, Refused, Refused    gives Refused
 */
async function testUntilConfirmed(
  test: ServiceTest,
  port: number,
  expected: string | undefined,
): Promise<TestOutcome | undefined> {
  let outcome: TestOutcome | undefined;
  for (let run = 0; run < MAX_RUNS; run += 1) {
    if (run > 0) await sleep(test.clock, CONFIRM_DELAY_MS);
    if (test.podCountOf(test.service) <= 1) return testPortOfOnePod(test, port);
    const previous = outcome?.result;
    const isShort = run === 0 && expected === "Connected";
    const attempts = isShort ? shortTestAttempts(test) : MAX_ATTEMPTS;
    const outcomes = await testAddresses(test, port, attempts);
    outcome = outcomes && combineAddresses(outcomes);
    if (outcome === undefined || outcome.result === expected || outcome.result === previous) break;
  }
  return outcome;
}

/**
 * Tests a port with one SYN for each address, and with a second one only if the pod doesn't answer.
 * The pod can be a virtual machine that limits the connections from each source IP, which the test
 * shares with all clients that kube-proxy masquerades.
 */
async function testPortOfOnePod(test: ServiceTest, port: number): Promise<TestOutcome | undefined> {
  const first = await testAddresses(test, port, 1);
  if (first === undefined) return undefined;
  const outcome = combineAddresses(first);
  if (first.every(isFromPod)) return outcome;

  await sleep(test.clock, CONFIRM_DELAY_MS);
  const second = await testAddresses(test, port, 1, first.filter(isFromPod));
  const repeated = second && combineAddresses(second);
  const hasLostSyn = outcome.result === "NotForwarded" && repeated?.result === "Silence";
  return hasLostSyn ? outcome : repeated;
}

/** Whether a pod has accepted or refused the connections. */
function isFromPod({ result }: TestOutcome): boolean {
  return result === "Connected" || result === "Refused";
}

/** The port's result in the leader's status. A port that the status doesn't name should work. */
function expectedResult({ test }: LeaderStatus, port: number): string | undefined {
  if (test?.closedPorts?.includes(port) === true) return "Refused";
  const hasWorked = test?.result === "OtherNetwork" && (test.connections?.connected ?? 0) > 0;
  if (hasWorked) return "Connected";
  return test?.ports?.includes(port) === true ? test.result : "Connected";
}

/** Number of connections in a short test, which is the first test of a port that should work. */
function shortTestAttempts({ service, podCountOf }: ServiceTest): number {
  return Math.min(ATTEMPTS_PER_POD * podCountOf(service), MAX_ATTEMPTS);
}

/**
 * Tests one port once on each of the Service's addresses. Undefined if a test from this node can't
 * prove anything, as when the Service admits only certain clients.
 *
 * @param known outcomes to reuse, so that their addresses get no further SYN
 */
async function testAddresses(
  test: ServiceTest,
  port: number,
  attempts: number,
  known: readonly TestOutcome[] = [],
): Promise<TestOutcome[] | undefined> {
  const { addresses = [], sample } = test.table.announcementOf(test.service) ?? {};
  if (sample === undefined || sample.clients.length > 0) return undefined;
  const { mac, interfaces = [] } = test.leader;
  const outcomes: TestOutcome[] = [];
  for (const [index, address] of addresses.entries()) {
    if (test.isCanceled()) return undefined;
    // The leader's status has only one MAC address, of an interface on which the leader answers for
    // the Service's first address. For other addresses, or with several interfaces, any MAC address
    // may be right.
    const leader = index === 0 && interfaces.length < 2 ? mac : undefined;
    const tested = { target: parseIpAddress(address), port, leader, attempts };
    const outcome =
      known.find((each) => each.address === address) ??
      (await runTest(tested, test.cluster.interfaces, test));
    if (outcome === undefined) continue;
    if (outcome.connections !== undefined) test.onSynsSent();
    outcomes.push(addresses.length > 1 ? { ...outcome, address } : outcome);
    if (!isFromPod(outcome)) break;
  }
  return outcomes;
}
