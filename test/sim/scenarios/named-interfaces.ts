/** Advertisements that select only some nodes, or name another interface for each. */

import { strict as assert } from "node:assert";
import * as faults from "../faults.ts";
import { SECOND } from "../interfaces.ts";
import { type Scenario, Stage } from "./stage.ts";

/** Each node has its own name for the interface, and an advertisement that names it. */
function withOwnNames(...[seed, machine]: Parameters<Scenario["run"]>): Stage {
  const stage = new Stage({ seed, nodes: 3, groups: 0, machine });
  const { cluster } = stage;
  const end = cluster.fault("rows", "the interfaces get their names");
  for (const node of cluster.nodes) {
    node.changeInterfaces((interfaces) => (interfaces.prefix = `${node.name}-eth`), cluster.now);
  }
  const candidates = stage
    .everyone()
    .map((each) => ({ ...each, interfaces: [`${each.node}-eth2`] }));
  for (let index = 0; index < 12; index++) stage.add(index, candidates);
  stage.run(2_000);
  end();
  stage.run(5_000);
  return stage;
}

const staysPut: Scenario = {
  name: "with an advertisement for each node, a stall, an upgrade, and an API outage move no VIP",
  run(seed, machine) {
    const stage = withOwnNames(seed, machine);
    const { cluster } = stage;
    const [leader, begin] = [stage.aLeader(), cluster.now];
    faults.pauseProcess(cluster, leader, 500);
    stage.run(2_000);
    faults.restart(cluster, leader, 2_000, "update");
    stage.expectServed(100);
    faults.loseApi(cluster, [leader], 1_000, "away");
    stage.run(3_000);
    stage.expectNoMoves(begin);
  },
};

const handsOver: Scenario = {
  name: "with an advertisement for each node, a speaker hands its VIPs over when it stops",
  run(seed, machine) {
    const stage = withOwnNames(seed, machine);
    faults.restart(stage.cluster, stage.aLeader(), 5_000, "stop");
    assert.equal(stage.outageMs(3_000), 0);
  },
};

const unselectedProxy: Scenario = {
  name: "a restarting speaker has a proxy responder, also if its advertisement selects few nodes",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 0, machine });
    const { cluster } = stage;
    for (const { id } of cluster.nodes) {
      const own = stage.everyone().filter((_, other) => other === id);
      stage.add(
        id,
        own.map((each) => ({ ...each, interfaces: ["eth2"] })),
      );
    }
    stage.run(1_000);
    for (const { id } of cluster.nodes) {
      faults.restart(cluster, id, 3_000, "update");
      stage.expectServed(100, 6_000);
    }
  },
};

const lacksInterface: Scenario = {
  name: "a VIP isn't handed to a node that lacks the interface of its own advertisement",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 1, machine });
    const leader = stage.aLeader();
    const [wrong, right] = stage.everyoneBut(leader);
    assert.ok(wrong !== undefined && right !== undefined);
    stage.cluster.fault("order", "the advertisements change");
    stage.setCandidates([{ ...wrong, score: 1, interfaces: [`eth${SECOND.interface}`] }, right]);
    stage.expectServed(100);
  },
};

export const namedInterfaceScenarios: readonly Scenario[] = [
  staysPut,
  handsOver,
  unselectedProxy,
  lacksInterface,
];
