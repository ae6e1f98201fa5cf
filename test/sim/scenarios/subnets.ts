/** Scenarios in which nodes lose and gain addresses, while their interfaces still carry traffic. */

import { strict as assert } from "node:assert";
import { isIpv6 } from "../../../lib/net/ip-address.ts";
import { NEW_VIP_MS } from "../../../speaker/election/timing.ts";
import type { NodeId } from "../events.ts";
import * as faults from "../faults.ts";
import { SECOND } from "../interfaces.ts";
import { groupRows } from "../random-values.ts";
import { type Scenario, Fixture } from "./fixture.ts";

interface SecondNetwork {
  /** The interfaces that the VIPs' L2Advertisement names. */
  readonly interfaces?: string[];
  readonly isSilent?: boolean;
  /** The nodes whose second interface has a link. */
  readonly members?: readonly NodeId[];
  /** The nodes that have no address on their second interface. */
  readonly unnumbered?: readonly NodeId[];
}

/**
 * Starts three nodes with a second interface, and six VIPs whose addresses begin with `prefix`. It
 * runs them for over a minute, because a VIP may still move to its first node in rank until then.
 */
export function withTwoInterfaces(
  [seed, elector]: Parameters<Scenario["run"]>,
  prefix: string,
  { interfaces, isSilent = false, members = [0, 1, 2], unnumbered = [] }: SecondNetwork = {},
): Fixture {
  const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector, isSilent });
  const { cluster } = fixture;
  const candidates = fixture.everyone().map((each) => ({ ...each, interfaces }));
  for (const id of unnumbered) setAddress(fixture, id, false);
  for (const id of members) cluster.node(id).setCarrier(true, cluster.now, SECOND.interface);
  for (let host = 100; host < 106; host++) {
    const address = `${prefix}${host}`;
    cluster.api.upsert({ address, group: address, candidates }, cluster.now);
  }
  const end = cluster.fault("rows", "new VIPs");
  fixture.run(NEW_VIP_MS + 2_000);
  end();
  return fixture;
}

/** Adds or removes the node's address in the second network. */
function setAddress({ cluster }: Fixture, node: NodeId, hasAddress: boolean): void {
  cluster.node(node).changeInterfaces((each) => (each.hasSecondAddress = hasAddress), cluster.now);
}

/** Expects that the node keeps all of its VIPs for `fromMs`, and has none left after `toMs`. */
function expectYields(fixture: Fixture, node: NodeId, [fromMs, toMs]: [number, number]): void {
  const led = fixture.led(node);
  assert.notDeepEqual(led, []);
  fixture.run(fromMs);
  assert.deepEqual(fixture.led(node), led, `the leader yields before ${fromMs} ms`);
  fixture.run(toMs - fromMs);
  assert.deepEqual(fixture.led(node), [], `the leader still leads after ${toMs} ms`);
}

const briefLoss: Scenario = {
  name: "no VIP moves if its leader lacks its address for 12 s, again and again",
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix);
    const [leader, begin] = [fixture.anyLeader(), fixture.cluster.now];
    for (let round = 0; round < 6; round++) {
      setAddress(fixture, leader, false);
      fixture.expectServed(0, 12_000);
      setAddress(fixture, leader, true);
      fixture.run(1_000);
    }
    fixture.run(20_000);
    fixture.expectNoMoves(begin);
  },
};

/** The IPv6 addresses of a node: one in the VIPs' subnet, only a link-local one, or none at all. */
type Ipv6 = "global" | "linkLocal" | "none";

function setIpv6({ cluster }: Fixture, node: NodeId, ipv6: Ipv6): void {
  cluster.node(node).changeInterfaces((each) => {
    each.hasGlobalIpv6 = ipv6 === "global";
    each.carriesIpv6 = ipv6 !== "none";
  }, cluster.now);
}

/** Runs three nodes for over a minute, with six dual-stack Services and six IPv6 ones. */
function withIpv6([seed, elector]: Parameters<Scenario["run"]>, ipv6: Ipv6): Fixture {
  const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
  const { cluster } = fixture;
  for (const { id } of cluster.nodes) setIpv6(fixture, id, ipv6);
  for (let index = 0; index < 12; index++) {
    const rows = groupRows(index, fixture.everyone(), true);
    const wanted = index < 6 ? rows : rows.filter(({ address }) => isIpv6(address));
    for (const row of wanted) cluster.api.upsert(row, cluster.now);
  }
  fixture.run(NEW_VIP_MS + 2_000);
  return fixture;
}

const IPV6_LOSSES: readonly { what: string; from: Ipv6; to: Ipv6 }[] = [
  { what: "its global IPv6 address", from: "global", to: "linkLocal" },
  { what: "all IPv6 addresses", from: "global", to: "none" },
  { what: "its only, link-local IPv6 address", from: "linkLocal", to: "none" },
];

const briefIpv6Losses = IPV6_LOSSES.map(({ what, from, to }): Scenario => ({
  name: `no VIP moves if its leader lacks ${what} for 12 s`,
  run(...run) {
    const fixture = withIpv6(run, from);
    const [leader, begin] = [fixture.anyLeader(), fixture.cluster.now];
    const end = fixture.cluster.fault("rows", "the leader lacks IPv6 addresses");
    setIpv6(fixture, leader, to);
    fixture.run(12_000);
    setIpv6(fixture, leader, from);
    end();
    fixture.expectServed(500, 20_000);
    fixture.expectNoMoves(begin);
    const reasons = fixture.events.flatMap((event) => {
      return event.kind === "leads" && event.at >= begin ? [event.reason] : [];
    });
    assert.ok(
      reasons.every((reason) => reason === "InterfacesChanged"),
      "no failover is counted",
    );
  },
}));

const ipv6OneByOne: Scenario = {
  name: "no dual-stack VIP moves if IPv6 is enabled on the nodes 5 s apart",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 0, elector });
    const { cluster } = fixture;
    const end = cluster.fault("rows", "the nodes lack IPv6");
    for (const { id } of cluster.nodes) setIpv6(fixture, id, "none");
    for (let index = 0; index < 6; index++) {
      const rows = groupRows(index, fixture.everyone(), true);
      for (const row of rows) cluster.api.upsert(row, cluster.now);
    }
    fixture.run(NEW_VIP_MS + 2_000);
    const begin = cluster.now;
    for (const { id } of cluster.nodes) {
      setIpv6(fixture, id, "global");
      fixture.run(5_000);
    }
    end();
    fixture.expectServed(0, 20_000);
    assert.deepEqual(
      fixture.movesSince(begin).filter(({ from }) => from !== undefined),
      [],
    );
  },
};

const unrelatedLink: Scenario = {
  name: "no VIP moves if its leader briefly lacks its address after losing an unrelated link",
  run(...run) {
    const fixture = withIpv6(run, "global");
    const { cluster } = fixture;
    const leader = fixture.anyLeader();
    cluster.node(leader).setCarrier(true, cluster.now, SECOND.interface);
    fixture.run(20_000);
    const begin = cluster.now;
    cluster.node(leader).setCarrier(false, cluster.now, SECOND.interface);
    fixture.run(2_000);
    setIpv6(fixture, leader, "linkLocal");
    fixture.run(3_000);
    setIpv6(fixture, leader, "global");
    fixture.expectServed(0, 20_000);
    fixture.expectNoMoves(begin);
  },
};

const oneByOne = [true, false].map((gain): Scenario => ({
  name: `no VIP moves if nodes ${gain ? "get" : "lose"} addresses in the VIPs' subnet 8 s apart`,
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix, { unnumbered: gain ? [0, 1, 2] : [] });
    const begin = fixture.cluster.now;
    for (const { id } of fixture.cluster.nodes) {
      setAddress(fixture, id, gain);
      fixture.run(8_000);
    }
    fixture.expectServed(0, 20_000);
    fixture.expectNoMoves(begin);
  },
}));

const preferredOutside: Scenario = {
  name: "a preferred node outside the subnet gets no VIP if the leader briefly lacks its address",
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix, { unnumbered: [2] });
    const [leader, begin] = [fixture.anyLeader(), fixture.cluster.now];
    fixture.prefer(2);
    setAddress(fixture, leader, false);
    fixture.run(3_000);
    setAddress(fixture, leader, true);
    fixture.run(20_000);
    fixture.expectNoMoves(begin);
  },
};

const silentLeader: Scenario = {
  name: "a leader without the API server isn't preempted while it lacks its address for 3 s",
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix);
    const [leader, begin] = [fixture.anyLeader(), fixture.cluster.now];
    faults.loseApi(fixture.cluster, [leader], 10_000, "away");
    fixture.run(1_000);
    setAddress(fixture, leader, false);
    fixture.run(3_000);
    setAddress(fixture, leader, true);
    fixture.run(20_000);
    fixture.expectNoMoves(begin);
  },
};

const lastingLoss: Scenario = {
  name: "a leader that has lost its address for good hands over after 15 s",
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix);
    const leader = fixture.anyLeader();
    fixture.cluster.fault("order", "a node leaves the subnet");
    setAddress(fixture, leader, false);
    expectYields(fixture, leader, [14_500, 16_000]);
  },
};

const restlessNode: Scenario = {
  name: "a leader without its address hands over after a minute if other subnets keep changing",
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix);
    const { cluster } = fixture;
    const leader = fixture.anyLeader();
    cluster.fault("order", "a node leaves the subnet");
    for (let index = 0; index < 10; index++) {
      cluster.at(cluster.now + index * 10_000, (now) => {
        const other = cluster.node((leader + 1) % 3);
        other.changeInterfaces((each) => each.addAddresses([`172.31.0.${index}`]), now);
      });
    }
    // The delay for the other node's changes ends first. That must not end the leader's delay.
    fixture.run(25_000);
    setAddress(fixture, leader, false);
    expectYields(fixture, leader, [59_000, 61_500]);
  },
};

const vacancy: Scenario = {
  name: "a failover goes by the present subnets, although they have just changed",
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix, { unnumbered: [1, 2] });
    setAddress(fixture, 2, true);
    fixture.run(1_000);
    faults.powerOffForGood(fixture.cluster, 0);
    fixture.expectServed(1_400, 0);
    assert.deepEqual(fixture.led(2).toSorted(), fixture.addresses().toSorted());
  },
};

const lostLink: Scenario = {
  name: "a leader that loses its link hands over after 0.9 s, also if subnets have just changed",
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix, { unnumbered: [0, 1, 2] });
    const { cluster } = fixture;
    const leader = fixture.anyLeader();
    for (const { id } of cluster.nodes) setAddress(fixture, id, true);
    fixture.run(1_000);
    cluster.fault("flap", "the leader's link to the clients");
    cluster.node(leader).setCarrier(false, cluster.now, SECOND.interface);
    expectYields(fixture, leader, [800, 1_200]);
  },
};

const linkReturns: Scenario = {
  name: "the only node in the subnet takes the VIPs back 3 s after its link returns",
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix, { members: [0] });
    const { cluster } = fixture;
    cluster.fault("flap", "the only link to the clients");
    faults.restart(cluster, 0, 5_000, "powerOff");
    cluster.node(0).setCarrier(false, cluster.now, SECOND.interface);
    fixture.run(10_000);
    assert.deepEqual(fixture.led(0), []);
    cluster.node(0).setCarrier(true, cluster.now, SECOND.interface);
    fixture.expectServed(3_500);
  },
};

const rebootIntoSubnet: Scenario = {
  name: "a node that reboots into the subnet takes the VIPs from those outside within 3 s",
  run(...run) {
    const fixture = withTwoInterfaces(run, SECOND.prefix, { unnumbered: [0, 1, 2] });
    const { cluster } = fixture;
    cluster.fault("order", "a node joins the subnet");
    faults.powerOffForGood(cluster, 0);
    setAddress(fixture, 0, true);
    fixture.run(10_000);
    faults.comeBack(cluster, 0);
    fixture.run(6_000);
    assert.deepEqual(fixture.led(0).toSorted(), fixture.addresses().toSorted());
  },
};

/** The scenarios in which nodes enter or leave the subnet of the VIPs. */
export const subnetScenarios: readonly Scenario[] = [
  briefLoss,
  ...briefIpv6Losses,
  ipv6OneByOne,
  unrelatedLink,
  ...oneByOne,
  preferredOutside,
  silentLeader,
  lastingLoss,
  restlessNode,
  vacancy,
  lostLink,
  linkReturns,
  rebootIntoSubnet,
];
