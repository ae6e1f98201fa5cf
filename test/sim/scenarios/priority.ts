/** Scenarios about the priority of nodes: preferences, readiness, cordons, and rolling updates. */

import { strict as assert } from "node:assert";
import { NEW_VIP_MS, READINESS_DELAY_MS } from "../../../speaker/election/timing.ts";
import type { ElectorFactory } from "../cluster.ts";
import { electors } from "../electors.ts";
import { type NodeId, nodeName } from "../events.ts";
import * as faults from "../faults.ts";
import { type Scenario, Fixture } from "./fixture.ts";

/** A cluster with one VIP, its leader, and the two other nodes. */
interface OneVip {
  readonly fixture: Fixture;
  readonly leader: NodeId;
  readonly second: NodeId;
  readonly third: NodeId;
}

function oneVip(...[seed, elector]: Parameters<Scenario["run"]>): OneVip {
  const fixture = new Fixture({ seed, nodes: 3, groups: 1, elector });
  const leader = fixture.anyLeader();
  fixture.cluster.fault("order", "preferences or readiness change");
  return { fixture, leader, second: (leader + 1) % 3, third: (leader + 2) % 3 };
}

/**
 * Toggles the Node's readiness every 10 s for `seconds`, and expects that clients are served. The
 * Nodes in `always` are NotReady all the time.
 */
function flapReadiness(fixture: Fixture, node: NodeId, seconds: number, ...always: NodeId[]): void {
  for (let second = 0; second < seconds; second += 10) {
    fixture.setNotReady(...always, ...(second % 20 === 0 ? [node] : []));
    fixture.expectServed(0, 9_950);
  }
}

const duringRestart = (["the leader", "the preferred node"] as const).map((who): Scenario => ({
  name: `a new preference counts although the speaker of ${who} restarts meanwhile`,
  run(seed, elector) {
    const { fixture, leader, second } = oneVip(seed, elector);
    faults.restart(fixture.cluster, who === "the leader" ? leader : second, 3_000, "update");
    fixture.run(1_000);
    fixture.prefer(second);
    fixture.run(4_000);
    assert.equal(fixture.anyLeader(), second);
  },
}));

const preferredReturns: Scenario = {
  name: "a preferred node takes its VIP back once it's Ready and forwards it, without a gap",
  run(seed, elector) {
    const { fixture, leader } = oneVip(seed, elector);
    fixture.prefer(leader);
    faults.powerOffForGood(fixture.cluster, leader);
    fixture.setNotReady(leader);
    fixture.run(20_000);
    fixture.cluster.node(leader).dataPlaneDelayMs = 2_000;
    faults.comeBack(fixture.cluster, leader);
    fixture.expectServed(0, 20_000);
    fixture.setNotReady();
    fixture.expectServed(0, READINESS_DELAY_MS + 1_500);
    assert.notEqual(fixture.anyLeader(), leader);
    assert.equal(fixture.outageMs(1_500), 0);
    assert.equal(fixture.anyLeader(), leader);
  },
};

const preferredFlaps: Scenario = {
  name: "a preferred node whose readiness flaps moves its VIP at most once a minute",
  seeds: [1],
  run(seed, elector) {
    const { fixture, leader } = oneVip(seed, elector);
    fixture.prefer(leader);
    fixture.stopKubeProxy(leader);
    const begin = fixture.cluster.now;
    flapReadiness(fixture, leader, 180);
    assert.ok(fixture.movesSince(begin).length <= 3);
  },
};

const preferredLinkFlaps: Scenario = {
  name: "each time that the link of a preferred node fails, clients wait only for the failover",
  run(seed, elector) {
    const { fixture, leader } = oneVip(seed, elector);
    fixture.prefer(leader);
    for (const downMs of [2_000, 6_000, 3_000]) {
      const plugIn = faults.unplug(fixture.cluster, leader, { carrier: true });
      assert.ok(fixture.outageMs(downMs) <= 1_350);
      plugIn();
      assert.ok(fixture.outageMs(3_500) <= 350);
      assert.equal(fixture.anyLeader(), leader);
    }
  },
};

const differentPreferences: Scenario = {
  name: "two nodes that see different preferences don't pass a VIP back and forth",
  run(seed, elector) {
    const { fixture, leader, second } = oneVip(seed, elector);
    fixture.prefer(leader);
    fixture.run(1_000);
    const begin = fixture.cluster.now;
    faults.delayApi(fixture.cluster, second, { lagMs: 1_000, ms: 100 });
    fixture.prefer(second);
    fixture.run(5_000);
    assert.equal(fixture.movesSince(begin).length, 1);
  },
};

const staleCordon: Scenario = {
  name: "a node without the API server doesn't act on the cordon that it remembers",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, groups: 1, elector });
    const cordon = (node: NodeId): void =>
      fixture.setCandidates(
        fixture.everyone().map((each, id) => ({ ...each, isCordoned: id === node })),
      );
    fixture.cluster.fault("order", "preferences or readiness change");
    cordon(0);
    fixture.run(4_000);
    faults.loseApi(fixture.cluster, [0], 60_000, "away");
    const begin = fixture.cluster.now;
    cordon(1);
    fixture.run(20_000);
    assert.equal(fixture.movesSince(begin).length, 1);
  },
};

const preferredWithoutApi: Scenario = {
  name: "a VIP isn't handed to a preferred node that can't know that it's a candidate",
  run(seed, elector) {
    const { fixture, leader, second } = oneVip(seed, elector);
    fixture.setCandidates(fixture.everyoneBut(second));
    fixture.run(1_000);
    faults.loseApi(fixture.cluster, [second], 60_000, "away");
    fixture.run(1_000);
    fixture.prefer(second);
    fixture.run(10_000);
    assert.equal(fixture.anyLeader(), leader);
    assert.ok(fixture.events.every(({ kind }) => kind !== "handingOver"));
  },
};

const suspectSuccessor: Scenario = {
  name: "a VIP follows its pod to a node whose speaker answers",
  run(seed, elector) {
    const { fixture, leader, second } = oneVip(seed, elector);
    faults.killForGood(fixture.cluster, second);
    fixture.run(600);
    const others = fixture
      .everyone()
      .map((each, id) => ({ ...each, score: Number(id === second) }));
    fixture.setCandidates(others.filter((_, id) => id !== leader));
    fixture.expectServed(100);
  },
};

const twoHandovers: Scenario = {
  name: "two handovers in a row leave no gap while the data planes are slow",
  run(seed, elector) {
    const { fixture, second, third } = oneVip(seed, elector);
    for (const node of fixture.cluster.nodes) node.dataPlaneDelayMs = 2_500;
    fixture.prefer(second);
    fixture.run(500);
    fixture.prefer(third);
    assert.equal(fixture.outageMs(6_000), 0);
    assert.equal(fixture.anyLeader(), third);
  },
};

const justReady: Scenario = {
  name: "a failover prefers a Node that has just become Ready to one that is NotReady",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, elector });
    fixture.cluster.fault("rows", "two Nodes are NotReady");
    fixture.stopKubeProxy(1, 2);
    fixture.setNotReady(1, 2);
    fixture.run(20_000);
    fixture.cluster.node(2).hasDataPlane = false;
    fixture.setNotReady(2);
    faults.powerOffForGood(fixture.cluster, 0);
    fixture.expectServed(1_400);
  },
};

const syncedSuccessor: Scenario = {
  name: "a VIP follows its pod to a node that knows of the pod",
  run(seed, elector) {
    const { fixture, leader, second, third } = oneVip(seed, elector);
    fixture.setCandidates(fixture.everyoneBut(second, third));
    fixture.run(1_000);
    faults.loseApi(fixture.cluster, [second], 60_000, "away");
    fixture.run(1_000);
    const others = fixture
      .everyone()
      .map((each, id) => ({ ...each, score: Number(id === second) }));
    fixture.setCandidates(others.filter((_, id) => id !== leader));
    fixture.expectServed(100);
  },
};

const notReady: Scenario = {
  name: "a leader hands over 15 s after it's NotReady without kube-proxy or the API server",
  run(seed, elector) {
    for (const hasApi of [true, false]) {
      const { fixture, leader } = oneVip(seed, elector);
      if (hasApi) fixture.stopKubeProxy(leader);
      else fixture.cluster.api.disconnect(leader, fixture.cluster.now);
      fixture.cluster.fault("rows", "kube-proxy stops");
      fixture.cluster.node(leader).hasDataPlane = false;
      fixture.setNotReady(leader);
      fixture.expectServed(READINESS_DELAY_MS + 400);
    }
  },
};

const forwardsWhileNotReady: Scenario = {
  name: "a NotReady leader that still forwards keeps its VIPs, also while its speaker restarts",
  run(seed, elector) {
    const { fixture, leader } = oneVip(seed, elector);
    const begin = fixture.cluster.now;
    fixture.setNotReady(leader);
    fixture.run(70_000);
    faults.restart(fixture.cluster, leader, 1_500, "update");
    fixture.run(20_000);
    fixture.expectNoMoves(begin);
  },
};

const staleEverywhere: Scenario = {
  name: "a NotReady leader without kube-proxy keeps its VIP until another node has one again",
  run(seed, elector) {
    const { fixture, leader, second, third } = oneVip(seed, elector);
    const begin = fixture.cluster.now;
    fixture.stopKubeProxy(leader, second, third);
    fixture.setNotReady(leader);
    fixture.run(30_000);
    faults.restart(fixture.cluster, leader, 1_500, "update");
    fixture.run(30_000);
    fixture.expectNoMoves(begin);
    fixture.cluster.api.regainKubeProxy(third, fixture.cluster.now);
    fixture.run(1_000);
    assert.equal(fixture.anyLeader(), third);
  },
};

const preferredButStale: Scenario = {
  name: "a NotReady leader with stale rules doesn't yield to a preferred node that is no better",
  run(seed, elector) {
    const { fixture, leader, second, third } = oneVip(seed, elector);
    const begin = fixture.cluster.now;
    fixture.stopKubeProxy(leader, second, third);
    fixture.setNotReady(leader, second);
    fixture.run(20_000);
    fixture.prefer(second);
    fixture.run(20_000);
    fixture.expectNoMoves(begin);
  },
};

const briefEvidence = (["alone", "with all others, and is the last to return"] as const).map(
  (how): Scenario => ({
    name: `a NotReady leader keeps its VIPs if it loses the API server for a while, ${how}`,
    run(seed, elector) {
      const { fixture, leader, second, third } = oneVip(seed, elector);
      const begin = fixture.cluster.now;
      fixture.setNotReady(leader);
      fixture.run(20_000);
      if (how !== "alone") faults.loseApi(fixture.cluster, [second, third], 30_000, "away");
      faults.loseApi(fixture.cluster, [leader], how === "alone" ? 10_000 : 40_000, "away");
      fixture.run(60_000);
      fixture.expectNoMoves(begin);
    },
  }),
);

const unwillingSuccessor: Scenario = {
  name: "a NotReady leader whose first successor doesn't take the VIP tries the next one",
  run(seed, elector) {
    const { fixture, leader, second, third } = oneVip(seed, elector);
    fixture.setCandidates(fixture.everyoneBut(second));
    fixture.run(1_000);
    faults.delayApi(fixture.cluster, second, { lagMs: 60_000, ms: 100 });
    const all = fixture.everyone();
    fixture.setCandidates(all.map((each, id) => ({ ...each, score: Number(id === second) })));
    fixture.stopKubeProxy(leader);
    fixture.setNotReady(leader);
    fixture.run(READINESS_DELAY_MS + 7_000);
    assert.equal(fixture.anyLeader(), third);
  },
};

const restartWhileNotReady: Scenario = {
  name: "a Node that is NotReady for 8 s keeps its VIPs, also if its speaker restarts meanwhile",
  run(seed, elector) {
    const { fixture, leader } = oneVip(seed, elector);
    const begin = fixture.cluster.now;
    fixture.stopKubeProxy(leader);
    fixture.setNotReady(leader);
    faults.restart(fixture.cluster, leader, 1_500, "update");
    fixture.run(8_000);
    fixture.setNotReady();
    fixture.run(20_000);
    fixture.expectNoMoves(begin);
  },
};

const preemptedDuringRestart: Scenario = {
  name: "a speaker that was preempted while it restarted doesn't announce its former VIP",
  run(seed, elector) {
    const { fixture, leader } = oneVip(seed, elector);
    fixture.stopKubeProxy(leader);
    fixture.setNotReady(leader);
    fixture.run(READINESS_DELAY_MS - 500);
    const begin = fixture.cluster.now;
    faults.restart(fixture.cluster, leader, 1_500, "update");
    fixture.run(6_000);
    assert.equal(fixture.movesSince(begin).length, 1);
  },
};

const notReadyWhileOtherFlaps: Scenario = {
  name: "a NotReady leader hands over in time although the readiness of another Node flaps",
  run(seed, elector) {
    const { fixture, leader, second, third } = oneVip(seed, elector);
    fixture.stopKubeProxy(leader);
    flapReadiness(fixture, third, 20, leader);
    assert.equal(fixture.anyLeader(), second);
  },
};

const onlyFlappingSuccessor: Scenario = {
  name: "a NotReady leader hands over in the end if the only other Node flaps",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, groups: 1, elector });
    const leader = fixture.anyLeader();
    fixture.cluster.fault("order", "preferences or readiness change");
    fixture.stopKubeProxy(leader);
    flapReadiness(fixture, 1 - leader, 140, leader);
    assert.notEqual(fixture.anyLeader(), leader);
  },
};

const controlPlaneReturns: Scenario = {
  name: "nothing moves when all Nodes are NotReady, and recover one after another",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, elector });
    const begin = fixture.cluster.now;
    fixture.stopKubeProxy(0, 1, 2);
    fixture.setNotReady(0, 1, 2);
    fixture.run(20_000);
    for (const [recovered, left] of [[1, 2], [2], []].entries()) {
      fixture.cluster.api.regainKubeProxy(recovered, fixture.cluster.now);
      fixture.setNotReady(...left);
      fixture.run(5_000);
    }
    fixture.run(20_000);
    fixture.expectNoMoves(begin);
  },
};

const cordon: Scenario = {
  name: "VIPs leave a cordoned node without a gap, and stay away when it's uncordoned",
  run(seed, elector) {
    const { fixture, leader } = oneVip(seed, elector);
    fixture.setCandidates(
      fixture.everyone().map((each, id) => ({ ...each, isCordoned: id === leader })),
    );
    assert.equal(fixture.outageMs(500), 0);
    fixture.setCandidates(fixture.everyone());
    fixture.run(5_000);
    assert.notEqual(fixture.anyLeader(), leader);
  },
};

const mixedDraining: Scenario = {
  name: "while only some speakers have draining, a cordon moves the VIPs of only those, and once",
  run(seed, election = electors["election"]) {
    assert.ok(election !== undefined);
    const elector: ElectorFactory = (options, ...rest) =>
      election({ ...options, ignoresCordon: options.node !== nodeName(0) }, ...rest);
    const fixture = new Fixture({ seed, nodes: 2, groups: 1, elector });
    fixture.cluster.fault("order", "preferences or readiness change");
    for (const preferred of [0, 1]) {
      fixture.prefer(preferred);
      fixture.run(5_000);
      const begin = fixture.cluster.now;
      fixture.setCandidates(
        fixture.everyone().map((each, id) => {
          return id === preferred ? { ...each, score: 1, isCordoned: true } : each;
        }),
      );
      fixture.run(30_000);
      const moves = fixture.movesSince(begin).map(({ to }) => to);
      assert.deepEqual(moves, preferred === 0 ? [1] : []);
    }
  },
};

const rollingUpdate: Scenario = {
  name: "in a rolling update, a VIP goes to a new pod, but no new pod displaces its leader",
  run(seed, elector) {
    for (const step of [1, 2]) {
      const { fixture, leader } = oneVip(seed, elector);
      const updated = (leader + step) % 3;
      const candidates = fixture
        .everyone()
        .map((each, id) => ({ ...each, isOutdated: id !== updated }));
      fixture.run(NEW_VIP_MS);
      fixture.setCandidates(candidates);
      fixture.run(1_000);
      assert.equal(fixture.anyLeader(), leader);
      fixture.setCandidates(candidates.filter((_, id) => id !== leader));
      fixture.run(1_000);
      assert.equal(fixture.anyLeader(), updated);
    }
  },
};

/**
 * Gives the VIP these candidates with a growing shared IP penalty, so that the first is best. A
 * node has a penalty if it can't serve all Services on a shared IP.
 */
function setPenalties(fixture: Fixture, ...nodes: NodeId[]): void {
  fixture.setCandidates(
    nodes.map((id, servingPenalty) => ({ node: nodeName(id), score: 0, servingPenalty })),
  );
}

const followsPenalty: Scenario = {
  name: "a shared VIP follows the node that serves all of its Services, without a gap",
  run(seed, elector) {
    const { fixture, leader, second, third } = oneVip(seed, elector);
    fixture.run(NEW_VIP_MS);
    fixture.cluster.node(second).dataPlaneDelayMs = 1_000;
    setPenalties(fixture, second, third, leader);
    assert.equal(fixture.outageMs(4_000), 0);
    assert.equal(fixture.anyLeader(), second);
  },
};

const nextPenalty = (["with", "without"] as const).map((api): Scenario => ({
  name: `a shared VIP fails over to the next best node as fast as any VIP, ${api} the API server`,
  run(seed, elector) {
    for (const step of [1, 2]) {
      const { fixture, leader } = oneVip(seed, elector);
      const next = (leader + step) % 3;
      const last = (leader + 3 - step) % 3;
      setPenalties(fixture, leader, next, last);
      fixture.run(1_000);
      if (api === "without") faults.loseApi(fixture.cluster, [0, 1, 2], 60_000, "away");
      const begin = fixture.cluster.now;
      faults.powerOffForGood(fixture.cluster, leader);
      assert.ok(fixture.outageMs(10_000) <= 1_350);
      const moves = fixture.movesSince(begin).map(({ to }) => to);
      assert.deepEqual(moves, [next]);
    }
  },
}));

const largeStall: Scenario = {
  name: "in a cluster of 20, a VIP is served within 10 s if the first 12 nodes don't know it",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 20, groups: 0, elector });
    const blind = fixture.cluster.nodes.slice(0, 12).map(({ id }) => id);
    faults.loseApi(fixture.cluster, blind, 60_000, "hung");
    const candidates = fixture.everyone().map((each, id) => ({ ...each, score: Number(id < 12) }));
    fixture.addVip(0, candidates);
    fixture.untilLed(10_000);
  },
};

const onlyWorker: Scenario = {
  name: "control plane nodes lead only while the only worker can't, and hand over when it's back",
  run(seed, elector) {
    const worker = 3;
    const fixture = new Fixture({ seed, nodes: 4, elector });
    const { cluster } = fixture;
    cluster.fault("order", "preferences or readiness change");
    fixture.setCandidates(
      fixture.everyone().map((each, id) => ({ ...each, isLastResort: id !== worker })),
    );
    fixture.run(4_000);
    assert.deepEqual(new Set(fixture.leaderByVip().values()), new Set([worker]));
    faults.restart(cluster, worker, 10_000, "powerOff");
    fixture.expectServed(2_000);
    assert.equal(fixture.outageMs(10_000), 0);
    assert.deepEqual(new Set(fixture.leaderByVip().values()), new Set([worker]));
  },
};

/** The scenarios that check which node gets a VIP, and when it may preempt the leader. */
export const priorityScenarios: readonly Scenario[] = [
  ...duringRestart,
  preferredReturns,
  preferredFlaps,
  preferredLinkFlaps,
  differentPreferences,
  staleCordon,
  preferredWithoutApi,
  suspectSuccessor,
  twoHandovers,
  justReady,
  syncedSuccessor,
  notReady,
  forwardsWhileNotReady,
  staleEverywhere,
  preferredButStale,
  ...briefEvidence,
  unwillingSuccessor,
  restartWhileNotReady,
  preemptedDuringRestart,
  notReadyWhileOtherFlaps,
  onlyFlappingSuccessor,
  controlPlaneReturns,
  onlyWorker,
  cordon,
  mixedDraining,
  rollingUpdate,
  followsPenalty,
  ...nextPenalty,
  largeStall,
];
