/** The order of the nodes: preferences, readiness, cordons, and rolling updates. */

import { strict as assert } from "node:assert";
import { NEW_VIP_MS, READINESS_DELAY_MS } from "../../../speaker/election/timing.ts";
import type { MachineFactory } from "../cluster.ts";
import { type NodeId, nodeName } from "../events.ts";
import * as faults from "../faults.ts";
import { machines } from "../machines.ts";
import { type Scenario, Stage } from "./stage.ts";

/** A cluster with one VIP, its leader, and the two other nodes. */
interface OneVip {
  readonly stage: Stage;
  readonly leader: NodeId;
  readonly second: NodeId;
  readonly third: NodeId;
}

function oneVip(...[seed, machine]: Parameters<Scenario["run"]>): OneVip {
  const stage = new Stage({ seed, nodes: 3, groups: 1, machine });
  const leader = stage.aLeader();
  stage.cluster.fault("order", "preferences or readiness change");
  return { stage, leader, second: (leader + 1) % 3, third: (leader + 2) % 3 };
}

/** The node's readiness changes every ten seconds. The others in `always` are NotReady. */
function flapReadiness(stage: Stage, node: NodeId, seconds: number, ...always: NodeId[]): void {
  for (let second = 0; second < seconds; second += 10) {
    stage.setNotReady(...always, ...(second % 20 === 0 ? [node] : []));
    stage.expectServed(0, 9_950);
  }
}

const duringRestart = (["the leader", "the preferred node"] as const).map((who): Scenario => ({
  name: `a new preference counts although the speaker of ${who} restarts meanwhile`,
  run(seed, machine) {
    const { stage, leader, second } = oneVip(seed, machine);
    faults.restart(stage.cluster, who === "the leader" ? leader : second, 3_000, "update");
    stage.run(1_000);
    stage.prefer(second);
    stage.run(4_000);
    assert.equal(stage.aLeader(), second);
  },
}));

const preferredReturns: Scenario = {
  name: "a preferred node takes its VIP back once it's Ready and forwards it, without a gap",
  run(seed, machine) {
    const { stage, leader } = oneVip(seed, machine);
    stage.prefer(leader);
    faults.powerOffForGood(stage.cluster, leader);
    stage.setNotReady(leader);
    stage.run(20_000);
    stage.cluster.node(leader).dataPlaneDelayMs = 2_000;
    faults.comeBack(stage.cluster, leader);
    stage.expectServed(0, 20_000);
    stage.setNotReady();
    stage.expectServed(0, READINESS_DELAY_MS + 1_500);
    assert.notEqual(stage.aLeader(), leader);
    assert.equal(stage.outageMs(1_500), 0);
    assert.equal(stage.aLeader(), leader);
  },
};

const preferredFlaps: Scenario = {
  name: "a preferred node whose readiness flaps moves its VIP at most once a minute",
  seeds: [1],
  run(seed, machine) {
    const { stage, leader } = oneVip(seed, machine);
    stage.prefer(leader);
    stage.stopKubeProxy(leader);
    const begin = stage.cluster.now;
    flapReadiness(stage, leader, 180);
    assert.ok(stage.movesSince(begin).length <= 3);
  },
};

const preferredLinkFlaps: Scenario = {
  name: "each time that the link of a preferred node fails, clients wait only for the failover",
  run(seed, machine) {
    const { stage, leader } = oneVip(seed, machine);
    stage.prefer(leader);
    for (const downMs of [2_000, 6_000, 3_000]) {
      const plugIn = faults.unplug(stage.cluster, leader, { carrier: true });
      assert.ok(stage.outageMs(downMs) <= 1_350);
      plugIn();
      assert.ok(stage.outageMs(3_000) <= 350);
      assert.equal(stage.aLeader(), leader);
    }
  },
};

const differentPreferences: Scenario = {
  name: "two nodes that see different preferences don't pass a VIP back and forth",
  run(seed, machine) {
    const { stage, leader, second } = oneVip(seed, machine);
    stage.prefer(leader);
    stage.run(1_000);
    const begin = stage.cluster.now;
    faults.delayApi(stage.cluster, second, { lagMs: 1_000, ms: 100 });
    stage.prefer(second);
    stage.run(5_000);
    assert.equal(stage.movesSince(begin).length, 1);
  },
};

const staleCordon: Scenario = {
  name: "a node without the API server doesn't act on the cordon that it remembers",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 2, groups: 1, machine });
    const cordon = (node: NodeId): void =>
      stage.setCandidates(
        stage.everyone().map((each, id) => ({ ...each, isCordoned: id === node })),
      );
    stage.cluster.fault("order", "preferences or readiness change");
    cordon(0);
    stage.run(4_000);
    faults.loseApi(stage.cluster, [0], 60_000, "away");
    const begin = stage.cluster.now;
    cordon(1);
    stage.run(20_000);
    assert.equal(stage.movesSince(begin).length, 1);
  },
};

const blindPreferred: Scenario = {
  name: "a VIP isn't handed to a preferred node that can't know that it's a candidate",
  run(seed, machine) {
    const { stage, leader, second } = oneVip(seed, machine);
    stage.setCandidates(stage.everyoneBut(second));
    stage.run(1_000);
    faults.loseApi(stage.cluster, [second], 60_000, "away");
    stage.run(1_000);
    stage.prefer(second);
    stage.run(10_000);
    assert.equal(stage.aLeader(), leader);
    assert.ok(stage.events.every(({ kind }) => kind !== "handingOver"));
  },
};

const suspectSuccessor: Scenario = {
  name: "a VIP follows its pod to a node whose speaker answers",
  run(seed, machine) {
    const { stage, leader, second } = oneVip(seed, machine);
    faults.killForGood(stage.cluster, second);
    stage.run(600);
    const others = stage.everyone().map((each, id) => ({ ...each, score: Number(id === second) }));
    stage.setCandidates(others.filter((_, id) => id !== leader));
    stage.expectServed(100);
  },
};

const twoHandovers: Scenario = {
  name: "two handovers in a row leave no gap while the data planes are slow",
  run(seed, machine) {
    const { stage, second, third } = oneVip(seed, machine);
    for (const node of stage.cluster.nodes) node.dataPlaneDelayMs = 2_500;
    stage.prefer(second);
    stage.run(500);
    stage.prefer(third);
    assert.equal(stage.outageMs(6_000), 0);
    assert.equal(stage.aLeader(), third);
  },
};

const justReady: Scenario = {
  name: "a failover prefers a Node that has just become Ready to one that is NotReady",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, machine });
    stage.cluster.fault("rows", "two Nodes are NotReady");
    stage.stopKubeProxy(1, 2);
    stage.setNotReady(1, 2);
    stage.run(20_000);
    stage.cluster.node(2).hasDataPlane = false;
    stage.setNotReady(2);
    faults.powerOffForGood(stage.cluster, 0);
    stage.expectServed(1_400);
  },
};

const syncedSuccessor: Scenario = {
  name: "a VIP follows its pod to a node that knows of the pod",
  run(seed, machine) {
    const { stage, leader, second, third } = oneVip(seed, machine);
    stage.setCandidates(stage.everyoneBut(second, third));
    stage.run(1_000);
    faults.loseApi(stage.cluster, [second], 60_000, "away");
    stage.run(1_000);
    const others = stage.everyone().map((each, id) => ({ ...each, score: Number(id === second) }));
    stage.setCandidates(others.filter((_, id) => id !== leader));
    stage.expectServed(100);
  },
};

const notReady: Scenario = {
  name: "a leader hands over 15 s after it's NotReady without kube-proxy or the API server",
  run(seed, machine) {
    for (const hasApi of [true, false]) {
      const { stage, leader } = oneVip(seed, machine);
      if (hasApi) stage.stopKubeProxy(leader);
      else stage.cluster.api.goAway(leader, stage.cluster.now);
      stage.cluster.fault("rows", "kube-proxy fails");
      stage.cluster.node(leader).hasDataPlane = false;
      stage.setNotReady(leader);
      stage.expectServed(READINESS_DELAY_MS + 400);
    }
  },
};

const forwardsWhileNotReady: Scenario = {
  name: "a NotReady leader that still forwards keeps its VIPs, also while its speaker restarts",
  run(seed, machine) {
    const { stage, leader } = oneVip(seed, machine);
    const begin = stage.cluster.now;
    stage.setNotReady(leader);
    stage.run(70_000);
    faults.restart(stage.cluster, leader, 1_500, "update");
    stage.run(20_000);
    stage.expectNoMoves(begin);
  },
};

const staleEverywhere: Scenario = {
  name: "a NotReady leader without kube-proxy keeps its VIP until another node has one again",
  run(seed, machine) {
    const { stage, leader, second, third } = oneVip(seed, machine);
    const begin = stage.cluster.now;
    stage.stopKubeProxy(leader, second, third);
    stage.setNotReady(leader);
    stage.run(30_000);
    faults.restart(stage.cluster, leader, 1_500, "update");
    stage.run(30_000);
    stage.expectNoMoves(begin);
    stage.cluster.api.regainKubeProxy(third, stage.cluster.now);
    stage.run(1_000);
    assert.equal(stage.aLeader(), third);
  },
};

const briefEvidence = (["alone", "with all others, and is the last to return"] as const).map(
  (how): Scenario => ({
    name: `a NotReady leader keeps its VIPs if it loses the API server for a while, ${how}`,
    run(seed, machine) {
      const { stage, leader, second, third } = oneVip(seed, machine);
      const begin = stage.cluster.now;
      stage.setNotReady(leader);
      stage.run(20_000);
      if (how !== "alone") faults.loseApi(stage.cluster, [second, third], 30_000, "away");
      faults.loseApi(stage.cluster, [leader], how === "alone" ? 10_000 : 40_000, "away");
      stage.run(60_000);
      stage.expectNoMoves(begin);
    },
  }),
);

const unwillingSuccessor: Scenario = {
  name: "a NotReady leader whose first successor doesn't take the VIP tries the next one",
  run(seed, machine) {
    const { stage, leader, second, third } = oneVip(seed, machine);
    stage.setCandidates(stage.everyoneBut(second));
    stage.run(1_000);
    faults.delayApi(stage.cluster, second, { lagMs: 60_000, ms: 100 });
    const all = stage.everyone();
    stage.setCandidates(all.map((each, id) => ({ ...each, score: Number(id === second) })));
    stage.stopKubeProxy(leader);
    stage.setNotReady(leader);
    stage.run(READINESS_DELAY_MS + 7_000);
    assert.equal(stage.aLeader(), third);
  },
};

const restartWhileNotReady: Scenario = {
  name: "a Node that is NotReady for 8 s keeps its VIPs, also if its speaker restarts meanwhile",
  run(seed, machine) {
    const { stage, leader } = oneVip(seed, machine);
    const begin = stage.cluster.now;
    stage.stopKubeProxy(leader);
    stage.setNotReady(leader);
    faults.restart(stage.cluster, leader, 1_500, "update");
    stage.run(8_000);
    stage.setNotReady();
    stage.run(20_000);
    stage.expectNoMoves(begin);
  },
};

const overruledDuringRestart: Scenario = {
  name: "a speaker that was overruled while it restarted doesn't announce its former VIP",
  run(seed, machine) {
    const { stage, leader } = oneVip(seed, machine);
    stage.stopKubeProxy(leader);
    stage.setNotReady(leader);
    stage.run(READINESS_DELAY_MS - 500);
    const begin = stage.cluster.now;
    faults.restart(stage.cluster, leader, 1_500, "update");
    stage.run(6_000);
    assert.equal(stage.movesSince(begin).length, 1);
  },
};

const notReadyWhileOtherFlaps: Scenario = {
  name: "a NotReady leader hands over in time although the readiness of another Node flaps",
  run(seed, machine) {
    const { stage, leader, second, third } = oneVip(seed, machine);
    stage.stopKubeProxy(leader);
    flapReadiness(stage, third, 20, leader);
    assert.equal(stage.aLeader(), second);
  },
};

const onlyFlappingSuccessor: Scenario = {
  name: "a NotReady leader hands over in the end if the only other Node flaps",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 2, groups: 1, machine });
    const leader = stage.aLeader();
    stage.cluster.fault("order", "preferences or readiness change");
    stage.stopKubeProxy(leader);
    flapReadiness(stage, 1 - leader, 140, leader);
    assert.notEqual(stage.aLeader(), leader);
  },
};

const controlPlaneReturns: Scenario = {
  name: "nothing moves when all Nodes are NotReady, and recover one after another",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, machine });
    const begin = stage.cluster.now;
    stage.stopKubeProxy(0, 1, 2);
    stage.setNotReady(0, 1, 2);
    stage.run(20_000);
    for (const [recovered, left] of [[1, 2], [2], []].entries()) {
      stage.cluster.api.regainKubeProxy(recovered, stage.cluster.now);
      stage.setNotReady(...left);
      stage.run(5_000);
    }
    stage.run(20_000);
    stage.expectNoMoves(begin);
  },
};

const cordon: Scenario = {
  name: "VIPs leave a cordoned node without a gap, and stay away when it's uncordoned",
  run(seed, machine) {
    const { stage, leader } = oneVip(seed, machine);
    stage.setCandidates(
      stage.everyone().map((each, id) => ({ ...each, isCordoned: id === leader })),
    );
    assert.equal(stage.outageMs(500), 0);
    stage.setCandidates(stage.everyone());
    stage.run(5_000);
    assert.notEqual(stage.aLeader(), leader);
  },
};

const mixedDraining: Scenario = {
  name: "while only some speakers have draining, a cordon moves the VIPs of only those, and once",
  run(seed, election = machines["election"]) {
    assert.ok(election !== undefined);
    const machine: MachineFactory = (options, ...rest) =>
      election({ ...options, ignoresCordon: options.node !== nodeName(0) }, ...rest);
    const stage = new Stage({ seed, nodes: 2, groups: 1, machine });
    stage.cluster.fault("order", "preferences or readiness change");
    for (const preferred of [0, 1]) {
      stage.prefer(preferred);
      stage.run(5_000);
      const begin = stage.cluster.now;
      stage.setCandidates(
        stage.everyone().map((each, id) => {
          return id === preferred ? { ...each, score: 1, isCordoned: true } : each;
        }),
      );
      stage.run(30_000);
      const moves = stage.movesSince(begin).map(({ to }) => to);
      assert.deepEqual(moves, preferred === 0 ? [1] : []);
    }
  },
};

const rollingUpdate: Scenario = {
  name: "in a rolling update, a VIP goes to a new pod, but no new pod displaces its leader",
  run(seed, machine) {
    for (const step of [1, 2]) {
      const { stage, leader } = oneVip(seed, machine);
      const updated = (leader + step) % 3;
      const candidates = stage
        .everyone()
        .map((each, id) => ({ ...each, isOutdated: id !== updated }));
      stage.run(NEW_VIP_MS);
      stage.setCandidates(candidates);
      stage.run(1_000);
      assert.equal(stage.aLeader(), leader);
      stage.setCandidates(candidates.filter((_, id) => id !== leader));
      stage.run(1_000);
      assert.equal(stage.aLeader(), updated);
    }
  },
};

/** Gives the VIP these nodes as its tiers, best first, as the Services on a shared IP do. */
function setTiers(stage: Stage, ...nodes: NodeId[]): void {
  stage.setCandidates(
    nodes.map((id, sharedIpPenalty) => ({ node: nodeName(id), score: 0, sharedIpPenalty })),
  );
}

const followsTier: Scenario = {
  name: "a shared VIP follows the node that serves all of its Services, without a gap",
  run(seed, machine) {
    const { stage, leader, second, third } = oneVip(seed, machine);
    stage.run(NEW_VIP_MS);
    stage.cluster.node(second).dataPlaneDelayMs = 1_000;
    setTiers(stage, second, third, leader);
    assert.equal(stage.outageMs(4_000), 0);
    assert.equal(stage.aLeader(), second);
  },
};

const nextTier = (["with", "without"] as const).map((api): Scenario => ({
  name: `a shared VIP fails over to its next tier as fast as any VIP, ${api} the API server`,
  run(seed, machine) {
    for (const step of [1, 2]) {
      const { stage, leader } = oneVip(seed, machine);
      const next = (leader + step) % 3;
      const last = (leader + 3 - step) % 3;
      setTiers(stage, leader, next, last);
      stage.run(1_000);
      if (api === "without") faults.loseApi(stage.cluster, [0, 1, 2], 60_000, "away");
      const begin = stage.cluster.now;
      faults.powerOffForGood(stage.cluster, leader);
      assert.ok(stage.outageMs(10_000) <= 1_350);
      const moves = stage.movesSince(begin).map(({ to }) => to);
      assert.deepEqual(moves, [next]);
    }
  },
}));

const largeStall: Scenario = {
  name: "in a cluster of 20, a VIP is served within 10 s if the first 12 nodes don't know it",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 20, groups: 0, machine });
    const blind = stage.cluster.nodes.slice(0, 12).map(({ id }) => id);
    faults.loseApi(stage.cluster, blind, 60_000, "hung");
    const candidates = stage.everyone().map((each, id) => ({ ...each, score: Number(id < 12) }));
    stage.add(0, candidates);
    stage.untilLed(10_000);
  },
};

const onlyWorker: Scenario = {
  name: "control plane nodes lead only while the only worker can't, and hand over when it's back",
  run(seed, machine) {
    const worker = 3;
    const stage = new Stage({ seed, nodes: 4, machine });
    const { cluster } = stage;
    cluster.fault("order", "preferences or readiness change");
    stage.setCandidates(
      stage.everyone().map((each, id) => ({ ...each, isLastResort: id !== worker })),
    );
    stage.run(4_000);
    assert.deepEqual(new Set(stage.map().values()), new Set([worker]));
    faults.restart(cluster, worker, 10_000, "powerOff");
    stage.expectServed(2_000);
    assert.equal(stage.outageMs(10_000), 0);
    assert.deepEqual(new Set(stage.map().values()), new Set([worker]));
  },
};

export const orderScenarios: readonly Scenario[] = [
  ...duringRestart,
  preferredReturns,
  preferredFlaps,
  preferredLinkFlaps,
  differentPreferences,
  staleCordon,
  blindPreferred,
  suspectSuccessor,
  twoHandovers,
  justReady,
  syncedSuccessor,
  notReady,
  forwardsWhileNotReady,
  staleEverywhere,
  ...briefEvidence,
  unwillingSuccessor,
  restartWhileNotReady,
  overruledDuringRestart,
  notReadyWhileOtherFlaps,
  onlyFlappingSuccessor,
  controlPlaneReturns,
  onlyWorker,
  cordon,
  mixedDraining,
  rollingUpdate,
  followsTier,
  ...nextTier,
  largeStall,
];
