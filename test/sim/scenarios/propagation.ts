/** Scenarios that check how fast claims reach all speakers, and how many bytes they need. */

import { strict as assert } from "node:assert";
import { Election } from "../../../speaker/election/election.ts";
import type { NodeId } from "../events.ts";
import * as faults from "../faults.ts";
import type { SimNode } from "../node.ts";
import { groupRows } from "../random-values.ts";
import { type Scenario, Fixture } from "./fixture.ts";

/** Maximum time until all nodes know a new claim. */
const KNOWN_MS = 200;
/** Maximum size of a list with 5,000 claims, in bytes. */
const LIST_BYTES = 120_000;

/** Counts the leader's VIPs for which the speaker of `node` knows that leader. */
function known(fixture: Fixture, node: NodeId, leader: SimNode): number {
  const { elector } = fixture.cluster.node(node);
  assert.ok(elector instanceof Election);
  return fixture.led(leader.id).filter((address) => elector.leaderOf(address) === leader.name)
    .length;
}

/** Adds `groups` VIPs that have this node as their only candidate. */
function giveTo(fixture: Fixture, leader: NodeId, groups: number): void {
  const candidates = [{ node: fixture.cluster.node(leader).name, score: 0 }];
  for (let index = 1000; index < 1000 + groups; index++) {
    for (const row of groupRows(index, candidates)) {
      fixture.cluster.api.upsert(row, fixture.cluster.now);
    }
  }
}

function thousandOf(nodes: number): Scenario {
  return {
    name: `a thousand claims are known to all of ${nodes} nodes within 200 ms`,
    seeds: [1],
    run(seed, elector) {
      const fixture = new Fixture({ seed, nodes, groups: 0, elector });
      const [leader] = fixture.cluster.nodes;
      assert.ok(leader !== undefined);
      giveTo(fixture, leader.id, 1000);
      while (fixture.led(leader.id).length < 1000) fixture.run(1);
      fixture.run(KNOWN_MS);
      for (const { id, name } of fixture.cluster.nodes) {
        assert.equal(known(fixture, id, leader), 1000, `known to ${name}`);
      }
    },
  };
}

const bytes: Scenario = {
  name: "a newcomer learns of five thousand claims in less than 120 kB",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const [leader, newcomer] = fixture.cluster.nodes;
    assert.ok(leader !== undefined && newcomer !== undefined);
    giveTo(fixture, leader.id, 5000);
    fixture.run(5000);
    assert.equal(fixture.led(leader.id).length, 5000);
    faults.restart(fixture.cluster, newcomer.id, 1000);
    const before = leader.sent.bytes;
    fixture.run(4000);
    assert.equal(known(fixture, newcomer.id, leader), 5000);
    const sent = leader.sent.bytes - before;
    assert.ok(sent > 0 && sent < LIST_BYTES, `${sent} bytes`);
  },
};

/** The scenarios in which one node leads thousands of VIPs, and the others must learn that. */
export const propagationScenarios: readonly Scenario[] = [thousandOf(10), thousandOf(40), bytes];
