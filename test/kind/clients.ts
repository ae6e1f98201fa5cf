/** Observes the speakers on kind: whom they know, and which of them answers ARP. */
import assert from "node:assert/strict";
import { eventually } from "../../lab/eventually.ts";
import { AnswerWatch, leaderSequenceOf } from "../../lab/observers/answer-watch.ts";
import type { Leadership } from "../../lab/observers/leaders.ts";
import { metricOf } from "../../lab/observers/metrics.ts";
import { untilAnswerFrom } from "../../lab/observers/observe.ts";
import type { KindLab } from "./kind-lab.ts";

/**
 * How to wait for pods on a busy machine. With a shorter interval, kubectl would take half a core
 * from the cluster that it waits for.
 */
export const BUDGET = { timeoutMs: 180_000, intervalMs: 1000 } as const;

/**
 * Waits until the speaker on each of these nodes (by default, all) counts as many live members as
 * there are other nodes in the list.
 */
export async function expectMembers(
  lab: KindLab,
  nodes: readonly string[] = lab.nodes,
): Promise<void> {
  for (const node of nodes) {
    await eventually(
      async () =>
        assert.equal(
          await metricOf(lab, { node, program: "speaker" }, "herald_members", { state: "alive" }),
          nodes.length - 1,
        ),
      { ...BUDGET, what: `${node} knows ${nodes.length - 1} others` },
    );
  }
}

/**
 * The time for which two nodes may both answer for a VIP, until one receives the other's claim. A
 * node that answers for less than this doesn't count as a leader.
 */
const MAX_OVERLAP_MS = 1000;

/** The nodes that answer a client's ARP requests for a VIP while `happen` runs, in order. */
export async function answeringNodesDuring(
  lab: KindLab,
  { address, node }: Leadership,
  happen: () => Promise<void>,
): Promise<string[]> {
  const macs = await Promise.all(lab.nodes.map((each) => lab.nodeMac(each)));
  const watch = await AnswerWatch.start(lab, address);
  try {
    await untilAnswerFrom(lab, address, node);
    await happen();
  } catch (error) {
    await watch.stop();
    throw error;
  }
  const { macChanges } = await watch.stop();
  return leaderSequenceOf(macChanges, MAX_OVERLAP_MS).map(
    (mac) => lab.nodes[macs.indexOf(mac)] ?? mac,
  );
}
