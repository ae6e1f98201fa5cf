/** Scenarios with L2Advertisements that select only some nodes, or one interface on each node. */

import { strict as assert } from "node:assert";
import * as faults from "../faults.ts";
import { SECOND } from "../interfaces.ts";
import { type Scenario, Fixture } from "./fixture.ts";

/** Starts a cluster whose nodes have different interface names, each with its advertisement. */
function withOwnNames(...[seed, elector]: Parameters<Scenario["run"]>): Fixture {
  const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
  const { cluster } = fixture;
  const end = cluster.fault("rows", "the interfaces get their names");
  for (const node of cluster.nodes) {
    node.changeInterfaces((interfaces) => (interfaces.prefix = `${node.name}-eth`), cluster.now);
  }
  const candidates = fixture
    .everyone()
    .map((each) => ({ ...each, interfaces: [`${each.node}-eth2`] }));
  for (let index = 0; index < 12; index++) fixture.addVip(index, candidates);
  fixture.run(2_000);
  end();
  fixture.run(5_000);
  return fixture;
}

const staysPut: Scenario = {
  name: "with an advertisement for each node, a stall, an upgrade, and an API outage move no VIP",
  run(seed, elector) {
    const fixture = withOwnNames(seed, elector);
    const { cluster } = fixture;
    const [leader, begin] = [fixture.anyLeader(), cluster.now];
    faults.pauseProcess(cluster, leader, 500);
    fixture.run(2_000);
    faults.restart(cluster, leader, 2_000, "update");
    fixture.expectServed(100);
    faults.loseApi(cluster, [leader], 1_000, "away");
    fixture.run(3_000);
    fixture.expectNoMoves(begin);
  },
};

const handsOver: Scenario = {
  name: "with an advertisement for each node, a speaker hands its VIPs over when it stops",
  run(seed, elector) {
    const fixture = withOwnNames(seed, elector);
    faults.restart(fixture.cluster, fixture.anyLeader(), 5_000, "stop");
    assert.equal(fixture.outageMs(3_000), 0);
  },
};

const unselectedProxy: Scenario = {
  name: "a restarting speaker has a proxy responder, also if its advertisement selects few nodes",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const { cluster } = fixture;
    for (const { id } of cluster.nodes) {
      const own = fixture.everyone().filter((_, other) => other === id);
      fixture.addVip(
        id,
        own.map((each) => ({ ...each, interfaces: ["eth2"] })),
      );
    }
    fixture.run(1_000);
    for (const { id } of cluster.nodes) {
      faults.restart(cluster, id, 3_000, "update");
      fixture.expectServed(100, 6_000);
    }
  },
};

const lacksInterface: Scenario = {
  name: "a VIP isn't handed to a node that lacks the interface of its own advertisement",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 1, elector });
    const leader = fixture.anyLeader();
    const [wrong, right] = fixture.everyoneBut(leader);
    assert.ok(wrong !== undefined && right !== undefined);
    fixture.cluster.fault("order", "the advertisements change");
    fixture.setCandidates([{ ...wrong, score: 1, interfaces: [`eth${SECOND.interface}`] }, right]);
    fixture.expectServed(100);
  },
};

/** The scenarios in which advertisements name the interfaces of the VIPs. */
export const namedInterfaceScenarios: readonly Scenario[] = [
  staysPut,
  handsOver,
  unselectedProxy,
  lacksInterface,
];
