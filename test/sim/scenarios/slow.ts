/** Scenarios with speakers that stall, or have too little CPU time. */

import { strict as assert } from "node:assert";
import { macOf } from "../events.ts";
import * as faults from "../faults.ts";
import { type Scenario, Fixture } from "./fixture.ts";

const starved: Scenario = {
  name: "speakers with a fortieth of the CPU time take each VIP of a cold start only once",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({
      seed,
      nodes: 8,
      groups: 100,
      elector,
      prepare({ nodes }) {
        for (const node of nodes) node.slowdown = 40;
      },
    });
    fixture.expectServed(0, 0);
    assert.equal(fixture.moves.length, 100);
  },
};

/**
 * Creates a scenario in which all speakers are slower by the factor `slowdown`. They miss the
 * checkers' deadlines, so it only expects that the VIPs stop moving, and have one leader each.
 */
function overloaded(name: string, slowdown: number, { peersLagMs = 0, loss = 0 }): Scenario {
  return {
    name,
    seeds: [1],
    run(seed, elector) {
      const fixture = new Fixture({
        seed,
        nodes: 10,
        groups: 100,
        elector,
        checkers: [],
        startWithinMs: 5_000,
        startUpMs: 60_000,
        prepare(cluster) {
          for (const node of cluster.nodes) node.slowdown = slowdown;
          cluster.api.peersLagMs = peersLagMs;
          if (loss > 0) faults.degradeLinks(cluster, { loss });
        },
      });
      const { cluster } = fixture;
      const settledAt = cluster.now;
      fixture.run(20_000);
      fixture.expectNoMoves(settledAt);
      for (const address of fixture.addresses()) assert.equal(cluster.leaders(address).size, 1);
    },
  };
}

const busyNeighbor: Scenario = {
  name: "speakers that barely keep up fail over within 5 s",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 30, elector, checkers: [] });
    for (const node of fixture.cluster.nodes) node.slowdown = 480;
    const begin = fixture.cluster.now;
    fixture.run(40_000);
    fixture.expectNoMoves(begin);
    faults.powerOffForGood(fixture.cluster, 2);
    fixture.untilLed(5_000);
  },
};

const alwaysBehind: Scenario = {
  name: "a leader that can't keep up with its messages still answers ARP",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const { cluster } = fixture;
    fixture.addVip(0, fixture.everyoneBut(1, 2));
    fixture.untilLed(2_000);
    cluster.fault("busy", "the only candidate has almost no CPU time");
    cluster.node(0).slowdown = 1000;
    fixture.run(10_000);
    fixture.untilLed(8_000);
  },
};

const slowFirst: Scenario = {
  name: "in a burst, no VIP waits for a first candidate that doesn't know it",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    faults.delayApi(fixture.cluster, 0, { lagMs: 20_000, ms: 1_000 });
    for (let index = 0; index < 200; index++) fixture.addVip(index);
    fixture.untilLed(2_000);
  },
};

const lastNodeStalls: Scenario = {
  name: "a stall of the last running node delays a failover by no more than its own length",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, elector });
    faults.powerOffForGood(fixture.cluster, 0);
    fixture.run(900);
    faults.pauseProcess(fixture.cluster, 1, 1_200);
    fixture.expectServed(1_700);
  },
};

const waitingRequests: Scenario = {
  name: "after a long pause, a former leader doesn't answer the requests that have waited",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, groups: 1, elector });
    const { cluster } = fixture;
    const [address = ""] = fixture.addresses();
    faults.pauseMachine(cluster, fixture.anyLeader(), 3_000);
    fixture.run(500);
    cluster.resolve(address);
    fixture.run(2_499);
    const leader = macOf(fixture.leader(address));
    for (let step = 0; step < 1_000; step++) {
      fixture.run(0.1);
      assert.equal(cluster.network.cachedMac(cluster.client, address), leader);
    }
  },
};

const pausedOfTwo: Scenario = {
  name: "after a long pause, one of two nodes doesn't take its VIPs back",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, elector });
    faults.pauseMachine(fixture.cluster, 0, 3_000);
    fixture.run(6_000);
    assert.deepEqual(fixture.led(0), []);
  },
};

/** The scenarios with overloaded or paused speakers. */
export const slowScenarios: readonly Scenario[] = [
  starved,
  overloaded("overloaded speakers settle, even with packet loss", 180, { loss: 0.2 }),
  overloaded("overloaded speakers that don't know of each other settle", 100, {
    peersLagMs: 600_000,
  }),
  busyNeighbor,
  alwaysBehind,
  slowFirst,
  lastNodeStalls,
  waitingRequests,
  pausedOfTwo,
];
