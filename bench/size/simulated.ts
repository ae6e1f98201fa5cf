/** A cold start, the loss of one node, and the loss of a quarter, in the simulation. */
import type { NodeId } from "../../test/sim/events.ts";
import { powerOffForGood } from "../../test/sim/faults.ts";
import { Fixture } from "../../test/sim/scenarios/fixture.ts";
import { caseOf, reporterFor, type Size } from "./figures.ts";

const STEP_MS = 100;
/** A phase ends when every VIP has a leader, and none has moved for this time. */
const QUIET_MS = 4_000;
const TIMEOUT_MS = 120_000;
const IDLE_MS = 900;

/** Runs the three phases with a simulated cluster of this size, and prints their figures. */
export function measureSimulated(size: Size, seed: number): void {
  const report = reporterFor(caseOf(size, "simulated"));
  const { speakers: nodes, services: groups } = size;
  const fixture = new Fixture({ seed, nodes, groups, checkers: [], startUpMs: 0 });
  const { cluster } = fixture;
  runUntil(fixture, () => cluster.nodes.every(({ isSettled }) => isSettled));
  report("settle", secondsToSettle(fixture));
  const settledAt = cluster.now;

  const sent = (): number => cluster.nodes.reduce((sum, node) => sum + node.sent.datagrams, 0);
  const sentBefore = sent();
  fixture.run(IDLE_MS);
  report("packets", (sent() - sentBefore) / nodes / (IDLE_MS / 1000));

  const runs = (id: NodeId): boolean => cluster.node(id).hasProcess;
  const needlessSince = (at: number): number =>
    fixture.movesSince(at).filter(({ from }) => from !== undefined && runs(from)).length;
  powerOffForGood(cluster, fixture.anyLeader());
  report("failover", secondsToSettle(fixture));
  const needless = needlessSince(settledAt);

  const lostAt = cluster.now;
  const remaining = [...cluster.nodes.keys()].filter(runs);
  for (const id of remaining.slice(0, Math.ceil(nodes / 4))) powerOffForGood(cluster, id);
  report("quarter", secondsToSettle(fixture));
  report("needless", needless + needlessSince(lostAt));
}

/** Runs the simulation until the leaders are stable, and returns the time until the last move. */
function secondsToSettle(fixture: Fixture): number {
  const { cluster, moves } = fixture;
  const begin = cluster.now;
  const movedAt = (): number => Math.max(begin, moves.at(-1)?.at ?? begin);
  const hasLeader = (address: string): boolean => fixture.leaders(address).length === 1;
  runUntil(
    fixture,
    () => cluster.now - movedAt() >= QUIET_MS && fixture.addresses().every(hasLeader),
  );
  return (movedAt() - begin) / 1000;
}

function runUntil(fixture: Fixture, isDone: () => boolean): void {
  for (let passedMs = 0; !isDone(); passedMs += STEP_MS) {
    if (passedMs > TIMEOUT_MS) throw new Error("The simulated cluster doesn't settle");
    fixture.run(STEP_MS);
  }
}
