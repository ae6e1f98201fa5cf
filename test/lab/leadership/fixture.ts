/**
 * The fixture of the leader election tests: six Services whose pods survive the failure of any
 * node, and checks of their leaders.
 */
import assert from "node:assert/strict";
import { BACKEND_HOST } from "../../../lab/cluster/hosts.ts";
import { eventually } from "../../../lab/eventually.ts";
import type { Lab } from "../../../lab/lab.ts";
import {
  AnswerWatch,
  type AnswersSeen,
  longestOverlapMs,
  leaderSequenceOf,
} from "../../../lab/observers/answer-watch.ts";
import { type Leadership, expectAnswersMatchStatus } from "../../../lab/observers/leaders.ts";
import { metricOf } from "../../../lab/observers/metrics.ts";
import { expectAnswerFrom } from "../../../lab/observers/observe.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import { deployment, service } from "../walkthrough/manifests.ts";

/** The names of the fixture's six Services. */
export const NAMES = ["one", "two", "three", "four", "five", "six"] as const;
/** The VIP and the leader of each Service, by the Service's name. */
export type Leaders = ReadonlyMap<string, Leadership>;

/** Timeout for starting programs on a busy machine. */
export const BUDGET = { timeoutMs: 120_000 } as const;

/**
 * Ends the faults of all nodes, and applies a pool, an advertisement, and the six Services. Waits
 * until exactly one node answers ARP for each VIP, and returns those leaders.
 */
export async function setUpFixture(lab: Lab): Promise<Leaders> {
  for (const node of lab.nodes) await lab.restore(node);
  await lab.apply(
    `${pool("main", ["172.20.250.10-172.20.250.60"])}${advertisement("all")}---\n` +
      deployment({ name: "shared", nodeName: "backend" }),
  );
  await lab.apply(NAMES.map((name) => service({ name, backend: "shared" })).join("---\n"));
  for (const node of speakersOf(lab)) await lab.waitForNode(node, "True");
  await expectMembers(lab);
  return expectAnswersMatchStatus(lab, NAMES);
}

/**
 * All hosts that run a speaker: the nodes, and the host of the Services' pods, whose speaker
 * announces nothing.
 */
export function speakersOf(lab: Lab): string[] {
  return [...lab.nodes, BACKEND_HOST];
}

/**
 * Waits until the speaker on each of these nodes (by default, all) counts as many live members as
 * there are other nodes in the list.
 */
export async function expectMembers(
  lab: Lab,
  nodes: readonly string[] = speakersOf(lab),
): Promise<void> {
  for (const node of nodes) {
    await eventually(
      async () => assert.equal(await membersOf(lab, node, "alive"), nodes.length - 1),
      { ...BUDGET, what: `${node} knows ${nodes.length - 1} others` },
    );
  }
}

/**
 * The number of other speakers that this node's speaker sees in this state, from its metric
 * `herald_members`.
 */
export async function membersOf(
  lab: Lab,
  node: string,
  state: "alive" | "away" | "dead",
): Promise<number | undefined> {
  return metricOf(lab, { node, program: "speaker" }, "herald_members", { state });
}

/** The name, the VIP, and the leader of the first Service in `NAMES`. */
export function firstOf(leaders: Leaders): Leadership & { readonly name: string } {
  const first = leaders.get(NAMES[0]);
  assert.ok(first !== undefined);
  return { name: NAMES[0], ...first };
}

/** The name of each Service's leader, by the Service's name. */
export function nodesOf(leaders: Leaders): Map<string, string> {
  return new Map([...leaders].map(([name, { node }]) => [name, node]));
}

/**
 * Waits until other nodes lead and answer for all Services that the node `victim` led, and returns
 * the new leaders. Fails if any other Service has moved.
 */
export async function expectMovedFrom(lab: Lab, before: Leaders, victim: string): Promise<Leaders> {
  const after = await eventually(
    async () => {
      const now = await expectAnswersMatchStatus(lab, NAMES);
      assert.ok(
        ![...now.values()].some(({ node }) => node === victim),
        `${victim} still leads some`,
      );
      return now;
    },
    { ...BUDGET, what: `${victim} leads nothing` },
  );
  for (const [name, { node }] of before) {
    if (node !== victim) {
      assert.equal(
        after.get(name)?.node,
        node,
        `${name} was not ${victim}'s and has no cause to move`,
      );
    }
  }
  return after;
}

/**
 * Starts to send ARP requests for a VIP continuously, and to record the replies. Returns when the
 * VIP's leader has answered.
 */
export async function watchAnswers(lab: Lab, { address, node }: Leadership): Promise<AnswerWatch> {
  const watch = await AnswerWatch.start(lab, address);
  await eventually(() => expectAnswerFrom(lab, address, node), {
    ...BUDGET,
    what: `${node} answers for ${address}`,
  });
  return watch;
}

/**
 * The move of a VIP from one node to another that a test expects. `what` names its cause in the
 * output.
 */
export interface Move {
  readonly what: string;
  readonly from: string;
  readonly to: string;
  /**
   * The longest time without an ARP reply that passes. The default of 4 s distinguishes Herald's
   * failure detector from memberlist's, which takes more than five seconds.
   */
  readonly longestGapMs?: number;
}

/**
 * The longest time for which two nodes may both answer for a VIP. In a handover, the old leader
 * answers until it receives the claim of its successor. A lost claim is repaired after the next
 * probe, which takes less than this time.
 */
const MAX_OVERLAP_MS = 1000;

/**
 * Asserts that the recorded ARP replies show exactly one move of the VIP, between the given nodes.
 * A third node may have answered for a moment, because two nodes can claim a VIP at the same time.
 * Prints for how long no node answered, and for how long two did.
 */
export async function expectOneMove(
  lab: Lab,
  seen: AnswersSeen,
  { what, from, to, longestGapMs = 4000 }: Move,
): Promise<void> {
  const overlapMs = longestOverlapMs(seen.macChanges, MAX_OVERLAP_MS);
  console.log(
    `${what}: ${from} -> ${to}, without an answer for ${seen.longestGapMs.toFixed(0)} ms, ` +
      `two answers for ${overlapMs.toFixed(0)} ms (asked every 100 ms)`,
  );
  const who = await answerersOf(lab, seen);
  assert.deepEqual(
    leaderSequenceOf(seen.macChanges, MAX_OVERLAP_MS),
    [await lab.nodeMac(from), await lab.nodeMac(to)],
    `${from} -> ${to}, but who answered: ${who}`,
  );
  assert.ok(overlapMs <= MAX_OVERLAP_MS, `two answered for ${overlapMs} ms: ${who}`);
  assert.ok(seen.longestGapMs < longestGapMs, `${seen.longestGapMs} ms without an answer: ${who}`);
}

/**
 * Asserts that all recorded ARP replies have this node's MAC address, and that no gap lasted two
 * seconds. That is also true while the node's speaker is down, because a proxy responder answers as
 * soon as the failure detector suspects the speaker.
 */
export async function expectNoMove(
  lab: Lab,
  seen: AnswersSeen,
  { what, node }: { readonly what: string; readonly node: string },
): Promise<void> {
  console.log(
    `${what}: stays on ${node}, ` +
      `without an answer for ${seen.longestGapMs.toFixed(0)} ms (asked every 100 ms)`,
  );
  assert.deepEqual(seen.macs, [await lab.nodeMac(node)], await answerersOf(lab, seen));
  assert.ok(seen.longestGapMs < 2000, `${seen.longestGapMs} ms without an answer`);
}

/** Lists the nodes that answered, and when each began to, for the message of a failed assertion. */
async function answerersOf(lab: Lab, { macChanges }: AnswersSeen): Promise<string> {
  const nodes = new Map(
    await Promise.all(
      speakersOf(lab).map(async (node) => [await lab.nodeMac(node), node] as const),
    ),
  );
  return macChanges
    .map(
      ({ mac, atMs }) =>
        `${nodes.get(mac) ?? mac} at ${(atMs - (macChanges[0]?.atMs ?? 0)).toFixed(0)} ms`,
    )
    .join(", ");
}
