/** Networks and nodes as people have them: routers with ARP caches, bonds, and busy CPUs. */
import { strict as assert } from "node:assert";
import { groupRows } from "../draw.ts";
import { macOf } from "../events.ts";
import * as faults from "../faults.ts";
import { type Scenario, Stage } from "./stage.ts";

const healedPartition: Scenario = {
  name: "after a partition heals, the router's ARP cache has the leader of each VIP",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 4, groups: 8, ...(machine && { machine }) });
    const { cluster } = stage;
    const heal = faults.partition(cluster, [0, cluster.gateway, cluster.client], [1, 2, 3]);
    stage.run(8_000);
    heal();
    stage.run(6_000);
    for (const address of stage.addresses()) {
      assert.equal(
        cluster.network.cachedMac(cluster.gateway, address),
        macOf(stage.leader(address)),
        address,
      );
    }
  },
};

const stallingSurvivors: Scenario = {
  name: "a dead node is replaced although the other speakers stall every second",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, ...(machine && { machine }) });
    const { cluster } = stage;
    const dead = stage.aLeader();
    const survivors = cluster.nodes.filter(({ id }) => id !== dead);
    const stalls = cluster.fault("pause", "the CPUs are busy");
    faults.powerOffForGood(cluster, dead);
    for (let second = 0; second < 6; second++) {
      stage.run(600);
      for (const { id } of survivors) faults.pauseProcess(cluster, id, 400);
      stage.run(400);
    }
    stage.run(50);
    for (const address of stage.addresses()) assert.notEqual(stage.leader(address), dead);
    stalls();
  },
};

const balanceAlb: Scenario = {
  name: "a leader keeps a new VIP when its bond sends the gratuitous ARP with the MAC address of another port",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 0, ...(machine && { machine }) });
    const { cluster } = stage;
    const node = cluster.node(0);
    const portMac = "02:00:00:01:00:00";
    node.addBondPort(portMac, cluster.now);
    const [row] = groupRows(0, [{ node: node.name, score: 0 }]);
    assert.ok(row !== undefined);
    cluster.api.upsert(row, cluster.now);
    stage.untilLed(3_000);
    node.receive({ kind: "holder", address: row.address, mac: portMac }, cluster.now);
    stage.run(1_000);
    assert.deepEqual(
      stage.events.filter(({ kind }) => kind === "lost" || kind === "inUse"),
      [],
    );
  },
};

const lateAnnouncement: Scenario = {
  name: "a node that took over from a dead leader keeps the VIP when a rival's gratuitous ARP arrives late",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, groups: 1, ...(machine && { machine }) });
    const { cluster } = stage;
    const [address = ""] = stage.addresses();
    const dead = stage.leader(address);
    faults.powerOffForGood(cluster, dead);
    stage.untilLed(3_000);
    stage.run(300);
    const leader = stage.leader(address);
    const rival = cluster.nodes.find(({ id }) => id !== dead && id !== leader);
    assert.ok(rival !== undefined);
    cluster.perform({ kind: "broadcast", from: rival.id, address, mac: macOf(rival.id) });
    stage.run(1_000);
    assert.deepEqual(
      stage.events.filter((event) => event.kind === "lost" && event.node === leader),
      [],
    );
  },
};

const manyAddresses: Scenario = {
  name: "a node with 70 IP addresses on one interface can hand its VIPs over",
  run(seed, machine) {
    const stage = new Stage({ seed, nodes: 3, ...(machine && { machine }) });
    const { cluster } = stage;
    const node = cluster.node(stage.aLeader());
    node.addAddresses(
      Array.from({ length: 70 }, (_, index) => `203.0.113.${index}`),
      cluster.now,
    );
    stage.run(1_000);
    const candidates = stage.everyone().filter((candidate) => candidate.node !== node.name);
    for (const row of cluster.rows()) cluster.api.upsert({ ...row, candidates }, cluster.now);
    stage.run(3_000);
    for (const address of stage.addresses()) assert.notEqual(stage.leader(address), node.id);
  },
};

export const realNetworkScenarios: readonly Scenario[] = [
  healedPartition,
  stallingSurvivors,
  balanceAlb,
  lateAnnouncement,
  manyAddresses,
];
