/** Rare sizes of clusters, and failures that happen together. */
import { strict as assert } from "node:assert";
import type { NodeId } from "../events.ts";
import * as faults from "../faults.ts";
import { SECOND } from "../interfaces.ts";
import { type Scenario, Stage } from "./stage.ts";

const FOREVER_MS = 600_000;

function allNodes({ cluster }: Stage): NodeId[] {
  return cluster.nodes.map(({ id }) => id);
}

function allBut(stage: Stage, node: NodeId): NodeId[] {
  return allNodes(stage).filter((id) => id !== node);
}

/** The members that this node has last reported as away or dead. */
function missedBy({ events }: Stage, node: NodeId): string[] {
  const states = new Map<string, string>();
  for (const event of events) {
    if (event.kind === "member" && event.node === node) states.set(event.about, event.state);
  }
  return [...states].filter(([, state]) => state !== "alive").map(([name]) => name);
}

/** The pods of all Services are gone for this time, and then run on these nodes. */
function movePods(stage: Stage, to: readonly NodeId[], gapMs: number): void {
  const { cluster } = stage;
  const rows = cluster.rows();
  const candidates = stage.everyone().filter((_, id) => to.includes(id));
  for (const { address } of rows) cluster.api.remove(address, cluster.now);
  stage.run(gapMs);
  for (const row of rows) cluster.api.upsert({ ...row, candidates }, cluster.now);
}

const largeClusterHeals: Scenario = {
  name: "in a cluster of 44, a node that was cut off from the others finds all of them again",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 44, groups: 5, machine });
    const heal = faults.unplug(stage.cluster, 0, { uplink: true, kind: "partition" });
    stage.run(7_000);
    heal();
    stage.run(4_000);
    assert.deepEqual(missedBy(stage, 0), []);
  },
};

const rebootWithOldClock: Scenario = {
  name: "a node that reboots with a clock that is behind can lead VIPs",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 3, machine });
    const { cluster } = stage;
    faults.stepClock(cluster, 0, -3_600_000);
    faults.restart(cluster, 0, 5_000, "powerOff");
    stage.run(12_000);
    const changed = cluster.fault("rows", "only the rebooted node is a candidate");
    stage.setCandidates(stage.everyoneBut(1, 2));
    stage.run(5_000);
    stage.setCandidates(stage.everyone());
    changed();
    stage.run(10_000);
    const conflicts = stage.events.filter(({ kind }) => kind === "inUse");
    assert.equal(conflicts.length, 0, "members report each other as conflicts");
  },
};

const failbackWithOldClock: Scenario = {
  name: "with failback, a node that reboots with a clock that is behind gets its VIPs back once",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, failback: "rank", machine });
    const node = stage.aLeader();
    faults.stepClock(stage.cluster, node, -3_600_000);
    faults.restart(stage.cluster, node, 5_000, "powerOff");
    stage.expectServed(15_000);
    stage.map();
  },
};

const kernelWithoutSpeaker: Scenario = {
  name: "a node without a speaker whose kernel answers for VIPs doesn't block a new VIP",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 0, offAtStart: [2], machine });
    const { cluster } = stage;
    cluster.perform({ kind: "kernel", host: 2, state: "on" });
    for (const id of allNodes(stage)) cluster.network.quirks.kernelsAnswer.add(id);
    stage.add(0, stage.everyoneBut(2));
    stage.expectServed();
  },
};

const kernelsWithClosedPort: Scenario = {
  name: "with a closed port and kernels that answer for VIPs, each VIP has a leader",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({
      seed,
      nodes: 3,
      groups: 0,
      machine,
      prepare({ network, nodes }) {
        network.firewalled.add(2);
        for (const { id } of nodes) network.quirks.kernelsAnswer.add(id);
      },
    });
    stage.add(0);
    stage.expectServed();
  },
};

const idleMetalLbWithCache: Scenario = {
  name: "beside a MetalLB with other Services, a VIP follows its pod despite ARP suppression",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({
      seed,
      nodes: 3,
      groups: 1,
      machine,
      prepare({ network }) {
        network.quirks.suppressesArp = true;
      },
    });
    const { api, nodes, now } = stage.cluster;
    api.broadcast({ kind: "metalLbNodes", nodes: nodes.map(({ name }) => name) }, now);
    movePods(stage, allBut(stage, stage.aLeader()), 2_000);
    stage.expectServed();
  },
};

const idleMetalLbWithProxy: Scenario = {
  name: "MetalLB on a node without a Herald speaker doesn't turn proxy ARP into a conflict",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 0, offAtStart: [2], machine });
    const { cluster } = stage;
    cluster.network.quirks.proxies.add(cluster.client);
    cluster.api.broadcast({ kind: "metalLbNodes", nodes: [cluster.node(2).name] }, cluster.now);
    stage.add(0, stage.everyoneBut(2));
    stage.expectServed();
  },
};

const overruledWithHigherTerm: Scenario = {
  name: "after a partition of two nodes, one leader remains though the other has no API server",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 2, groups: 1, machine });
    const { cluster } = stage;
    const leader = stage.aLeader();
    const other = 1 - leader;
    faults.loseApi(cluster, [other], FOREVER_MS, "away");
    const heal = faults.partition(cluster, [leader], [other]);
    stage.run(4_000);
    stage.setCandidates(stage.everyoneBut(other));
    stage.run(1_000);
    heal();
    stage.expectServed();
  },
};

const unableLeaderNeverSeen: Scenario = {
  name: "a node that answers ARP but drops IP can't block a VIP after the others restarted",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 1, machine });
    const { cluster } = stage;
    cluster.fault("partition", "a wrong firewall rule");
    cluster.network.ipLost.add(0);
    faults.loseApi(cluster, [0], FOREVER_MS, "away");
    stage.run(6_000);
    for (const id of [1, 2]) {
      faults.restart(cluster, id, 1_000, "update");
      stage.run(5_000);
    }
    stage.expectServed(0, 0);
    movePods(stage, [1, 2], 5_000);
    stage.expectServed();
  },
};

const hostBehindProxy: Scenario = {
  name: "a live host keeps its address, also if a router with proxy ARP replies too",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 0, machine });
    const { cluster } = stage;
    cluster.fault("partition", "another host has the address");
    const address = stage.add(0);
    cluster.network.quirks.proxies.add(cluster.gateway);
    cluster.network.quirks.foreign.set(cluster.client, new Set([address]));
    stage.run(30_000);
    assert.deepEqual(stage.moves, []);
  },
};

const linkLostWithoutApi: Scenario = {
  name: "a leader that loses its link to the VIP's network hands over without the API server",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 0, machine });
    const { cluster } = stage;
    const address = `${SECOND.prefix}200`;
    const candidates = stage.everyone();
    for (const node of cluster.nodes) node.setCarrier(true, cluster.now, SECOND.interface);
    cluster.api.upsert({ address, group: address, candidates }, cluster.now);
    stage.expectServed(2_000, 0);
    faults.loseApi(cluster, allNodes(stage), FOREVER_MS, "away");
    cluster.node(stage.leader(address)).setCarrier(false, cluster.now, SECOND.interface);
    stage.expectServed();
  },
};

const holdOnBusyNodes: Scenario = {
  name: "clients are served 6 s after k3s-killall.sh on the leader, while the others stall",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, machine });
    const leader = stage.aLeader();
    faults.busy(stage.cluster, allBut(stage, leader), { stallMs: 600 });
    faults.killAll(stage.cluster, leader);
    stage.expectServed();
  },
};

const refusedHandover: Scenario = {
  name: "a leader with a stale table doesn't keep offering a VIP to a node that refuses it",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 2, groups: 1, failback: "rank", machine });
    const { cluster } = stage;
    const first = stage.aLeader();
    faults.powerOffForGood(cluster, first);
    stage.run(3_000);
    faults.loseApi(cluster, [1 - first], FOREVER_MS, "away");
    stage.setCandidates(stage.everyoneBut(first));
    faults.comeBack(cluster, first);
    stage.run(30_000);
    const offers = stage.events.filter(({ kind }) => kind === "handingOver");
    assert.ok(offers.length <= 2, `${offers.length} handovers`);
  },
};

const largeClusterLosesMost: Scenario = {
  name: "in a cluster of 40, clients are served 6 s after half of the nodes lost power",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 40, groups: 40, machine });
    for (let id = 0; id < 20; id++) faults.powerOffForGood(stage.cluster, id);
    stage.expectServed(6_000, 0);
  },
};

const largeClusterKillAll: Scenario = {
  name: "with 17 nodes, clients are served 6 s after k3s-killall.sh, and an update moves nothing",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 17, groups: 30, machine });
    const killed = stage.aLeader();
    faults.killAll(stage.cluster, killed);
    stage.expectServed(6_000, 0);
    const begin = stage.cluster.now;
    for (const id of allBut(stage, killed).slice(0, 6)) {
      faults.restart(stage.cluster, id, 1_000, "update");
      stage.expectServed(50, 2_500);
    }
    stage.expectNoMoves(begin);
  },
};

const updates = (["fast", "default", "calm"] as const).flatMap((profile) =>
  [2, 3].map((nodes): Scenario => ({
    name: `with ${nodes} nodes, no gateway, and the profile ${profile}, an update moves nothing`,
    seeds: [1],
    run(seed, machine) {
      const stage = new Stage({ seed, nodes, profile, isBare: true, failback: "rank", machine });
      const begin = stage.cluster.now;
      for (const id of allNodes(stage)) {
        faults.restart(stage.cluster, id, 6_000, "update");
        stage.run(7_200);
      }
      stage.run(4_000);
      stage.expectNoMoves(begin);
      stage.map();
    },
  })),
);

const updateWithClosedPort: Scenario = {
  name: "a Local pod that moves to a node with a closed port is served, also with ARP suppression",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({
      seed,
      nodes: 3,
      machine,
      prepare({ network }) {
        network.firewalled.add(2);
        network.quirks.suppressesArp = true;
      },
    });
    stage.cluster.fault("partition", "a closed port");
    stage.setCandidates(stage.everyoneBut(0, 1));
    stage.expectServed();
    stage.setCandidates(stage.everyoneBut(2));
    stage.expectServed();
  },
};

const silentLeaderMovesPod: Scenario = {
  name: "a pod that leaves a leader with a closed port and no API server is served",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 1, machine });
    const { cluster } = stage;
    const leader = stage.aLeader();
    cluster.fault("partition", "a firewall that lets only ping through");
    cluster.network.firewalled.add(leader);
    faults.loseApi(cluster, [leader], FOREVER_MS, "away");
    stage.run(10_000);
    stage.setCandidates(stage.everyoneBut(leader));
    stage.expectServed();
  },
};

const groupsMergeAndSplit: Scenario = {
  name: "groups that merge and split stay served",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 6, machine });
    const { cluster } = stage;
    const rows = cluster.rows();
    cluster.fault("rows", "Services share addresses");
    faults.delayApi(cluster, 1, { lagMs: 1_500, ms: 30_000 });
    for (const group of [rows[0]?.address, rows[3]?.address, undefined]) {
      for (const row of rows) {
        cluster.api.upsert({ ...row, group: group ?? row.address }, cluster.now);
      }
      stage.expectServed(2_000);
    }
  },
};

const lossyLinks: Scenario = {
  name: "with 20% loss, nothing moves within a minute",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 2, machine });
    const begin = stage.cluster.now;
    faults.degrade(stage.cluster, { loss: 0.2 });
    stage.run(60_000);
    stage.expectNoMoves(begin);
  },
};

const threeNodesOneDead: Scenario = {
  name: "with one of four nodes off, clients are served after a leader begins to drop IP",
  seeds: [1],
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 4, machine });
    const { cluster } = stage;
    faults.powerOffForGood(cluster, 3);
    stage.run(60_000);
    cluster.fault("partition", "a wrong firewall rule");
    cluster.network.ipLost.add(0);
    faults.loseApi(cluster, [0], FOREVER_MS, "hung");
    stage.expectServed(7_000);
  },
};

const switchReboots: Scenario = {
  name: "nothing moves when a switch reboots, and its ports begin to forward one after another",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, machine });
    const { cluster } = stage;
    const begin = cluster.now;
    const plugs = allNodes(stage).map((id) => faults.unplug(cluster, id, { carrier: true }));
    stage.run(20_000);
    for (const plug of plugs) {
      plug();
      stage.run(200);
    }
    stage.expectServed();
    stage.expectNoMoves(begin);
  },
};

export const edgeScenarios: readonly Scenario[] = [
  largeClusterHeals,
  rebootWithOldClock,
  failbackWithOldClock,
  kernelWithoutSpeaker,
  kernelsWithClosedPort,
  idleMetalLbWithCache,
  idleMetalLbWithProxy,
  overruledWithHigherTerm,
  unableLeaderNeverSeen,
  hostBehindProxy,
  linkLostWithoutApi,
  holdOnBusyNodes,
  refusedHandover,
  largeClusterLosesMost,
  largeClusterKillAll,
  ...updates,
  updateWithClosedPort,
  silentLeaderMovesPod,
  groupsMergeAndSplit,
  lossyLinks,
  threeNodesOneDead,
  switchReboots,
];
