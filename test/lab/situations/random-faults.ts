/** Situations with one to three random faults at once. The same seed gives the same faults. */
import assert from "node:assert/strict";
import { MEMBERSHIP_PORT } from "../../../lab/cluster/herald-workloads.ts";
import { BACKEND_HOST, CONTROL_HOST, nodeNames } from "../../../lab/cluster/hosts.ts";
import { CLIENT } from "../../../lab/lab.ts";
import { pause } from "../../../lab/poll.ts";
import { seededRandom } from "../../../lib/runtime/random-fake.ts";
import type { Checker } from "../checker/checker.ts";
import { behindRouter, expectNextHops, REMOTE_CLIENT } from "./bgp/routed-network.ts";
import type { CutRule } from "./client/cuts.ts";
import { cachedHosts, leadersOf } from "./client/wire.ts";
import { closeMembershipPort, nftSet, powerOff, split, throttle } from "./fixture/faults.ts";
import type { Mode, SituationFixture } from "./fixture/fixture.ts";
import { oneOf, pick } from "./fixture/random-choice.ts";
import { FINDINGS_OF_TESTBED, type Situation } from "./situation.ts";

/** The number of nodes. With four, a partition can leave both sides without a quorum. */
export const NODES = 4;

/** Starts a fault on these nodes. The fault lasts until the fixture undoes it. */
type Fault = (fixture: SituationFixture, nodes: readonly string[]) => unknown;

const FAULTS: Readonly<Record<string, Fault>> = {
  async "power loss"(fixture, nodes) {
    for (const node of nodes) await powerOff(fixture, node);
  },
  async "no carrier"(fixture, nodes) {
    for (const node of nodes) {
      fixture.onUndo(() => fixture.lab.restore(node));
      await fixture.shell("switch", `ip link set ${node} down`);
    }
  },
  partition: split,
  "partition with the client": (fixture, nodes) => split(fixture, [...nodes, CLIENT]),
  "partition with the API server": (fixture, nodes) =>
    split(fixture, [...nodes, CONTROL_HOST, BACKEND_HOST]),
  "no sending": (fixture, nodes) => fixture.filter([`iifname ${nftSet(nodes)} drop`]),
  "no reception": (fixture, nodes) => fixture.filter([`oifname ${nftSet(nodes)} drop`]),
  "closed port": closeMembershipPort,
  "packet loss": (fixture, nodes) =>
    fixture.filter([
      `iifname ${nftSet(nodes)} numgen random mod 100 < 30 drop`,
      `oifname ${nftSet(nodes)} numgen random mod 100 < 30 drop`,
    ]),
  "no large datagrams": (fixture, nodes) =>
    fixture.filter([
      `iifname ${nftSet(nodes)} udp dport ${MEMBERSHIP_PORT} meta length > 400 drop`,
    ]),
  "no API server": (fixture, nodes) =>
    fixture.filter([`iifname ${nftSet(nodes)} tcp dport 6443 drop`]),
  SIGSTOP(fixture, nodes) {
    fixture.onUndo(() => fixture.testbed.signalSpeakers(nodes, "SIGCONT"));
    fixture.testbed.signalSpeakers(nodes, "SIGSTOP");
  },
  SIGTERM: (fixture, nodes) => fixture.testbed.signalSpeakers(nodes, "SIGTERM"),
  SIGKILL: (fixture, nodes) => fixture.testbed.signalSpeakers(nodes, "SIGKILL"),
  "little CPU time": (fixture, nodes) => throttle(fixture, nodes, { pauseMs: 190, runMs: 10 }),
  "node selector": (fixture, nodes) => fixture.selectNodes(nodes),
};

/** The faults during which no load balancer can serve the client steadily. */
const FATAL = ["partition with the client", "partition with the API server", "packet loss"];
/**
 * For each mode, the faults that must cut no connection. Any other fault may cut the connections
 * that go through the nodes that it affects.
 */
const HARMLESS: Readonly<Record<Mode, readonly string[]>> = {
  layer2: ["no API server", "no large datagrams", "SIGKILL"],
  bgp: ["no API server", "no large datagrams", "closed port", "little CPU time"],
};
/**
 * The time that Herald gets to serve the client again, both during the faults and after them. It's
 * well above the suspicion timeout of 4 s, for which a crashed speaker keeps its VIPs.
 */
export const RECOVERY_MS = 20_000;

/**
 * The findings that `doctor` may have during the faults: warnings about the faulty nodes. It must
 * have no error while the client is served.
 */
const TOLERATED = [
  ...FINDINGS_OF_TESTBED,
  "warning BgpSessionDown",
  "warning NodeDown",
  "warning NodeUnreachable",
  "warning NoSpeaker",
  "warning SpeakersUnreachable",
];

/**
 * A number that is added to each seed. With this value, the first six seeds contain 13 of the 16
 * kinds of faults.
 */
const SEED_OFFSET = 20;

interface Step {
  readonly name: string;
  readonly nodes: readonly string[];
}

function nodesOf(steps: readonly Step[], fault: string): readonly string[] {
  return steps.find(({ name }) => name === fault)?.nodes ?? [];
}

/** Whether some node is eligible and has no fault, so that the client must be served. */
function leavesOneNode(steps: readonly Step[]): boolean {
  const isIntact = (node: string): boolean =>
    steps.every(({ name, nodes }) => nodes.includes(node) === (name === "node selector"));
  return steps.every(({ name }) => !FATAL.includes(name)) && nodeNames(NODES).some(isIntact);
}

/**
 * Whether at least two nodes have no fault, so that one of them can run the connection test against
 * the leader.
 */
function leavesTester(steps: readonly Step[]): boolean {
  const faulty = steps.flatMap(({ name, nodes }) => (name === "node selector" ? [] : nodes));
  return NODES - new Set(faulty).size >= 2;
}

/**
 * Whether the nodes behind a partition have a quorum, so that they win the split brain. Speakers
 * that have announced their restart don't count.
 */
function partitionsMajority(steps: readonly Step[]): boolean {
  const voters = nodeNames(NODES).filter((node) => !nodesOf(steps, "SIGTERM").includes(node));
  const partitioned = voters.filter((node) => nodesOf(steps, "partition").includes(node));
  return 2 * partitioned.length > voters.length;
}

/** A node without the API server can take VIPs, but can't report that it announces them. */
function toleratedOf(steps: readonly Step[]): readonly string[] {
  const mayNotReport = steps.some(({ name }) => name === "no API server");
  return mayNotReport ? [...TOLERATED, "warning NotAnnouncedYet"] : TOLERATED;
}

function cutRuleOf(steps: readonly Step[], mode: Mode): CutRule {
  // A node that receives nothing announces all VIPs once, and their leaders correct that a moment
  // later. So any connection can break.
  const receivesNothing = mode === "layer2" && steps.some(({ name }) => name === "no reception");
  const losesSplitBrain = mode === "layer2" && partitionsMajority(steps);
  if (receivesNothing || losesSplitBrain || !leavesOneNode(steps)) return { mayCut: "all" };
  const harmed = steps
    .filter(({ name }) => !HARMLESS[mode].includes(name))
    .flatMap(({ name, nodes }) =>
      nodeNames(NODES).filter((node) => nodes.includes(node) !== (name === "node selector")),
    );
  // A crash is harmless only if a new speaker takes over in time, and that needs the API server.
  const cannotRestart = nodesOf(steps, "SIGKILL").filter((node) =>
    nodesOf(steps, "no API server").includes(node),
  );
  const through = [...harmed, ...cannotRestart];
  return { mayCut: through.length > 0 ? { through } : "none" };
}

/**
 * A situation with the random faults of this seed. After the faults end, exactly one node must
 * answer for each VIP. Every third seed uses BGP instead, and then the router must use all nodes
 * again.
 */
export function randomSituation(seed: number, checker: () => Checker): Situation {
  const random = seededRandom(seed + SEED_OFFSET);
  const faults = pick(random, Object.entries(FAULTS), oneOf(random, [1, 2, 3]));
  const steps = faults.map(([name, start]) => {
    const nodes = pick(random, nodeNames(NODES), oneOf(random, [1, 1, 2, 2, NODES])).sort();
    return { name, start, nodes, delayMs: random.next() * 2000 };
  });
  const durationMs = 2000 + random.next() * 5000;
  const mode = seed % 3 === 0 ? "bgp" : "layer2";
  const check = { isServed: true, client: mode === "bgp" ? REMOTE_CLIENT : CLIENT };
  const situation: Situation = {
    name: `seed ${seed}, ${mode}`,
    title: steps.map(({ name, nodes }) => `${name} (${nodes.join(", ")})`).join(", "),
    services: { count: 12 },
    ...cutRuleOf(steps, mode),
    async fault(fixture, client) {
      const endFaults = fixture.checkpoint();
      for (const { start, nodes, delayMs } of steps) {
        await start(fixture, nodes);
        await pause(delayMs);
      }
      await pause(durationMs);
      if (leavesOneNode(steps)) {
        await client.untilServed(RECOVERY_MS);
        const mayAwaitTest = !leavesTester(steps);
        await checker().expectSettled({ ...check, tolerated: toleratedOf(steps), mayAwaitTest });
      }
      await endFaults();
      await fixture.testbed.untilSpeakersReady();
      await checker().expectRecovered({ ...check, tolerated: FINDINGS_OF_TESTBED });
      return () => (mode === "bgp" ? expectNextHops(fixture, NODES) : expectCachedLeaders(fixture));
    },
  };
  return mode === "bgp" ? behindRouter(situation, { peer: "guide" }) : situation;
}

/**
 * Asserts that the client's neighbor cache has the leader of each VIP. Connections alone wouldn't
 * show a stale entry, because a former leader still forwards them until it fails.
 */
async function expectCachedLeaders({ lab, vips }: SituationFixture): Promise<void> {
  const leaders = await leadersOf(lab, vips);
  const cached = await cachedHosts(lab, vips);
  for (const [vip, leader] of leaders) {
    const host = cached.get(vip);
    assert.equal(host, leader, `the client sends ${vip} to ${host}, but ${leader} leads it`);
  }
}
