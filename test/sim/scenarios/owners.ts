/** Scenarios in which a VIP is already in use: by a node, the gateway, a host, or MetalLB. */

import { strict as assert } from "node:assert";
import type { Candidate } from "../../../lib/placement/eligibility.ts";
import { type NodeId, nodeName } from "../events.ts";
import * as faults from "../faults.ts";
import { groupRows } from "../random-values.ts";
import { type Scenario, Fixture } from "./fixture.ts";

/** A floating IP in the nodes' subnet, which another program configures on a node. */
const FLOATING = "10.0.9.9";

function addVip({ cluster }: Fixture, address: string, candidates: readonly Candidate[]): void {
  cluster.api.upsert({ address, group: address, candidates }, cluster.now);
}

/** Adds the address to the node's interface. The node answers ARP for it, but not ping or TCP. */
function configure({ cluster }: Fixture, node: NodeId, address: string): void {
  cluster.node(node).changeInterfaces((each) => each.addAddresses([address]), cluster.now);
  cluster.network.arp.foreignIps.set(node, new Set([address]));
  cluster.network.arp.dropsPing.add(node);
}

/**
 * The cases of an address in use, by their description. Each sets its case up, and returns the
 * address. Node 2 is no candidate for it.
 */
const OWNERS: Readonly<Record<string, (fixture: Fixture) => string>> = {
  "a floating IP of a node that may not lead it"(fixture) {
    configure(fixture, 2, FLOATING);
    return FLOATING;
  },
  "the IP of a node without a speaker"({ cluster }) {
    faults.killForGood(cluster, 2);
    faults.restart(cluster, 0, 100);
    faults.restart(cluster, 1, 100);
    return cluster.node(2).address;
  },
  "the IP of the gateway": () => "10.0.0.3",
};

const blocked = Object.entries(OWNERS).map(([what, arrange]): Scenario => ({
  name: `no speaker takes ${what}, and one publishes why`,
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const { cluster } = fixture;
    const address = arrange(fixture);
    fixture.run(5_000);
    cluster.fault("rows", "the pool has an address that's in use");
    addVip(fixture, address, fixture.everyoneBut(2));
    fixture.run(12_000);
    assert.deepEqual(fixture.moves, []);
    assert.ok(cluster.nodes.some(({ explainedVips }) => explainedVips.has(address)));
  },
}));

const ownAddress: Scenario = {
  name: "a node keeps its own IP as a VIP, although the user prefers another node",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const candidates = fixture.everyone().map((each, id) => ({ ...each, score: Number(id === 0) }));
    addVip(fixture, fixture.cluster.node(2).address, candidates);
    fixture.run(10_000);
    assert.deepEqual(
      fixture.moves.map(({ to }) => to),
      [2],
    );
  },
};

const onAllNodes: Scenario = {
  name: "a VIP that is configured on all nodes is announced by the one with the pod",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    for (const { id } of fixture.cluster.nodes) configure(fixture, id, FLOATING);
    fixture.run(100);
    addVip(fixture, FLOATING, fixture.everyoneBut(0, 2));
    fixture.expectServed(500);
  },
};

const metalLbBeforeHerald: Scenario = {
  name: "a VIP stays with MetalLB on a node that still pulls Herald's image",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, offAtStart: [2], elector });
    const { api, network } = fixture.cluster;
    fixture.cluster.fault("rows", "MetalLB runs");
    network.arp.foreignIps.set(2, new Set(["192.0.2.0"]));
    network.arp.dropsPing.add(2);
    api.broadcast({ kind: "metalLbNodes", nodes: [nodeName(2)] }, fixture.cluster.now);
    fixture.addVip(0);
    fixture.run(20_000);
    assert.deepEqual(fixture.moves, []);
  },
};

const slowMetalLb: Scenario = {
  name: "VIPs stay on the node in MetalLB's status, even if it's slow, until that node fails",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const { api, now } = fixture.cluster;
    api.broadcast({ kind: "metalLbNodes", nodes: [nodeName(2)] }, now);
    for (let index = 0; index < 6; index++) {
      for (const row of groupRows(index, fixture.everyone())) {
        api.upsert({ ...row, metalLbNode: nodeName(2) }, now);
      }
    }
    fixture.run(1_000);
    assert.equal(fixture.led(2).length, 6);
    faults.powerOffForGood(fixture.cluster, 2);
    fixture.expectServed(1_400);
  },
};

const slowHost: Scenario = {
  name: "a host that answers only after 200 ms keeps its address once it's known",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const { cluster } = fixture;
    cluster.fault("partition", "another host has the address");
    cluster.network.arp.foreignIps.set(cluster.client, new Set([fixture.addVip(0)]));
    fixture.run(1_000);
    for (const node of cluster.nodes) node.readDelayMs = 200;
    fixture.run(15_000);
    assert.deepEqual(fixture.moves, []);
  },
};

const lateHost: Scenario = {
  name: "a host whose reply misses the probes is reported",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const { cluster } = fixture;
    cluster.fault("partition", "a host in power saving mode has the address");
    cluster.network.arp.foreignIps.set(cluster.client, new Set([fixture.addVip(0)]));
    cluster.perform({ kind: "kernel", host: cluster.client, state: "frozen" });
    fixture.run(300);
    cluster.perform({ kind: "kernel", host: cluster.client, state: "on" });
    fixture.run(100);
    assert.ok(fixture.events.some((event) => event.kind === "inUse" && event.by === "host"));
  },
};

const silentHost: Scenario = {
  name: "a host that drops ping keeps its address if the controller replaces the new VIP in time",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const { cluster } = fixture;
    cluster.fault("partition", "a host with a firewall has two addresses of the pool");
    const replaced = "192.0.2.1";
    const kept = "192.0.2.2";
    for (const address of [replaced, kept]) {
      const row = { address, group: address, candidates: fixture.everyone(), isReplaceable: true };
      cluster.api.upsert(row, cluster.now);
    }
    cluster.network.arp.foreignIps.set(cluster.client, new Set([replaced, kept]));
    cluster.network.arp.dropsPing.add(cluster.client);
    fixture.run(3_000);
    assert.ok(fixture.events.some((event) => event.kind === "inUse" && event.address === replaced));
    assert.deepEqual(fixture.moves, []);
    cluster.api.remove(replaced, cluster.now);
    // An ARP reply can come from a stale cache, so the speaker doesn't wait for the controller
    // forever, and takes the VIP that wasn't replaced.
    fixture.untilLed(3_000);
    assert.deepEqual(fixture.leaders(replaced), []);
  },
};

const closedBehindCache: Scenario = {
  name: "a leader with a closed port keeps its VIPs behind ARP suppression",
  run(seed, elector) {
    const fixture = new Fixture({
      seed,
      nodes: 3,
      elector,
      prepare({ network }) {
        network.arp.suppressesArp = true;
      },
    });
    const begin = fixture.cluster.now;
    fixture.cluster.fault("partition", "a closed port");
    fixture.cluster.network.firewalled.add(fixture.anyLeader());
    fixture.run(10_000);
    fixture.expectNoMoves(begin);
  },
};

/** The scenarios in which something other than a Herald speaker has the address of a VIP. */
export const ownerScenarios: readonly Scenario[] = [
  ...blocked,
  ownAddress,
  onAllNodes,
  metalLbBeforeHerald,
  slowMetalLb,
  slowHost,
  lateHost,
  silentHost,
  closedBehindCache,
];
