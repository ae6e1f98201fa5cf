/**
 * Scenarios with networks that don't behave like a plain switch, such as those with ARP suppression
 * or proxy ARP. Each ordinary event happens on each kind of network, and only what clients see
 * counts.
 */
import { strict as assert } from "node:assert";
import { REFRESH_MS, RESTART_TIMEOUT_MS } from "../../../speaker/election/timing.ts";
import type { Cluster } from "../cluster.ts";
import { macOf, type NodeId } from "../events.ts";
import * as faults from "../faults.ts";
import { groupRows } from "../random-values.ts";
import { type Scenario, Fixture } from "./fixture.ts";

/** The kinds of networks, by their description. Each sets up a cluster before it starts. */
const NETWORKS: Readonly<Record<string, (cluster: Cluster) => void>> = {
  "a plain switch": () => {},
  "ARP suppression": ({ network }) => {
    network.arp.suppressesArp = true;
  },
  "proxy ARP on the gateway": ({ network, gateway }) => network.arp.proxies.add(gateway),
  "proxy ARP on another router": ({ network, client }) => network.arp.proxies.add(client),
  "an anti-spoofing filter": ({ network }) => {
    network.arp.filtersSpoofing = true;
  },
  "kernels that answer for VIPs": ({ network, nodes }) => {
    for (const { id } of nodes) network.arp.kernelsAnswer.add(id);
  },
  "kernels that answer for VIPs, also on a Node without a speaker": ({
    network,
    nodes,
    client,
  }) => {
    for (const id of [client, ...nodes.keys()]) network.arp.kernelsAnswer.add(id);
  },
  "rewritten MAC addresses": ({ network, nodes }) => {
    for (const { id } of nodes) network.arp.rewrittenMacs.set(id, `02:aa:00:00:ff:0${9 - id}`);
  },
};

/** The events, by their description. Each gets a cluster of four nodes, and a VIP's leader. */
const EVENTS: Readonly<Record<string, (fixture: Fixture, leader: NodeId) => void>> = {
  "a new Service": (fixture) => fixture.addVip(500),
  "a pod that moves to another node": (fixture, leader) => {
    const rows = fixture.cluster.rows();
    for (const { address } of rows) fixture.cluster.api.remove(address, fixture.cluster.now);
    fixture.run(2_000);
    const candidates = fixture.everyoneBut(leader).slice(0, 1);
    for (const row of rows) fixture.cluster.api.upsert({ ...row, candidates }, fixture.cluster.now);
  },
  "a power failure": ({ cluster }, leader) => faults.powerOffForGood(cluster, leader),
  "a power failure while datagrams are replayed": ({ cluster }, leader) => {
    faults.replay(cluster, leader);
    faults.powerOffForGood(cluster, leader);
  },
  "a power failure while the others stall": ({ cluster }, leader) => {
    const others = cluster.nodes.map(({ id }) => id).filter((id) => id !== leader);
    faults.overload(cluster, others, { stallMs: 400, readDelayMs: 50 });
    faults.powerOffForGood(cluster, leader);
  },
  "k3s-killall.sh on the leader, without an API server": ({ cluster }, leader) => {
    const all = cluster.nodes.map(({ id }) => id);
    faults.loseApi(cluster, all, 60_000, "away");
    faults.killAll(cluster, leader);
  },
  "an upgrade that is stuck": (fixture, leader) => {
    fixture.cluster.fault("stop", "the next speaker never starts");
    fixture.cluster.node(leader).stop(fixture.cluster.now, false);
    fixture.run(RESTART_TIMEOUT_MS - 4_000);
  },
  "a leader that receives nothing": ({ cluster }, leader) => faults.dropInbound(cluster, leader),
  "a leader that answers ARP but drops IP": ({ cluster }, leader) => {
    cluster.fault("partition", "a wrong firewall rule");
    cluster.network.ipLost.add(leader);
  },
  "a partition that heals, and a power failure on its small side": (fixture, leader) => {
    const { cluster } = fixture;
    const others = cluster.nodes.map(({ id }) => id).filter((id) => id !== leader);
    const heal = faults.partition(cluster, [leader, cluster.gateway, cluster.client], others);
    fixture.run(40_000);
    // The restarted speaker has forgotten that it declared the others dead, so they get no rumor to
    // refute, and can't learn of the partition that way.
    faults.restart(cluster, leader, 500);
    heal();
    fixture.run(4_000);
    faults.powerOffForGood(cluster, leader);
  },
};

const matrix = Object.entries(NETWORKS).flatMap(([network, prepare]) =>
  Object.entries(EVENTS).map(([event, happen]): Scenario => ({
    name: `with ${network}, clients are served 6 s after ${event}`,
    seeds: [1],
    run(seed, elector) {
      const fixture = new Fixture({ seed, nodes: 4, groups: 8, elector, prepare });
      fixture.expectServed(0, 0);
      happen(fixture, fixture.anyLeader());
      fixture.expectServed();
    },
  })),
);

const takenOnce = ["idle", "busy"].map((how): Scenario => ({
  name: `when a node with 100 VIPs dies, each is taken once by ${how} nodes`,
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 300, elector });
    const { cluster } = fixture;
    const led = fixture.led(0);
    const begin = cluster.now;
    if (how === "busy") faults.overload(cluster, [1, 2], { stallMs: 400, readDelayMs: 80 });
    faults.powerOffForGood(cluster, 0);
    fixture.expectServed();
    const taken = fixture.events.filter((event) => event.kind === "leads" && event.at >= begin);
    assert.ok(led.length >= 80);
    assert.equal(taken.length, led.length);
  },
}));

const slowColdStart: Scenario = {
  name: "slow speakers that start with a closed port don't yield to each other in circles",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 4, groups: 40, startUpMs: 0, elector });
    const { cluster } = fixture;
    const all = cluster.nodes.map(({ id }) => id);
    faults.overload(cluster, all, { stallMs: 300, readDelayMs: 150 });
    for (const id of all) cluster.network.firewalled.add(id);
    const open = cluster.fault("partition", "all ports are closed");
    // Another node can still take a VIP if the slow leader misses its ARP probes. It nearly always
    // yields again, so at most one VIP may lose its leader while the ports are closed.
    const expectLeadersStay = (exceptions: number): void => {
      const begin = cluster.now;
      const before = all.map((id) => fixture.led(id));
      fixture.run(10_000);
      const losses = fixture.events.filter((each) => each.kind === "lost");
      const keeps = (node: number, address: string): boolean =>
        !losses.some((each) => each.at >= begin && each.node === node && each.address === address);
      const kept = before.flatMap((led, node) => led.filter((address) => keeps(node, address)));
      const unsettled = fixture.addresses().filter((address) => !kept.includes(address));
      assert.equal(new Set(kept).size, kept.length, "a VIP keeps two leaders");
      assert.ok(unsettled.length <= exceptions, `no leader keeps ${unsettled.join(", ")}`);
    };
    fixture.run(10_000);
    expectLeadersStay(1);
    cluster.network.firewalled.clear();
    open();
    fixture.expectServed();
    expectLeadersStay(0);
  },
};

const staleCache: Scenario = {
  name: "a router's wrong ARP entry heals within a minute, whatever caused it",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 1, elector });
    const { cluster } = fixture;
    const [address = ""] = fixture.addresses();
    fixture.run(40_000);
    cluster.fault("oneWay", "only the router sees a wrong announcement");
    for (let round = 0; round < 3; round++) {
      const unblock = faults.block(cluster, [cluster.client], [0, 1, 2]);
      cluster.perform({ kind: "announce", from: cluster.client, address });
      unblock();
      fixture.run(1);
      assert.equal(cluster.network.cachedMac(cluster.gateway, address), macOf(cluster.client));
      fixture.expectServed(REFRESH_MS, 0);
    }
  },
};

const slowDataPlane: Scenario = {
  name: "a handover waits for the successor's data plane without a gap; a failover doesn't wait",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 1, elector });
    const { cluster } = fixture;
    const [address = ""] = fixture.addresses();
    const first = fixture.leader(address);
    for (const node of cluster.nodes) node.dataPlaneDelayMs = 2_000;
    const changed = cluster.fault("rows", "the leader isn't a candidate any more");
    fixture.setCandidates(fixture.everyoneBut(first));
    for (let ms = 0; ms < 2_000; ms += 10) {
      fixture.run(10);
      assert.deepEqual(fixture.leaders(address), [first]);
    }
    fixture.expectServed(50);
    changed();
    faults.powerOffForGood(cluster, fixture.leader(address));
    fixture.expectServed(1_300);
  },
};

const balanceAlb: Scenario = {
  name: "a leader keeps a new VIP when its bond sends gratuitous ARP with another port's MAC",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const { cluster } = fixture;
    const node = cluster.node(0);
    const portMac = "02:00:00:01:00:00";
    node.changeInterfaces((each) => each.addBondPort(portMac), cluster.now);
    const [row] = groupRows(0, [{ node: node.name, score: 0 }]);
    assert.ok(row !== undefined);
    cluster.api.upsert(row, cluster.now);
    fixture.untilLed(3_000);
    node.receive({ kind: "announcement", address: row.address, mac: portMac }, cluster.now);
    fixture.run(1_000);
    assert.deepEqual(
      fixture.events.filter(({ kind }) => kind === "lost" || kind === "inUse"),
      [],
    );
  },
};

const lateAnnouncement: Scenario = {
  name: "after a failover, the leader keeps the VIP if another node's gratuitous ARP comes late",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 1, elector });
    const { cluster } = fixture;
    const [address = ""] = fixture.addresses();
    const dead = fixture.leader(address);
    faults.powerOffForGood(cluster, dead);
    fixture.untilLed(3_000);
    fixture.run(300);
    const leader = fixture.leader(address);
    const other = cluster.nodes.find(({ id }) => id !== dead && id !== leader);
    assert.ok(other !== undefined);
    cluster.perform({ kind: "announce", from: other.id, address });
    fixture.run(1_000);
    assert.deepEqual(
      fixture.events.filter((event) => event.kind === "lost" && event.node === leader),
      [],
    );
  },
};

const manyAddresses: Scenario = {
  name: "a node with 70 IP addresses on one interface can hand its VIPs over",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, elector });
    const { cluster } = fixture;
    const node = cluster.node(fixture.anyLeader());
    node.changeInterfaces(
      (each) => each.addAddresses(Array.from({ length: 70 }, (_, index) => `203.0.113.${index}`)),
      cluster.now,
    );
    fixture.run(1_000);
    const candidates = fixture.everyone().filter((candidate) => candidate.node !== node.name);
    for (const row of cluster.rows()) cluster.api.upsert({ ...row, candidates }, cluster.now);
    fixture.run(3_000);
    for (const address of fixture.addresses()) assert.notEqual(fixture.leader(address), node.id);
  },
};

/** Each event on each kind of network, and some more scenarios with real-world networks. */
export const realNetworkScenarios: readonly Scenario[] = [
  ...matrix,
  ...takenOnce,
  slowColdStart,
  staleCache,
  slowDataPlane,
  balanceAlb,
  lateAnnouncement,
  manyAddresses,
];
