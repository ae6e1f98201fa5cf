/** Scenarios with unusual cluster sizes, and with faults that happen together. */
import { strict as assert } from "node:assert";
import type { NodeId } from "../events.ts";
import * as faults from "../faults.ts";
import { SECOND } from "../interfaces.ts";
import { type Scenario, Fixture } from "./fixture.ts";

const FOREVER_MS = 600_000;

function allNodes({ cluster }: Fixture): NodeId[] {
  return cluster.nodes.map(({ id }) => id);
}

function allBut(fixture: Fixture, node: NodeId): NodeId[] {
  return allNodes(fixture).filter((id) => id !== node);
}

/** The members that this node has last reported as away or dead. */
function missedBy({ events }: Fixture, node: NodeId): string[] {
  const states = new Map<string, string>();
  for (const event of events) {
    if (event.kind === "member" && event.node === node) states.set(event.about, event.state);
  }
  return [...states].filter(([, state]) => state !== "alive").map(([name]) => name);
}

/** Deletes the pods of all Services, and after `gapMs` starts new ones on the nodes `to`. */
function movePods(fixture: Fixture, to: readonly NodeId[], gapMs: number): void {
  const { cluster } = fixture;
  const rows = cluster.rows();
  const candidates = fixture.everyone().filter((_, id) => to.includes(id));
  for (const { address } of rows) cluster.api.remove(address, cluster.now);
  fixture.run(gapMs);
  for (const row of rows) cluster.api.upsert({ ...row, candidates }, cluster.now);
}

const largeClusterHeals: Scenario = {
  name: "in a cluster of 44, a node that was partitioned from the others finds all of them again",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 44, groups: 5, elector });
    const heal = faults.unplug(fixture.cluster, 0, { uplink: true, kind: "partition" });
    fixture.run(7_000);
    heal();
    fixture.run(4_000);
    assert.deepEqual(missedBy(fixture, 0), []);
  },
};

const rebootWithOldClock: Scenario = {
  name: "a node that reboots with a clock that is behind can lead VIPs",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 3, elector });
    const { cluster } = fixture;
    faults.stepClock(cluster, 0, -3_600_000);
    faults.restart(cluster, 0, 5_000, "powerOff");
    fixture.run(12_000);
    const changed = cluster.fault("rows", "only the rebooted node is a candidate");
    fixture.setCandidates(fixture.everyoneBut(1, 2));
    fixture.run(5_000);
    fixture.setCandidates(fixture.everyone());
    changed();
    fixture.run(10_000);
    const conflicts = fixture.events.filter(({ kind }) => kind === "inUse");
    assert.equal(conflicts.length, 0, "members report each other as conflicts");
  },
};

const failbackWithOldClock: Scenario = {
  name: "with failback, a node that reboots with a clock that is behind gets its VIPs back once",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, failback: "rank", elector });
    const node = fixture.anyLeader();
    faults.stepClock(fixture.cluster, node, -3_600_000);
    faults.restart(fixture.cluster, node, 5_000, "powerOff");
    fixture.expectServed(15_000);
    fixture.leaderByVip();
  },
};

const kernelWithoutSpeaker: Scenario = {
  name: "a node without a speaker whose kernel answers for VIPs doesn't block a new VIP",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, offAtStart: [2], elector });
    const { cluster } = fixture;
    cluster.perform({ kind: "kernel", host: 2, state: "on" });
    for (const id of allNodes(fixture)) cluster.network.arp.kernelsAnswer.add(id);
    fixture.addVip(0, fixture.everyoneBut(2));
    fixture.expectServed();
  },
};

const kernelsWithClosedPort: Scenario = {
  name: "with a closed port and kernels that answer for VIPs, each VIP has a leader",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({
      seed,
      nodes: 3,
      groups: 0,
      elector,
      prepare({ network, nodes }) {
        network.firewalled.add(2);
        for (const { id } of nodes) network.arp.kernelsAnswer.add(id);
      },
    });
    fixture.addVip(0);
    fixture.expectServed();
  },
};

const idleMetalLbWithCache: Scenario = {
  name: "beside a MetalLB with other Services, a VIP follows its pod despite ARP suppression",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({
      seed,
      nodes: 3,
      groups: 1,
      elector,
      prepare({ network }) {
        network.arp.suppressesArp = true;
      },
    });
    const { api, nodes, now } = fixture.cluster;
    api.broadcast({ kind: "metalLbNodes", nodes: nodes.map(({ name }) => name) }, now);
    movePods(fixture, allBut(fixture, fixture.anyLeader()), 2_000);
    fixture.expectServed();
  },
};

const idleMetalLbWithProxy: Scenario = {
  name: "MetalLB on a node without a Herald speaker doesn't turn proxy ARP into a conflict",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, offAtStart: [2], elector });
    const { cluster } = fixture;
    cluster.network.arp.proxies.add(cluster.client);
    cluster.api.broadcast({ kind: "metalLbNodes", nodes: [cluster.node(2).name] }, cluster.now);
    fixture.addVip(0, fixture.everyoneBut(2));
    fixture.expectServed();
  },
};

const preemptedAfterPause: Scenario = {
  name: "after a pause, the only candidate replaces a leader that doesn't know that it isn't one",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 1, elector });
    const leader = fixture.anyLeader();
    const others = allBut(fixture, leader);
    faults.loseApi(fixture.cluster, others, FOREVER_MS, "away");
    fixture.setCandidates(fixture.everyoneBut(...others));
    fixture.run(1_000);
    faults.pauseMachine(fixture.cluster, leader, 3_000);
    fixture.run(3_000);
    fixture.expectServed();
  },
};

const preemptedWithHigherTerm: Scenario = {
  name: "after a partition, one leader remains though the other has no API server",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, groups: 1, elector });
    const { cluster } = fixture;
    const leader = fixture.anyLeader();
    const [companion = 0, ...others] = allBut(fixture, leader);
    faults.loseApi(cluster, others, FOREVER_MS, "away");
    const heal = faults.partition(cluster, [leader, companion], others);
    fixture.run(4_000);
    fixture.setCandidates(fixture.everyoneBut(companion, ...others));
    fixture.run(1_000);
    heal();
    fixture.expectServed();
  },
};

const unableLeaderNeverSeen: Scenario = {
  name: "a node that answers ARP but drops IP can't block a VIP after the others restarted",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 1, elector });
    const { cluster } = fixture;
    cluster.fault("partition", "a wrong firewall rule");
    cluster.network.ipLost.add(0);
    faults.loseApi(cluster, [0], FOREVER_MS, "away");
    fixture.run(6_000);
    for (const id of [1, 2]) {
      faults.restart(cluster, id, 1_000, "update");
      fixture.run(5_000);
    }
    fixture.expectServed(0, 0);
    movePods(fixture, [1, 2], 5_000);
    fixture.expectServed();
  },
};

const hostBehindProxy: Scenario = {
  name: "a live host keeps its address, also if a router with proxy ARP replies too",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const { cluster } = fixture;
    cluster.fault("partition", "another host has the address");
    const address = fixture.addVip(0);
    cluster.network.arp.proxies.add(cluster.gateway);
    cluster.network.arp.foreignIps.set(cluster.client, new Set([address]));
    fixture.run(30_000);
    assert.deepEqual(fixture.moves, []);
  },
};

const linkLostWithoutApi: Scenario = {
  name: "a leader that loses its link to the VIP's network hands over without the API server",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const { cluster } = fixture;
    const address = `${SECOND.prefix}200`;
    const candidates = fixture.everyone();
    for (const node of cluster.nodes) node.setCarrier(true, cluster.now, SECOND.interface);
    cluster.api.upsert({ address, group: address, candidates }, cluster.now);
    fixture.expectServed(2_000, 0);
    faults.loseApi(cluster, allNodes(fixture), FOREVER_MS, "away");
    cluster.node(fixture.leader(address)).setCarrier(false, cluster.now, SECOND.interface);
    fixture.expectServed();
  },
};

const killAllOnBusyNodes: Scenario = {
  name: "clients are served 6 s after k3s-killall.sh on the leader, while the others stall",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, elector });
    const leader = fixture.anyLeader();
    faults.overload(fixture.cluster, allBut(fixture, leader), { stallMs: 600 });
    faults.killAll(fixture.cluster, leader);
    fixture.expectServed();
  },
};

const refusedHandover: Scenario = {
  name: "a leader with a stale table doesn't keep offering a VIP to a node that refuses it",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, groups: 1, failback: "rank", elector });
    const { cluster } = fixture;
    const first = fixture.anyLeader();
    faults.powerOffForGood(cluster, first);
    fixture.run(3_000);
    faults.loseApi(cluster, [1 - first], FOREVER_MS, "away");
    fixture.setCandidates(fixture.everyoneBut(first));
    faults.comeBack(cluster, first);
    fixture.run(30_000);
    const offers = fixture.events.filter(({ kind }) => kind === "handingOver");
    assert.ok(offers.length <= 2, `${offers.length} handovers`);
  },
};

const largeClusterLosesMost: Scenario = {
  name: "in a cluster of 40, clients are served 6 s after half of the nodes lost power",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 40, groups: 40, elector });
    for (let id = 0; id < 20; id++) faults.powerOffForGood(fixture.cluster, id);
    fixture.expectServed(6_000, 0);
  },
};

const largeClusterKillAll: Scenario = {
  name: "with 17 nodes, clients are served 6 s after k3s-killall.sh, and an update moves nothing",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 17, groups: 30, elector });
    const killed = fixture.anyLeader();
    faults.killAll(fixture.cluster, killed);
    fixture.expectServed(6_000, 0);
    const begin = fixture.cluster.now;
    for (const id of allBut(fixture, killed).slice(0, 6)) {
      faults.restart(fixture.cluster, id, 1_000, "update");
      fixture.expectServed(50, 2_500);
    }
    fixture.expectNoMoves(begin);
  },
};

const updates = (["fast", "default", "calm"] as const).flatMap((profile) =>
  [2, 3].map((nodes): Scenario => ({
    name: `with ${nodes} nodes, no gateway, and the profile ${profile}, an update moves nothing`,
    seeds: [1],
    run(seed, elector) {
      const fixture = new Fixture({
        seed,
        nodes,
        profile,
        isSilent: true,
        failback: "rank",
        elector,
      });
      const begin = fixture.cluster.now;
      for (const id of allNodes(fixture)) {
        faults.restart(fixture.cluster, id, 6_000, "update");
        fixture.run(7_200);
      }
      fixture.run(4_000);
      fixture.expectNoMoves(begin);
      fixture.leaderByVip();
    },
  })),
);

const updateWithClosedPort: Scenario = {
  name: "a Local pod that moves to a node with a closed port is served, also with ARP suppression",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({
      seed,
      nodes: 3,
      elector,
      prepare({ network }) {
        network.firewalled.add(2);
        network.arp.suppressesArp = true;
      },
    });
    fixture.cluster.fault("partition", "a closed port");
    fixture.setCandidates(fixture.everyoneBut(0, 1));
    fixture.expectServed();
    fixture.setCandidates(fixture.everyoneBut(2));
    fixture.expectServed();
  },
};

const silentLeaderMovesPod: Scenario = {
  name: "a pod that leaves a leader with a closed port and no API server is served",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 1, elector });
    const { cluster } = fixture;
    const leader = fixture.anyLeader();
    cluster.fault("partition", "a firewall that lets only ping through");
    cluster.network.firewalled.add(leader);
    faults.loseApi(cluster, [leader], FOREVER_MS, "away");
    fixture.run(10_000);
    fixture.setCandidates(fixture.everyoneBut(leader));
    fixture.expectServed();
  },
};

const groupsMergeAndSplit: Scenario = {
  name: "groups that merge and split stay served",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 6, elector });
    const { cluster } = fixture;
    const rows = cluster.rows();
    cluster.fault("rows", "Services share addresses");
    faults.delayApi(cluster, 1, { lagMs: 1_500, ms: 30_000 });
    for (const group of [rows[0]?.address, rows[3]?.address, undefined]) {
      for (const row of rows) {
        cluster.api.upsert({ ...row, group: group ?? row.address }, cluster.now);
      }
      fixture.expectServed(2_000);
    }
  },
};

const lossyLinks: Scenario = {
  name: "with 20% loss, nothing moves within a minute",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, elector });
    const begin = fixture.cluster.now;
    faults.degradeLinks(fixture.cluster, { loss: 0.2 });
    fixture.run(60_000);
    fixture.expectNoMoves(begin);
  },
};

const threeNodesOneDead: Scenario = {
  name: "with one of four nodes off, clients are served after a leader begins to drop IP",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 4, elector });
    const { cluster } = fixture;
    faults.powerOffForGood(cluster, 3);
    fixture.run(60_000);
    cluster.fault("partition", "a wrong firewall rule");
    cluster.network.ipLost.add(0);
    faults.loseApi(cluster, [0], FOREVER_MS, "hung");
    fixture.expectServed(7_000);
  },
};

/** The scenarios with large clusters, wrong clocks, and combinations of faults. */
export const edgeCaseScenarios: readonly Scenario[] = [
  largeClusterHeals,
  rebootWithOldClock,
  failbackWithOldClock,
  kernelWithoutSpeaker,
  kernelsWithClosedPort,
  idleMetalLbWithCache,
  idleMetalLbWithProxy,
  preemptedWithHigherTerm,
  preemptedAfterPause,
  unableLeaderNeverSeen,
  hostBehindProxy,
  linkLostWithoutApi,
  killAllOnBusyNodes,
  refusedHandover,
  largeClusterLosesMost,
  largeClusterKillAll,
  ...updates,
  updateWithClosedPort,
  silentLeaderMovesPod,
  groupsMergeAndSplit,
  lossyLinks,
  threeNodesOneDead,
];
