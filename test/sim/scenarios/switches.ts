/** Scenarios in which a switch fails, in networks that the search doesn't have. */

import { strict as assert } from "node:assert";
import { STATED_MS } from "../checkers/stated-times.ts";
import { nodeName } from "../events.ts";
import * as faults from "../faults.ts";
import { FIRST_INTERFACE, SECOND } from "../interfaces.ts";
import { type Scenario, Fixture } from "./fixture.ts";
import { withTwoInterfaces } from "./subnets.ts";

const FOREVER_MS = 1e6;

/** Moves the default route of all nodes to the second network. */
function moveGateway({ cluster }: Fixture): void {
  const address = `${SECOND.prefix}254`;
  const gateways = [{ address, interfaceName: `eth${SECOND.interface}` }];
  cluster.network.arp.foreignIps.set(cluster.gateway, new Set([address]));
  for (const node of cluster.nodes) node.tell({ kind: "gateways", gateways }, cluster.now);
}

const withoutOwnSwitch: Scenario = {
  name: "while the nodes' own switch is down, the VIPs of a dead node get one new leader each",
  seeds: [1],
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix);
    const { cluster } = fixture;
    const fault = { network: FIRST_INTERFACE, noCarrierMs: FOREVER_MS };
    for (const { id } of cluster.nodes) faults.breakPort(cluster, id, fault);
    fixture.run(15_000);
    faults.powerOffForGood(cluster, fixture.anyLeader());
    fixture.run(6_000);
    fixture.leaderByVip();
  },
};

const directCable: Scenario = {
  name: "on a direct cable, a node takes over in time although it loses its link and its address",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, groups: 0, elector });
    const { cluster } = fixture;
    const address = `${SECOND.prefix}100`;
    for (const node of cluster.nodes) node.setCarrier(true, cluster.now, SECOND.interface);
    moveGateway(fixture);
    cluster.api.upsert({ address, group: address, candidates: fixture.everyone() }, cluster.now);
    fixture.run(5_000);
    const leader = fixture.anyLeader();
    faults.powerOffForGood(cluster, leader);
    const fault = { network: FIRST_INTERFACE, noCarrierMs: FOREVER_MS, noAddressMs: FOREVER_MS };
    faults.breakPort(cluster, 1 - leader, fault);
    fixture.untilLed(1_400);
  },
};

const addressLost: Scenario = {
  name: "one of two nodes that loses its own IP address is replaced before its watches notice it",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, elector });
    const fault = { network: FIRST_INTERFACE, noAddressMs: FOREVER_MS };
    faults.breakPort(fixture.cluster, fixture.anyLeader(), fault);
    fixture.expectServed(1_500);
  },
};

const replacedUnnoticed: Scenario = {
  name: "a leader without its own IP address draws no client back when it hears its successor",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, elector });
    const { cluster } = fixture;
    for (const node of cluster.nodes) node.setCarrier(true, cluster.now, SECOND.interface);
    const fault = { network: FIRST_INTERFACE, blockedMs: 7_000, noAddressMs: FOREVER_MS };
    faults.breakPort(cluster, 0, fault);
    cluster.network.arp.rewrittenMacs.set(1, "02:aa:bb:cc:dd:ee");
    fixture.run(2_000);
    const { cuts } = cluster.counters;
    fixture.run(15_000);
    assert.equal(cluster.counters.cuts, cuts);
  },
};

const gatewayElsewhere = ["blocked", "link", "dhcp"].map((how): Scenario => ({
  name: `no VIP moves if the nodes hear a gateway elsewhere while their switch reboots (${how})`,
  seeds: [1],
  run(...run) {
    const fixture = withTwoInterfaces(run, "10.0.9.");
    const { cluster } = fixture;
    moveGateway(fixture);
    const [before, { cuts }] = [fixture.leaderByVip(), cluster.counters];
    for (const { id } of cluster.nodes) {
      const blockedMs = 16_000 + (id === 2 ? 2_500 : 0);
      faults.breakPort(cluster, id, {
        network: FIRST_INTERFACE,
        blockedMs,
        noCarrierMs: how === "blocked" ? 0 : 10_000,
        noAddressMs: how === "dhcp" ? blockedMs + 4_000 : 0,
      });
    }
    fixture.run(30_000);
    assert.deepEqual([fixture.leaderByVip(), cluster.counters.cuts], [before, cuts]);
  },
}));

const emptyCaches = [2, 3].map((nodes): Scenario => ({
  name: `while the ports of ${nodes} nodes return, ARP requests find only the old leaders`,
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes, elector });
    const { cluster } = fixture;
    const { cuts } = cluster.counters;
    for (const { id } of cluster.nodes) {
      const blockedMs = 13_000 + 2_000 * Math.sign(id);
      faults.breakPort(cluster, id, { network: FIRST_INTERFACE, noCarrierMs: 5_000, blockedMs });
    }
    // A node needs up to one probe interval to notice that its port forwards.
    fixture.run(13_350);
    for (let ms = 0; ms < 5_000; ms += 500) {
      for (const address of fixture.addresses()) cluster.resolve(address);
      fixture.run(500);
    }
    assert.equal(cluster.counters.cuts, cuts);
  },
}));

const flappingSurvivor: Scenario = {
  name: "the last node takes over although its own link keeps flapping",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, elector });
    const { cluster } = fixture;
    faults.powerOffForGood(cluster, 0);
    for (let ms = 0; ms < 30_000; ms += 2_500) {
      faults.breakPort(cluster, 1, { network: FIRST_INTERFACE, noCarrierMs: 200 });
      if (ms < 7_500) fixture.run(2_500);
      else fixture.expectServed(300, 2_150);
    }
  },
};

const slowlyFlappingSurvivor: Scenario = {
  name: "the last node takes over although its link is never up for more than 3 s",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, elector });
    faults.powerOffForGood(fixture.cluster, 0);
    for (let flap = 0; flap < 5; flap++) {
      faults.breakPort(fixture.cluster, 1, { network: FIRST_INTERFACE, noCarrierMs: 4_000 });
      if (flap < 2) fixture.run(7_000);
      else fixture.expectServed(5_000, 1_950);
    }
  },
};

const earlyPort: Scenario = {
  name: "no connection is cut if one port forwards twice for a moment while its switch boots",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, elector });
    const { cluster } = fixture;
    const { cuts } = cluster.counters;
    const network = FIRST_INTERFACE;
    for (const id of [1, 2]) faults.breakPort(cluster, id, { network, noCarrierMs: 10_600 });
    for (let bounce = 0; bounce < 3; bounce++) {
      faults.breakPort(cluster, 0, { network, noCarrierMs: 2_200 });
      fixture.run(2_800);
    }
    fixture.expectServed(3_000);
    assert.equal(cluster.counters.cuts, cuts);
  },
};

const bouncingLinks = [2, 3].map((nodes): Scenario => ({
  name: `no connection is cut if the links of ${nodes} nodes bounce while their switch boots`,
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes, elector });
    const { cluster } = fixture;
    const { cuts } = cluster.counters;
    for (let bounce = 0; bounce < 4; bounce++) {
      for (const { id } of cluster.nodes) {
        const blockedMs = 4_500 + 2_000 * Math.sign(id);
        faults.breakPort(cluster, id, { network: FIRST_INTERFACE, noCarrierMs: 2_000, blockedMs });
      }
      fixture.run(4_000);
    }
    fixture.expectServed(3_000);
    assert.equal(cluster.counters.cuts, cuts);
  },
}));

const loop: Scenario = {
  name: "no VIP moves if a loop in the LAN cuts a node off for 3 s",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, elector });
    const { cluster } = fixture;
    const begin = cluster.now;
    faults.flood(cluster, 3_000);
    cluster.at(begin + 3_000, faults.unplug(cluster, fixture.anyLeader(), { uplink: true }));
    fixture.run(8_000);
    fixture.expectNoMoves(begin);
  },
};

const floods = [
  { when: "that drowns the gateway's answers", startMs: 0, gatewayAwayMs: 3_500 },
  { when: "after the gateway has died too", startMs: 3_000, gatewayAwayMs: FOREVER_MS },
].map(({ when, startMs, gatewayAwayMs }): Scenario => ({
  name: `the last node takes over within 5 s in a flood ${when}`,
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 2, elector });
    const { cluster } = fixture;
    faults.powerOffForGood(cluster, fixture.anyLeader());
    cluster.at(cluster.now + gatewayAwayMs, faults.block(cluster, [cluster.gateway], [0, 1]));
    cluster.at(cluster.now + startMs, () => faults.flood(cluster, 5_000));
    fixture.untilLed(5_000);
  },
}));

const preferredWithoutLink: Scenario = {
  name: "a preferred node without a link to the clients gets no VIP when their switch reboots",
  seeds: [1],
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix, { members: [0, 1] });
    const { cluster } = fixture;
    const begin = cluster.now;
    fixture.prefer(2);
    for (const id of [0, 1]) {
      faults.breakPort(cluster, id, {
        network: SECOND.interface,
        noCarrierMs: 10_000 + 1_000 * id,
      });
    }
    fixture.run(20_000);
    fixture.expectNoMoves(begin);
  },
};

const partlyNamed: Scenario = {
  name: "no VIP moves when the clients' switch reboots, and only some nodes have a named interface",
  seeds: [1],
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix);
    const { cluster } = fixture;
    const [leader, begin] = [fixture.anyLeader(), cluster.now];
    const named = { node: nodeName(leader), score: 0, interfaces: [`eth${SECOND.interface}`] };
    fixture.setCandidates([named, ...fixture.everyoneBut(leader)]);
    const fault = { network: SECOND.interface, noCarrierMs: 10_000 };
    for (const { id } of cluster.nodes) faults.breakPort(cluster, id, fault);
    fixture.expectServed(10_100);
    fixture.expectNoMoves(begin);
  },
};

const twoQuickOutages: Scenario = {
  name: "the router follows a preferred node that returns from two outages within 3 s",
  seeds: [1],
  run(...run) {
    const fixture = withTwoInterfaces(run, "192.0.2.");
    const { cluster } = fixture;
    const leader = fixture.anyLeader();
    // The frames about this VIP keep the node from being isolated during its second outage.
    const address = `${SECOND.prefix}100`;
    cluster.api.upsert({ address, group: address, candidates: fixture.everyone() }, cluster.now);
    fixture.prefer(leader);
    fixture.run(5_000);
    const leaderMac = cluster.network.cachedMac(cluster.gateway, "192.0.2.100");
    const plugIn = faults.unplug(cluster, leader, { uplink: true });
    fixture.run(2_800);
    plugIn();
    fixture.run(180);
    faults.breakPort(cluster, leader, { network: FIRST_INTERFACE, noCarrierMs: 2_000 });
    fixture.run(5_000);
    assert.equal(cluster.network.cachedMac(cluster.gateway, "192.0.2.100"), leaderMac);
  },
};

const networkRemoved: Scenario = {
  name: "preferences count again five minutes after all nodes have lost the VIPs' network",
  seeds: [1],
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix, { members: [0, 1] });
    const fault = { network: SECOND.interface, noCarrierMs: FOREVER_MS };
    for (const id of [0, 1]) faults.breakPort(fixture.cluster, id, fault);
    fixture.prefer(2);
    fixture.run(STATED_MS.withdrawal + STATED_MS.handover);
    assert.deepEqual(fixture.led(2).toSorted(), fixture.addresses().toSorted());
  },
};

/** The scenarios with a second gateway interface, a direct cable, lost links, or a flood. */
export const switchScenarios: readonly Scenario[] = [
  withoutOwnSwitch,
  directCable,
  addressLost,
  replacedUnnoticed,
  ...gatewayElsewhere,
  ...emptyCaches,
  flappingSurvivor,
  slowlyFlappingSurvivor,
  earlyPort,
  ...bouncingLinks,
  loop,
  ...floods,
  preferredWithoutLink,
  partlyNamed,
  twoQuickOutages,
  networkRemoved,
];
