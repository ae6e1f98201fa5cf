/** Scenarios for a Service with the policy Local whose pods are terminating on some nodes. */

import { strict as assert } from "node:assert";
import { HANDOVER_MS, NEW_VIP_MS } from "../../../speaker/election/timing.ts";
import { type NodeId, nodeName } from "../events.ts";
import * as faults from "../faults.ts";
import { type Scenario, Fixture } from "./fixture.ts";

/** A cluster with one VIP that is no longer new, and its nodes, the leader first. */
function settled(...[seed, elector]: Parameters<Scenario["run"]>): [Fixture, ...Three] {
  const fixture = new Fixture({ seed, nodes: 3, groups: 1, elector });
  fixture.run(NEW_VIP_MS);
  const leader = fixture.anyLeader();
  fixture.cluster.fault("order", "pods terminate");
  return [fixture, leader, (leader + 1) % 3, (leader + 2) % 3];
}

type Three = [NodeId, NodeId, NodeId];

function setPods(fixture: Fixture, pods: { ready: NodeId[]; terminating: NodeId[] }): void {
  fixture.setCandidates(
    [...pods.ready, ...pods.terminating]
      .toSorted((a, b) => a - b)
      .map((id) => ({ node: nodeName(id), score: 0, isTerminating: !pods.ready.includes(id) })),
  );
}

const lastChoice: Scenario = {
  name: "a terminating pod keeps its VIP until a node with a ready one has a speaker",
  run(seed, elector) {
    const [fixture, leader, second, third] = settled(seed, elector);
    faults.powerOffForGood(fixture.cluster, second);
    fixture.run(5_000);
    setPods(fixture, { ready: [second], terminating: [leader] });
    assert.equal(fixture.outageMs(10_000), 0);
    assert.equal(fixture.anyLeader(), leader);
    setPods(fixture, { ready: [second, third], terminating: [leader] });
    assert.equal(fixture.outageMs(500), 0);
    assert.equal(fixture.anyLeader(), third);
  },
};

const twoInARow = (["third node", "former leader"] as const).map((next): Scenario => ({
  name: `a new leader whose pod terminates hands over at once, to the ${next}`,
  run(seed, elector) {
    const [fixture, leader, second, third] = settled(seed, elector);
    const last = next === "third node" ? third : leader;
    setPods(fixture, { ready: [second], terminating: [leader] });
    fixture.run(500);
    assert.equal(fixture.anyLeader(), second);
    setPods(fixture, { ready: [last], terminating: [second] });
    assert.equal(fixture.outageMs(500), 0);
    assert.equal(fixture.anyLeader(), last);
  },
}));

const differentPods: Scenario = {
  name: "two nodes that each see their own pod terminate don't pass a VIP back and forth",
  run(seed, elector) {
    const [fixture, leader, second] = settled(seed, elector);
    const begin = fixture.cluster.now;
    setPods(fixture, { ready: [second], terminating: [leader] });
    fixture.run(500);
    faults.delayApi(fixture.cluster, leader, { lagMs: 2_000, ms: 100 });
    setPods(fixture, { ready: [leader], terminating: [second] });
    assert.equal(fixture.outageMs(2 * HANDOVER_MS), 0);
    assert.equal(fixture.anyLeader(), leader);
    assert.ok(fixture.movesSince(begin).length <= 2, `${fixture.movesSince(begin).length} moves`);
  },
};

/** The scenarios with terminating pods. */
export const terminatingScenarios: readonly Scenario[] = [lastChoice, ...twoInARow, differentPods];
