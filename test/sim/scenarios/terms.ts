/** Terms, partitions, and flapping links: which claim wins when two sides are connected again? */

import { strict as assert } from "node:assert";
import * as faults from "../faults.ts";
import { describeMove, type Scenario, Stage } from "./stage.ts";

const fullRestart: Scenario = {
  name: "terms continue after a full restart, and a forgotten survivor takes nothing",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 5, machine });
    const survivor = stage.aLeader();
    const end = faults.unplug(stage.cluster, survivor, { uplink: true, kind: "partition" });
    stage.run(3000);
    for (const { id } of stage.cluster.nodes) {
      if (id !== survivor) faults.restart(stage.cluster, id, 500);
    }
    // In the first minute, leaders share with speakers that start.
    stage.run(64_000);
    const before = stage
      .addresses()
      .map((address) => stage.leaders(address).filter((node) => node !== survivor)[0]);
    assert.ok(
      before.every((leader) => leader !== undefined),
      "the others own everything by themselves",
    );
    end();
    stage.run(4000);
    const after = stage.addresses().map((address) => stage.leader(address));
    assert.deepEqual(after, before, "nodes that started again keep what they claimed");
  },
};

const clocksBehind: Scenario = {
  name: "a leader that was paused takes nothing back, also if the clocks of the others are behind",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 2, groups: 1, machine });
    const { cluster } = stage;
    const leader = stage.aLeader();
    faults.stepClock(cluster, 1 - leader, -3_600_000);
    faults.pauseMachine(cluster, leader, 3_000);
    stage.run(8_000);
    assert.equal(stage.aLeader(), 1 - leader);
  },
};

const partition: Scenario = {
  name: "the two sides of a long partition converge within 2 s of its end, not a minute",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 10, groups: 20, machine });
    const { client, gateway } = stage.cluster;
    const end = faults.partition(stage.cluster, [0, 1, 2, 3, 4, gateway], [5, 6, 7, 8, 9, client]);
    // Longer than memberlist sends gossip to failed members.
    stage.run(40_000);
    assert.ok(
      stage.addresses().every((address) => stage.leaders(address).length === 2),
      "each side serves its own network",
    );
    end();
    stage.untilLed(2000);
    const healed = stage.cluster.now;
    stage.run(5000);
    stage.expectNoMoves(healed);
  },
};

const flap: Scenario = {
  name: "a flapping link moves its own node's VIPs once, and no others when it recovers",
  run(seed, machine) {
    for (const carrier of [true, false]) {
      const stage = new Stage({ seed, nodes: 5, groups: 20, machine });
      const node = stage.aLeader();
      const mine = new Set(stage.led(node));
      const begin = stage.cluster.now;
      const end = faults.unplug(stage.cluster, node, { carrier });
      stage.run(2500);
      end();
      stage.run(5000);
      const moves = stage.movesSince(begin);
      assert.deepEqual(moves.filter(({ address }) => !mine.has(address)).map(describeMove), []);
      assert.equal(moves.length, mine.size, moves.map(describeMove).join("; "));
      assert.ok(
        stage.addresses().every((address) => !mine.has(address) || stage.leader(address) !== node),
        "it does not get them back",
      );
    }
  },
};

export const cutOff: Scenario = {
  name: "a partitioned node that reaches its gateway serves its side, and yields afterwards",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 5, groups: 20, machine });
    const node = stage.aLeader();
    const before = stage.map();
    const end = faults.unplug(stage.cluster, node, { uplink: true });
    stage.run(4000);
    assert.equal(stage.led(node).length, before.size, "it serves its side");
    end();
    stage.run(5000);
    for (const [address, leader] of stage.map()) {
      assert.ok(
        before.get(address) === node ? leader !== node : leader === before.get(address),
        `${address} is with ${leader}`,
      );
    }
  },
};

const daysApart: Scenario = {
  name: "each VIP has one leader while a node's clock is days off, and after it's corrected",
  run(seed, machine) {
    for (const days of [-3, 3]) {
      const stage = new Stage({ seed, nodes: 4, startUpMs: 0, machine });
      const [odd, victim] = stage.cluster.nodes;
      assert.ok(odd !== undefined && victim !== undefined);
      faults.stepClock(stage.cluster, odd.id, days * 86_400_000);
      stage.run(7000);
      stage.untilLed(1);
      faults.restart(stage.cluster, victim.id, 4000);
      stage.run(3000);
      stage.untilLed(1);
      faults.stepClock(stage.cluster, odd.id, -days * 86_400_000);
      faults.restart(stage.cluster, odd.id, 1000);
      stage.run(9000);
      stage.untilLed(1);
    }
  },
};

const twoMembers: Scenario = {
  name: "if one of two members is cut off, the other one has all VIPs afterwards",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 2, machine });
    const { client, gateway } = stage.cluster;
    const loser = stage.aLeader();
    const winner = 1 - loser;
    const end = faults.partition(stage.cluster, [loser], [winner, gateway, client]);
    stage.run(6000);
    end();
    stage.untilLed(2000);
    assert.deepEqual([...new Set(stage.map().values())], [winner]);
  },
};

export const termScenarios: readonly Scenario[] = [
  fullRestart,
  clocksBehind,
  partition,
  flap,
  cutOff,
  daysApart,
  twoMembers,
];
