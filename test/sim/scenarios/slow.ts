/** Speakers that stall, or have too little CPU time. */

import { strict as assert } from "node:assert";
import { macOf } from "../events.ts";
import * as faults from "../faults.ts";
import { type Scenario, Stage } from "./stage.ts";

const starved: Scenario = {
  name: "speakers with a fortieth of the CPU time take each VIP of a cold start only once",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({
      seed,
      nodes: 8,
      groups: 100,
      machine,
      prepare({ nodes }) {
        for (const node of nodes) node.slowdown = 40;
      },
    });
    stage.expectServed(0, 0);
    assert.equal(stage.moves.length, 100);
  },
};

/** Overloaded speakers miss the checkers' deadlines, so this only expects the moves to end. */
function overloaded(name: string, slowdown: number, { peersLagMs = 0, loss = 0 }): Scenario {
  return {
    name,
    seeds: [1],
    run(seed, machine) {
      const stage = new Stage({
        seed,
        nodes: 10,
        groups: 100,
        machine,
        checkers: [],
        startWithinMs: 5_000,
        startUpMs: 60_000,
        prepare(cluster) {
          for (const node of cluster.nodes) node.slowdown = slowdown;
          cluster.api.peersLagMs = peersLagMs;
          if (loss > 0) faults.degrade(cluster, { loss });
        },
      });
      const { cluster } = stage;
      const settledAt = cluster.now;
      stage.run(20_000);
      stage.expectNoMoves(settledAt);
      for (const address of stage.addresses()) assert.equal(cluster.leaders(address).size, 1);
    },
  };
}

const busyNeighbor: Scenario = {
  name: "speakers that barely keep up fail over within 4 s",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 30, machine, checkers: [] });
    for (const node of stage.cluster.nodes) node.slowdown = 480;
    const begin = stage.cluster.now;
    stage.run(40_000);
    stage.expectNoMoves(begin);
    faults.powerOffForGood(stage.cluster, 2);
    stage.untilLed(4_000);
  },
};

const alwaysBehind: Scenario = {
  name: "a leader that can't keep up with its messages still answers ARP",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 0, machine });
    const { cluster } = stage;
    stage.add(0, stage.everyoneBut(1, 2));
    stage.untilLed(2_000);
    cluster.fault("busy", "the only candidate has almost no CPU time");
    cluster.node(0).slowdown = 1000;
    stage.run(10_000);
    stage.untilLed(8_000);
  },
};

const slowFirst: Scenario = {
  name: "in a burst, no VIP waits for a first candidate that doesn't know it",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 0, machine });
    faults.delayApi(stage.cluster, 0, { lagMs: 20_000, ms: 1_000 });
    for (let index = 0; index < 200; index++) stage.add(index);
    stage.untilLed(2_000);
  },
};

const stallingSurvivor: Scenario = {
  name: "a stall of the only survivor delays a failover by no more than its own length",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 2, machine });
    faults.powerOffForGood(stage.cluster, 0);
    stage.run(900);
    faults.pauseProcess(stage.cluster, 1, 600);
    stage.expectServed(1_100);
  },
};

const waitingRequests: Scenario = {
  name: "after a long pause, a former leader doesn't answer the requests that have waited",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 5, groups: 1, machine });
    const { cluster } = stage;
    const [address = ""] = stage.addresses();
    faults.pauseMachine(cluster, stage.aLeader(), 3_000);
    stage.run(500);
    cluster.resolve(address);
    stage.run(2_499);
    const leader = macOf(stage.leader(address));
    for (let step = 0; step < 1_000; step++) {
      stage.run(0.1);
      assert.equal(cluster.network.cachedMac(cluster.client, address), leader);
    }
  },
};

const pausedOfTwo: Scenario = {
  name: "after a long pause, one of two nodes doesn't take its VIPs back",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 2, machine });
    faults.pauseMachine(stage.cluster, 0, 3_000);
    stage.run(6_000);
    assert.deepEqual(stage.led(0), []);
  },
};

export const slowScenarios: readonly Scenario[] = [
  starved,
  overloaded("overloaded speakers settle, even with packet loss", 180, { loss: 0.2 }),
  overloaded("overloaded speakers that don't know of each other settle", 100, {
    peersLagMs: 600_000,
  }),
  busyNeighbor,
  alwaysBehind,
  slowFirst,
  stallingSurvivor,
  waitingRequests,
  pausedOfTwo,
];
