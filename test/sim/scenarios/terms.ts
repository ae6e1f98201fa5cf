/**
 * Scenarios in which two nodes have claimed a VIP during a partition, a pause, or a link flap. They
 * check which claim wins when the nodes are connected again.
 */

import { strict as assert } from "node:assert";
import * as faults from "../faults.ts";
import { describeMove, type Scenario, Fixture } from "./fixture.ts";

const fullRestart: Scenario = {
  name: "terms continue after a full restart, and a partitioned old leader takes nothing",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, elector });
    const oldLeader = fixture.anyLeader();
    const end = faults.unplug(fixture.cluster, oldLeader, { uplink: true, kind: "partition" });
    fixture.run(3000);
    for (const { id } of fixture.cluster.nodes) {
      if (id !== oldLeader) faults.restart(fixture.cluster, id, 500);
    }
    // Waits out the first minute, in which leaders hand VIPs to speakers that have just started.
    fixture.run(64_000);
    const before = fixture
      .addresses()
      .map((address) => fixture.leaders(address).filter((node) => node !== oldLeader)[0]);
    assert.ok(
      before.every((leader) => leader !== undefined),
      "the others own everything by themselves",
    );
    end();
    fixture.run(4000);
    const after = fixture.addresses().map((address) => fixture.leader(address));
    assert.deepEqual(after, before, "nodes that started again keep what they claimed");
  },
};

const clocksBehind: Scenario = {
  name: "a leader that was paused takes nothing back, also if the clocks of the others are behind",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, groups: 1, elector });
    const { cluster } = fixture;
    const leader = fixture.anyLeader();
    faults.stepClock(cluster, 1 - leader, -3_600_000);
    faults.pauseMachine(cluster, leader, 3_000);
    fixture.run(8_000);
    assert.equal(fixture.anyLeader(), 1 - leader);
  },
};

const partition: Scenario = {
  name: "the two sides of a long partition converge within 2 s of its end, not a minute",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 10, groups: 20, elector });
    const { client, gateway } = fixture.cluster;
    const end = faults.partition(
      fixture.cluster,
      [0, 1, 2, 3, 4, gateway],
      [5, 6, 7, 8, 9, client],
    );
    // The partition lasts longer than memberlist would keep sending gossip to dead members.
    fixture.run(40_000);
    assert.ok(
      fixture.addresses().every((address) => fixture.leaders(address).length === 2),
      "each side serves its own network",
    );
    end();
    fixture.untilLed(2000);
    const healed = fixture.cluster.now;
    fixture.run(5000);
    fixture.expectNoMoves(healed);
  },
};

const flap: Scenario = {
  name: "a flapping link moves its own node's VIPs once, and no others when it recovers",
  run(seed, elector) {
    for (const carrier of [true, false]) {
      const fixture = new Fixture({ seed, nodes: 5, groups: 20, elector });
      const node = fixture.anyLeader();
      const mine = new Set(fixture.led(node));
      const begin = fixture.cluster.now;
      const end = faults.unplug(fixture.cluster, node, { carrier });
      fixture.run(2500);
      end();
      fixture.run(5000);
      const moves = fixture.movesSince(begin);
      assert.deepEqual(moves.filter(({ address }) => !mine.has(address)).map(describeMove), []);
      assert.equal(moves.length, mine.size, moves.map(describeMove).join("; "));
      assert.ok(
        fixture
          .addresses()
          .every((address) => !mine.has(address) || fixture.leader(address) !== node),
        "it does not get them back",
      );
    }
  },
};

/** A leader loses the other nodes for 4 s, but still reaches the gateway and the client. */
const partitionedWithGateway: Scenario = {
  name: "a partitioned node that reaches its gateway serves its side, and yields afterwards",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, groups: 20, elector });
    const node = fixture.anyLeader();
    const before = fixture.leaderByVip();
    const end = faults.unplug(fixture.cluster, node, { uplink: true });
    fixture.run(4000);
    assert.equal(fixture.led(node).length, before.size, "it serves its side");
    end();
    fixture.run(5000);
    for (const [address, leader] of fixture.leaderByVip()) {
      assert.ok(
        before.get(address) === node ? leader !== node : leader === before.get(address),
        `${address} is with ${leader}`,
      );
    }
  },
};

const minorityOfTwo: Scenario = {
  name: "two of five nodes that were partitioned from the others keep no VIP of theirs",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, groups: 20, elector });
    const heal = faults.partition(fixture.cluster, [0, 1], [2, 3, 4]);
    fixture.run(8_000);
    heal();
    fixture.run(4_000);
    assert.deepEqual([...fixture.led(0), ...fixture.led(1)], []);
  },
};

const daysApart: Scenario = {
  name: "each VIP has one leader while a node's clock is days off, and after it's corrected",
  run(seed, elector) {
    for (const days of [-3, 3]) {
      const fixture = new Fixture({ seed, nodes: 4, startUpMs: 0, elector });
      const [odd, victim] = fixture.cluster.nodes;
      assert.ok(odd !== undefined && victim !== undefined);
      faults.stepClock(fixture.cluster, odd.id, days * 86_400_000);
      fixture.run(7000);
      fixture.untilLed(1);
      faults.restart(fixture.cluster, victim.id, 4000);
      fixture.run(3000);
      fixture.untilLed(1);
      faults.stepClock(fixture.cluster, odd.id, -days * 86_400_000);
      faults.restart(fixture.cluster, odd.id, 1000);
      fixture.run(9000);
      fixture.untilLed(1);
    }
  },
};

const twoMembers: Scenario = {
  name: "if one of two members is partitioned, the other one has all VIPs afterwards",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, elector });
    const { client, gateway } = fixture.cluster;
    const loser = fixture.anyLeader();
    const winner = 1 - loser;
    const end = faults.partition(fixture.cluster, [loser], [winner, gateway, client]);
    fixture.run(6000);
    end();
    fixture.untilLed(2000);
    assert.deepEqual([...new Set(fixture.leaderByVip().values())], [winner]);
  },
};

/** The scenarios in which terms decide between two claims for a VIP. */
export const termScenarios: readonly Scenario[] = [
  fullRestart,
  clocksBehind,
  partition,
  flap,
  partitionedWithGateway,
  minorityOfTwo,
  daysApart,
  twoMembers,
];
