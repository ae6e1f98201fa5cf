/** Checks that claims arrive soon, and need few bytes. */

import { strict as assert } from "node:assert";
import { Election } from "../../../speaker/election/election.ts";
import { groupRows } from "../draw.ts";
import type { NodeId } from "../events.ts";
import * as faults from "../faults.ts";
import type { SimNode } from "../node.ts";
import { type Scenario, Stage } from "./stage.ts";

/** Maximum time until all nodes know a new claim. */
const KNOWN_MS = 200;
/** Maximum size of a list with 5,000 claims, in bytes. */
const LIST_BYTES = 120_000;

/** Number of the leader's addresses that the node knows to be there. */
function known(stage: Stage, node: NodeId, leader: SimNode): number {
  const { machine } = stage.cluster.node(node);
  assert.ok(machine instanceof Election);
  return stage.led(leader.id).filter((address) => machine.leaderOf(address) === leader.name).length;
}

/** Gives one node this number of groups that no other node can have. */
function giveTo(stage: Stage, leader: NodeId, groups: number): void {
  const candidates = [{ node: stage.cluster.node(leader).name, score: 0 }];
  for (let index = 1000; index < 1000 + groups; index++) {
    for (const row of groupRows(index, candidates)) {
      stage.cluster.api.upsert(row, stage.cluster.now);
    }
  }
}

function thousandOf(nodes: number): Scenario {
  return {
    name: `a thousand claims are known to all of ${nodes} nodes within 200 ms`,
    seeds: [1],
    run(seed, machine) {
      const stage = new Stage({ seed, nodes, groups: 0, machine });
      const [leader] = stage.cluster.nodes;
      assert.ok(leader !== undefined);
      giveTo(stage, leader.id, 1000);
      while (stage.led(leader.id).length < 1000) stage.run(1);
      stage.run(KNOWN_MS);
      for (const { id, name } of stage.cluster.nodes) {
        assert.equal(known(stage, id, leader), 1000, `known to ${name}`);
      }
    },
  };
}

const bytes: Scenario = {
  name: "a newcomer learns of five thousand claims in less than 120 kB",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 0, machine });
    const [leader, newcomer] = stage.cluster.nodes;
    assert.ok(leader !== undefined && newcomer !== undefined);
    giveTo(stage, leader.id, 5000);
    stage.run(5000);
    assert.equal(stage.led(leader.id).length, 5000);
    faults.restart(stage.cluster, newcomer.id, 1000);
    const before = leader.sent.bytes;
    stage.run(4000);
    assert.equal(known(stage, newcomer.id, leader), 5000);
    const sent = leader.sent.bytes - before;
    assert.ok(sent > 0 && sent < LIST_BYTES, `${sent} bytes`);
  },
};

export const spreadScenarios: readonly Scenario[] = [thousandOf(10), thousandOf(40), bytes];
