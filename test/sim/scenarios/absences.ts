/**
 * The kernel forwards traffic without the speaker. These scenarios check a node without a speaker,
 * and which of its addresses move.
 */

import { strict as assert } from "node:assert";
import type { NodeId } from "../events.ts";
import * as faults from "../faults.ts";
import { START_UP_MS } from "../schedule.ts";
import { describeMove, type Scenario, Stage } from "./stage.ts";

/** Longest time without an answer after a speaker has ended: two heartbeat intervals. */
const UNANSWERED_MS = 600;

/** Lets time pass in which clients always get the original node of each address. */
function expectSteady(stage: Stage, before: ReadonlyMap<string, NodeId>, ms: number): void {
  let unansweredMs = 0;
  for (let passed = 0; passed < ms; passed += 10) {
    stage.run(10);
    const told = stage.addresses().map((address) => ({ address, nodes: stage.leaders(address) }));
    for (const { address, nodes } of told) {
      assert.ok(
        nodes.every((node) => node === before.get(address)),
        `clients get ${nodes.join(", ")} for ${address}`,
      );
    }
    unansweredMs = told.some(({ nodes }) => nodes.length === 0) ? unansweredMs + 10 : 0;
    assert.ok(
      unansweredMs <= UNANSWERED_MS,
      `there was no answer for some address for ${unansweredMs} ms`,
    );
  }
}

const killed: Scenario = {
  name: "a speaker that is killed and does not come back keeps its addresses, because its node forwards traffic",
  seeds: [1, 2],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, ...(machine && { machine }) });
    const [before, begin] = [stage.map(), stage.cluster.now];
    const node = stage.aLeader();
    faults.killForGood(stage.cluster, node);
    expectSteady(stage, before, 60_000);
    stage.run(400_000);
    assert.deepEqual(stage.map(), before);
    stage.expectNoMoves(begin);
  },
};

const rollout: Scenario = {
  name: "a rolling update of all speakers moves nothing, and clients get the same nodes all the time",
  run(seed, machine) {
    const stage = new Stage({
      seed,
      nodes: 2 + (seed % 4),
      groups: 20,
      ...(machine && { machine }),
    });
    const [before, begin] = [stage.map(), stage.cluster.now];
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
    const stage = new Stage({ seed, nodes: 4, ...(machine && { machine }) });
    const [before, begin] = [stage.map(), stage.cluster.now];
    const node = stage.cluster.node(stage.aLeader());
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
  name: "several speakers that restart at the same time take their own addresses back as long as one was there all along",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 5, groups: 20, ...(machine && { machine }) });
    const [before, begin] = [stage.map(), stage.cluster.now];
    for (const { id } of stage.cluster.nodes.slice(1)) {
      faults.restart(stage.cluster, id, 300 + 900 * stage.cluster.random.next());
    }
    expectSteady(stage, before, 8000);
    stage.expectNoMoves(begin);
  },
};

const powerCutMeanwhile: Scenario = {
  name: "a node that loses power while its speaker is replaced is found dead as soon as any other",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 4, ...(machine && { machine }) });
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
  name: "a node that may no longer announce while its speaker is away loses its addresses within two seconds",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 4, ...(machine && { machine }) });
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

const standInDies: Scenario = {
  name: "when the node that answers for another dies, a third one answers",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 5, groups: 20, ...(machine && { machine }) });
    const before = stage.map();
    const node = stage.aLeader();
    faults.killForGood(stage.cluster, node);
    stage.run(1000);
    const mine = [...before].flatMap(([address, leader]) => (leader === node ? [address] : []));
    const proxyMac = stage.cluster.nodes.find(
      ({ state, names }) => state === "running" && mine.some((address) => names(address) === node),
    );
    assert.ok(proxyMac !== undefined, "an answer for it");
    faults.powerOffForGood(stage.cluster, proxyMac.id);
    stage.run(UNANSWERED_MS);
    for (const address of mine) assert.deepEqual(stage.leaders(address), [node]);
    stage.run(3000);
    const moves = stage.movesSince(START_UP_MS).filter(({ from }) => from !== undefined);
    assert.deepEqual(
      moves.filter(({ address }) => before.get(address) !== proxyMac.id).map(describeMove),
      [],
    );
  },
};

const splitMeanwhile: Scenario = {
  name: "a split while a speaker is away leaves one leader when it ends",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 5, groups: 20, ...(machine && { machine }) });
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

export const absenceScenarios: readonly Scenario[] = [
  killed,
  rollout,
  quickCrashes,
  severalAtOnce,
  powerCutMeanwhile,
  notAllowedMeanwhile,
  standInDies,
  splitMeanwhile,
];
