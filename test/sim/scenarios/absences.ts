/**
 * Scenarios in which a node's speaker is down. The node's kernel forwards traffic without it, so
 * its VIPs should stay for a while, and another speaker answers ARP for them.
 */

import { strict as assert } from "node:assert";
import type { Instant } from "../../../speaker/state-machine/machine.ts";
import { macOf, type NodeId } from "../events.ts";
import * as faults from "../faults.ts";
import type { SimNode } from "../node.ts";
import { START_UP_MS } from "../schedule.ts";
import { describeMove, type Scenario, Fixture } from "./fixture.ts";

/** The longest time that ARP may go unanswered after a speaker has ended: two probe intervals. */
const UNANSWERED_MS = 600;

/**
 * Runs the cluster for `ms`. Fails if clients get another node for a VIP than in `before`, or no
 * answer for longer than `UNANSWERED_MS`.
 */
function expectSteady(fixture: Fixture, before: ReadonlyMap<string, NodeId>, ms: number): void {
  let unansweredMs = 0;
  for (let passed = 0; passed < ms; passed += 10) {
    fixture.run(10);
    const answers = fixture
      .addresses()
      .map((address) => ({ address, nodes: fixture.leaders(address) }));
    for (const { address, nodes } of answers) {
      assert.ok(
        nodes.every((node) => node === before.get(address)),
        `clients get ${nodes.join(", ")} for ${address}`,
      );
    }
    unansweredMs = answers.some(({ nodes }) => nodes.length === 0) ? unansweredMs + 10 : 0;
    assert.ok(
      unansweredMs <= UNANSWERED_MS,
      `there was no answer for some address for ${unansweredMs} ms`,
    );
  }
}

const SILENCES = [
  { how: "is killed", timeoutMs: 4_000, end: (node: SimNode, now: Instant) => node.kill(now) },
  { how: "hangs", timeoutMs: 4_000, end: (node: SimNode, now: Instant) => node.pause(now) },
  {
    how: "announces a restart",
    timeoutMs: 20_000,
    end: (node: SimNode, now: Instant) => node.stop(now, false),
  },
];

const silences = SILENCES.map(({ how, timeoutMs, end }): Scenario => ({
  name: `a speaker that ${how} and doesn't return keeps its VIPs for ${timeoutMs / 1000} s`,
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, elector });
    const before = fixture.leaderByVip();
    const begin = fixture.cluster.now;
    const node = fixture.cluster.node(fixture.anyLeader());
    fixture.cluster.fault("stop", how);
    end(node, begin);
    expectSteady(fixture, before, timeoutMs - 500);
    fixture.run(700);
    for (const leader of fixture.leaderByVip().values()) assert.notEqual(leader, node.id);
  },
}));

const startsWithoutApi: Scenario = {
  name: "a speaker in a crash loop that never gets ready keeps its VIPs for 20 s in all",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, elector });
    const { cluster } = fixture;
    const before = fixture.leaderByVip();
    const node = cluster.node(fixture.anyLeader());
    cluster.fault("stop", "a crash loop");
    for (let second = 0; second < 21; second++) {
      node.kill(cluster.now);
      cluster.boot(node.id);
      if (second < 19) expectSteady(fixture, before, 1000);
      else fixture.run(1000);
    }
    for (const leader of fixture.leaderByVip().values()) assert.notEqual(leader, node.id);
  },
};

const rollout: Scenario = {
  name: "a rolling update of all speakers moves nothing, and clients always get the same nodes",
  run(seed, elector) {
    const fixture = new Fixture({
      seed,
      nodes: 2 + (seed % 4),
      groups: 20,
      elector,
    });
    const before = fixture.leaderByVip();
    const begin = fixture.cluster.now;
    for (const node of fixture.cluster.nodes) {
      faults.restart(fixture.cluster, node.id, 1500, "update");
      // The next speaker is stopped as soon as this one is ready, as in a rolling update.
      for (let waited = 0; waited < 1500 || !node.isSettled; waited += 100) {
        assert.ok(waited < 6000, `${node.name} does not settle`);
        expectSteady(fixture, before, 100);
      }
    }
    expectSteady(fixture, before, 5000);
    fixture.expectNoMoves(begin);
  },
};

const quickCrashes: Scenario = {
  name: "a speaker that crashes again and again, sooner or later after its start, moves nothing",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 4, elector });
    const before = fixture.leaderByVip();
    const begin = fixture.cluster.now;
    const node = fixture.cluster.node(fixture.anyLeader());
    fixture.cluster.fault("kill", "a crash loop");
    for (let round = 0; round < 12; round++) {
      node.kill(fixture.cluster.now);
      expectSteady(fixture, before, 20 + 500 * fixture.cluster.random.next());
      fixture.cluster.boot(node.id);
      expectSteady(fixture, before, 20 + 1200 * fixture.cluster.random.next());
    }
    fixture.expectNoMoves(begin);
  },
};

const severalAtOnce: Scenario = {
  name: "speakers that restart together take their VIPs back if one speaker stayed up",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, groups: 20, elector });
    const before = fixture.leaderByVip();
    const begin = fixture.cluster.now;
    for (const { id } of fixture.cluster.nodes.slice(1)) {
      faults.restart(fixture.cluster, id, 300 + 900 * fixture.cluster.random.next());
    }
    expectSteady(fixture, before, 8000);
    fixture.expectNoMoves(begin);
  },
};

const powerOffMeanwhile: Scenario = {
  name: "a power failure while the node's speaker is down is detected as fast as any other",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 4, elector });
    const node = fixture.anyLeader();
    faults.killForGood(fixture.cluster, node);
    fixture.run(2000 + 6000 * fixture.cluster.random.next());
    faults.powerOffForGood(fixture.cluster, node);
    fixture.run(1);
    const tookMs = fixture.untilLed(3000);
    assert.ok(tookMs <= 1350, `taken over after ${tookMs.toFixed(0)} ms`);
  },
};

const notAllowedMeanwhile: Scenario = {
  name: "a node that becomes ineligible while its speaker is down loses its VIPs within 2 s",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 4, elector });
    const node = fixture.cluster.node(fixture.anyLeader());
    const mine = fixture.led(node.id);
    const begin = fixture.cluster.now;
    faults.killForGood(fixture.cluster, node.id);
    fixture.run(3000);
    fixture.expectNoMoves(begin);
    const changed = fixture.cluster.fault("rows", "it isn't a candidate any more");
    for (const row of fixture.cluster.rows()) {
      fixture.cluster.api.upsert(
        { ...row, candidates: row.candidates.filter((candidate) => candidate.node !== node.name) },
        fixture.cluster.now,
      );
    }
    fixture.run(2000);
    changed();
    assert.deepEqual(
      fixture
        .movesSince(begin)
        .map(({ address }) => address)
        .sort(),
      mine.sort(),
    );
    fixture.cluster.boot(node.id);
    const end = fixture.cluster.now;
    fixture.run(5000);
    fixture.expectNoMoves(end);
  },
};

const proxyDies: Scenario = {
  name: "when the node of a proxy responder dies, a third node answers",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, groups: 20, elector });
    const before = fixture.leaderByVip();
    const node = fixture.anyLeader();
    faults.killForGood(fixture.cluster, node);
    fixture.run(1000);
    const mine = [...before].flatMap(([address, leader]) => (leader === node ? [address] : []));
    const proxy = fixture.cluster.nodes.find(
      ({ state, answerFor }) =>
        state === "running" && mine.some((address) => answerFor(address) === node),
    );
    assert.ok(proxy !== undefined, "an answer for it");
    faults.powerOffForGood(fixture.cluster, proxy.id);
    fixture.run(UNANSWERED_MS);
    for (const address of mine) assert.deepEqual(fixture.leaders(address), [node]);
    fixture.run(1800);
    const moves = fixture.movesSince(START_UP_MS).filter(({ from }) => from !== undefined);
    assert.deepEqual(
      moves.filter(({ address }) => before.get(address) !== proxy.id).map(describeMove),
      [],
    );
  },
};

const partitionMeanwhile: Scenario = {
  name: "a partition while a speaker is away leaves one leader when it ends",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, groups: 20, elector });
    const { client, gateway } = fixture.cluster;
    const node = fixture.cluster.node(0);
    faults.killForGood(fixture.cluster, node.id);
    fixture.run(1000);
    const end = faults.partition(fixture.cluster, [0, 1, gateway], [2, 3, 4, client]);
    fixture.run(5000);
    faults.comeBack(fixture.cluster, node.id);
    fixture.run(5000);
    end();
    fixture.untilLed(3000);
    const healed = fixture.cluster.now;
    fixture.run(5000);
    fixture.expectNoMoves(healed);
  },
};

const healedIsolation = (["sends nothing", "is partitioned"] as const).map((what): Scenario => ({
  name: `a node that ${what} for a while draws no client away from the others when it returns`,
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 4, elector });
    const { cluster } = fixture;
    const rest = faults.otherHosts(cluster, 0);
    const heal = (what === "is partitioned" ? faults.partition : faults.block)(cluster, [0], rest);
    fixture.run(20_000);
    heal();
    for (let step = 0; step < 15_000; step++) {
      fixture.run(0.1);
      const cached = fixture
        .addresses()
        .map((vip) => cluster.network.cachedMac(cluster.gateway, vip));
      assert.ok(!cached.includes(macOf(0)), `the router uses it after ${step / 10} ms`);
    }
  },
}));

/** The scenarios in which a node's speaker is down or restarts, or a node returns. */
export const absenceScenarios: readonly Scenario[] = [
  ...healedIsolation,
  ...silences,
  startsWithoutApi,
  rollout,
  quickCrashes,
  severalAtOnce,
  powerOffMeanwhile,
  notAllowedMeanwhile,
  proxyDies,
  partitionMeanwhile,
];
