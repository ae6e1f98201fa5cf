/** A cold start, the loss of one node, and the loss of a quarter, in the simulation. */
import type { NodeId } from "../../test/sim/events.ts";
import { powerOffForGood } from "../../test/sim/faults.ts";
import { Stage } from "../../test/sim/scenarios/stage.ts";
import { caseOf, reporterFor, type Size } from "./figures.ts";

const STEP_MS = 100;
/** A phase ends when every VIP has a leader, and none has moved for this time. */
const QUIET_MS = 4_000;
const TIMEOUT_MS = 120_000;
const IDLE_MS = 900;

export function measureSimulated(size: Size, seed: number): void {
  const report = reporterFor(caseOf(size, "simulated"));
  const { speakers: nodes, services: groups } = size;
  const stage = new Stage({ seed, nodes, groups, checkers: [], startUpMs: 0 });
  const { cluster } = stage;
  runUntil(stage, () => cluster.nodes.every(({ isSettled }) => isSettled));
  report("settle", secondsToSettle(stage));
  const settledAt = cluster.now;

  const sent = (): number => cluster.nodes.reduce((sum, node) => sum + node.sent.datagrams, 0);
  const sentBefore = sent();
  stage.run(IDLE_MS);
  report("packets", (sent() - sentBefore) / nodes / (IDLE_MS / 1000));

  const runs = (id: NodeId): boolean => cluster.node(id).hasProcess;
  const needlessSince = (at: number): number =>
    stage.movesSince(at).filter(({ from }) => from !== undefined && runs(from)).length;
  powerOffForGood(cluster, stage.aLeader());
  report("failover", secondsToSettle(stage));
  const needless = needlessSince(settledAt);

  const lostAt = cluster.now;
  const remaining = [...cluster.nodes.keys()].filter(runs);
  for (const id of remaining.slice(0, Math.ceil(nodes / 4))) powerOffForGood(cluster, id);
  report("quarter", secondsToSettle(stage));
  report("needless", needless + needlessSince(lostAt));
}

/** The time until the last VIP has found the leader that it keeps. */
function secondsToSettle(stage: Stage): number {
  const { cluster, moves } = stage;
  const begin = cluster.now;
  const movedAt = (): number => Math.max(begin, moves.at(-1)?.at ?? begin);
  const hasLeader = (address: string): boolean => stage.leaders(address).length === 1;
  runUntil(stage, () => cluster.now - movedAt() >= QUIET_MS && stage.addresses().every(hasLeader));
  return (movedAt() - begin) / 1000;
}

function runUntil(stage: Stage, isDone: () => boolean): void {
  for (let passedMs = 0; !isDone(); passedMs += STEP_MS) {
    if (passedMs > TIMEOUT_MS) throw new Error("The simulated cluster doesn't settle");
    stage.run(STEP_MS);
  }
}
