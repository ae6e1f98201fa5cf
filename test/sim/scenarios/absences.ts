/**
 * The kernel forwards traffic without the speaker. These scenarios check a node without a speaker,
 * and which of its addresses move.
 */

import { strict as assert } from "node:assert";
import type { Instant } from "../../../speaker/state-machine/machine.ts";
import { macOf, type NodeId } from "../events.ts";
import * as faults from "../faults.ts";
import type { SimNode } from "../node.ts";
import { START_UP_MS } from "../schedule.ts";
import { describeMove, type Scenario, Stage } from "./stage.ts";

/** Longest time without an answer after a speaker has ended: two probe intervals. */
const UNANSWERED_MS = 600;

/** Lets time pass in which clients always get the original node of each address. */
function expectSteady(stage: Stage, before: ReadonlyMap<string, NodeId>, ms: number): void {
  let unansweredMs = 0;
  for (let passed = 0; passed < ms; passed += 10) {
    stage.run(10);
    const answers = stage
      .addresses()
      .map((address) => ({ address, nodes: stage.leaders(address) }));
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
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, machine });
    const before = stage.map();
    const begin = stage.cluster.now;
    const node = stage.cluster.node(stage.aLeader());
    stage.cluster.fault("stop", how);
    end(node, begin);
    expectSteady(stage, before, timeoutMs - 500);
    stage.run(700);
    for (const leader of stage.map().values()) assert.notEqual(leader, node.id);
  },
}));

const startsWithoutApi: Scenario = {
  name: "a speaker in a crash loop that never gets ready holds its VIPs for 20 s in all",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, machine });
    const { cluster } = stage;
    const before = stage.map();
    const node = cluster.node(stage.aLeader());
    cluster.fault("stop", "a crash loop");
    for (let second = 0; second < 21; second++) {
      node.kill(cluster.now);
      cluster.boot(node.id);
      if (second < 19) expectSteady(stage, before, 1000);
      else stage.run(1000);
    }
    for (const leader of stage.map().values()) assert.notEqual(leader, node.id);
  },
};

const rollout: Scenario = {
  name: "a rolling update of all speakers moves nothing, and clients always get the same nodes",
  run(seed, machine) {
    const stage = new Stage({
      seed,
      nodes: 2 + (seed % 4),
      groups: 20,
      machine,
    });
    const before = stage.map();
    const begin = stage.cluster.now;
    for (const node of stage.cluster.nodes) {
      faults.restart(stage.cluster, node.id, 1500, "update");
      // The next speaker is stopped as soon as this one is ready, as in a rolling update.
      for (let waited = 0; waited < 1500 || !node.isSettled; waited += 100) {
        assert.ok(waited < 6000, `${node.name} does not settle`);
        expectSteady(stage, before, 100);
      }
    }
    expectSteady(stage, before, 5000);
    stage.expectNoMoves(begin);
  },
};

const quickCrashes: Scenario = {
  name: "a speaker that crashes again and again, sooner or later after its start, moves nothing",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 4, machine });
    const before = stage.map();
    const begin = stage.cluster.now;
    const node = stage.cluster.node(stage.aLeader());
    stage.cluster.fault("kill", "a crash loop");
    for (let round = 0; round < 12; round++) {
      node.kill(stage.cluster.now);
      expectSteady(stage, before, 20 + 500 * stage.cluster.random.next());
      stage.cluster.boot(node.id);
      expectSteady(stage, before, 20 + 1200 * stage.cluster.random.next());
    }
    stage.expectNoMoves(begin);
  },
};

const severalAtOnce: Scenario = {
  name: "speakers that restart together take their VIPs back if one speaker stayed up",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 5, groups: 20, machine });
    const before = stage.map();
    const begin = stage.cluster.now;
    for (const { id } of stage.cluster.nodes.slice(1)) {
      faults.restart(stage.cluster, id, 300 + 900 * stage.cluster.random.next());
    }
    expectSteady(stage, before, 8000);
    stage.expectNoMoves(begin);
  },
};

const powerCutMeanwhile: Scenario = {
  name: "a power failure while the node's speaker is down is detected as fast as any other",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 4, machine });
    const node = stage.aLeader();
    faults.killForGood(stage.cluster, node);
    stage.run(2000 + 6000 * stage.cluster.random.next());
    faults.powerOffForGood(stage.cluster, node);
    stage.run(1);
    const tookMs = stage.untilLed(3000);
    assert.ok(tookMs <= 1350, `taken over after ${tookMs.toFixed(0)} ms`);
  },
};

const notAllowedMeanwhile: Scenario = {
  name: "a node that becomes ineligible while its speaker is down loses its VIPs within 2 s",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 4, machine });
    const node = stage.cluster.node(stage.aLeader());
    const mine = stage.led(node.id);
    const begin = stage.cluster.now;
    faults.killForGood(stage.cluster, node.id);
    stage.run(3000);
    stage.expectNoMoves(begin);
    const changed = stage.cluster.fault("rows", "it isn't a candidate any more");
    for (const row of stage.cluster.rows()) {
      stage.cluster.api.upsert(
        { ...row, candidates: row.candidates.filter((candidate) => candidate.node !== node.name) },
        stage.cluster.now,
      );
    }
    stage.run(2000);
    changed();
    assert.deepEqual(
      stage
        .movesSince(begin)
        .map(({ address }) => address)
        .sort(),
      mine.sort(),
    );
    stage.cluster.boot(node.id);
    const end = stage.cluster.now;
    stage.run(5000);
    stage.expectNoMoves(end);
  },
};

const proxyDies: Scenario = {
  name: "when the node of a proxy responder dies, a third node answers",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 5, groups: 20, machine });
    const before = stage.map();
    const node = stage.aLeader();
    faults.killForGood(stage.cluster, node);
    stage.run(1000);
    const mine = [...before].flatMap(([address, leader]) => (leader === node ? [address] : []));
    const proxy = stage.cluster.nodes.find(
      ({ state, answerFor }) =>
        state === "running" && mine.some((address) => answerFor(address) === node),
    );
    assert.ok(proxy !== undefined, "an answer for it");
    faults.powerOffForGood(stage.cluster, proxy.id);
    stage.run(UNANSWERED_MS);
    for (const address of mine) assert.deepEqual(stage.leaders(address), [node]);
    stage.run(1800);
    const moves = stage.movesSince(START_UP_MS).filter(({ from }) => from !== undefined);
    assert.deepEqual(
      moves.filter(({ address }) => before.get(address) !== proxy.id).map(describeMove),
      [],
    );
  },
};

const partitionMeanwhile: Scenario = {
  name: "a partition while a speaker is away leaves one leader when it ends",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 5, groups: 20, machine });
    const { client, gateway } = stage.cluster;
    const node = stage.cluster.node(0);
    faults.killForGood(stage.cluster, node.id);
    stage.run(1000);
    const end = faults.partition(stage.cluster, [0, 1, gateway], [2, 3, 4, client]);
    stage.run(5000);
    faults.comeBack(stage.cluster, node.id);
    stage.run(5000);
    end();
    stage.untilLed(3000);
    const healed = stage.cluster.now;
    stage.run(5000);
    stage.expectNoMoves(healed);
  },
};

const healedIsolation = (["sends nothing", "is cut off"] as const).map((what): Scenario => ({
  name: `a node that ${what} for a while draws no client away from the others when it returns`,
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 4, machine });
    const { cluster } = stage;
    const rest = faults.others(cluster, 0);
    const heal = (what === "is cut off" ? faults.partition : faults.cut)(cluster, [0], rest);
    stage.run(20_000);
    heal();
    for (let step = 0; step < 15_000; step++) {
      stage.run(0.1);
      const cached = stage
        .addresses()
        .map((vip) => cluster.network.cachedMac(cluster.gateway, vip));
      assert.ok(!cached.includes(macOf(0)), `the router uses it after ${step / 10} ms`);
    }
  },
}));

export const absenceScenarios: readonly Scenario[] = [
  ...healedIsolation,
  ...silences,
  startsWithoutApi,
  rollout,
  quickCrashes,
  severalAtOnce,
  powerCutMeanwhile,
  notAllowedMeanwhile,
  proxyDies,
  partitionMeanwhile,
];
