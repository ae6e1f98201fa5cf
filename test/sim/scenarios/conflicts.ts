/**
 * Scenarios in which only ARP can tell who has a VIP: speakers can't talk to each other although
 * clients reach all of their nodes, or another machine has an address of the pool.
 */
import { strict as assert } from "node:assert";
import type { ElectionOutput, Elector } from "../../../speaker/election/election-protocol.ts";
import { Election } from "../../../speaker/election/election.ts";
import { RECOVERY_MS, SLOW_PROBE_INTERVAL_MS } from "../../../speaker/election/timing.ts";
import type { ElectorFactory } from "../cluster.ts";
import { macOf, type NodeId, nodeName } from "../events.ts";
import * as faults from "../faults.ts";
import { intercept } from "../intercept.ts";
import { SECOND } from "../interfaces.ts";
import { groupRows } from "../random-values.ts";
import { type Scenario, Fixture } from "./fixture.ts";

/** How long two nodes may answer for a VIP while a claim or a gratuitous ARP is on its way. */
const BOTH_MS = 60;
/**
 * How long two nodes may answer if their speakers can't talk, and send their ARP probes at the same
 * time. Both then take the VIP, until the next probe shows the conflict.
 */
const RACE_MS = SLOW_PROBE_INTERVAL_MS + BOTH_MS;

/** Runs the cluster for `ms`. Fails if clients get two nodes for a VIP for over `bothMs`. */
function withOneAnswer(fixture: Fixture, ms: number, stepMs = 20, bothMs = BOTH_MS): void {
  const since = new Map<string, number>();
  for (let at = 0; at < ms; at += stepMs) {
    fixture.run(stepMs);
    for (const address of fixture.addresses()) {
      const answers = fixture.cluster.answers(address);
      if (answers.size < 2 || isHandedOver(fixture, address)) since.delete(address);
      else since.set(address, since.get(address) ?? at);
      assert.ok(
        at - (since.get(address) ?? at) <= bothMs,
        `clients get nodes ${[...answers].join(" and ")} for ${address}`,
      );
    }
  }
}

/**
 * Whether the VIP's last event is a handover. Both nodes forward the traffic then, so two answers
 * do no harm, and a checker limits their duration.
 */
function isHandedOver(fixture: Fixture, address: string): boolean {
  const last = fixture.cluster.recentEvents.findLast((event) => {
    return "address" in event && event.address === address;
  });
  return last?.kind === "leads" && last.reason === "HandedOver";
}

/** Returns the former leader of each VIP whose leader differs from that in `before`. */
function movedFrom(fixture: Fixture, before: ReadonlyMap<string, NodeId>): NodeId[] {
  return [...before].flatMap(([address, node]) => (fixture.leader(address) === node ? [] : [node]));
}

const closedAtStart: Scenario = {
  name: "a speaker that starts with its port closed takes nothing from the others",
  run(seed, elector) {
    for (const nodes of [2, 5]) {
      const last = nodes - 1;
      const fixture = new Fixture({
        seed,
        nodes,
        groups: 20,
        offAtStart: [last],
        elector,
      });
      const before = fixture.leaderByVip();
      const begin = fixture.cluster.now;
      fixture.cluster.network.firewalled.add(last);
      fixture.cluster.fault("partition", "the port of one node is closed");
      fixture.cluster.boot(last);
      withOneAnswer(fixture, 30_000);
      assert.deepEqual(movedFrom(fixture, before), []);
      fixture.expectNoMoves(begin);
      for (let index = 500; index < 510; index++) {
        for (const row of groupRows(index, fixture.everyone())) {
          fixture.cluster.api.upsert(row, fixture.cluster.now);
        }
      }
      withOneAnswer(fixture, 5_000);
      fixture.untilLed(1);
      assert.deepEqual(
        fixture.events.filter(
          (event) => event.kind === "inUse" && event.mac !== undefined && event.owner === undefined,
        ),
        [],
        "no node looks like a foreign machine",
      );
    }
  },
};

const closedLater: Scenario = {
  name: "a port that is closed while its speaker runs moves nothing, for however long",
  seeds: [1],
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, groups: 20, elector });
    const before = fixture.leaderByVip();
    const begin = fixture.cluster.now;
    fixture.cluster.network.firewalled.add(2);
    const closed = fixture.cluster.fault("partition", "the port of one node is closed");
    withOneAnswer(fixture, 400_000, 2_000);
    fixture.expectNoMoves(begin);
    fixture.cluster.network.firewalled.clear();
    closed();
    withOneAnswer(fixture, 10_000);
    assert.deepEqual(movedFrom(fixture, before), []);
  },
};

const otherKey: Scenario = {
  name: "with a new key, a rolling restart gives no VIP two leaders",
  run(seed) {
    let key = 1;
    const elector: ElectorFactory = (options, random, wallMs) =>
      new Election({ ...options, keys: [new Uint8Array(32).fill(key)] }, random, wallMs);
    const fixture = new Fixture({
      seed,
      nodes: 5,
      groups: 20,
      elector,
      keys: [new Uint8Array(32).fill(key)],
    });
    fixture.cluster.fault("partition", "speakers have different keys");
    key = 2;
    for (const { id } of fixture.cluster.nodes) {
      faults.restart(fixture.cluster, id, 1500, "update");
      fixture.cluster.node(id).key = key;
      withOneAnswer(fixture, 12_000);
    }
    fixture.untilLed(1);
  },
};

/** Makes an election look like a later version, with more fields and a new kind of message. */
function nextVersion(elector: Elector): Elector {
  const change = (bytes: Uint8Array): Uint8Array[] => {
    const text = Buffer.from(bytes).toString("latin1");
    if (!text.includes('{"reads":1,')) return [bytes];
    const changed = text
      .replace('{"reads":1,', '{"reads":2,"color":{"deep":[1]},')
      .replace('"state":"leader"', '"state":"leader","weight":3');
    const unknown = changed.replace(/"body":.*/s, '"body":{"kind":"song","text":"la"}}');
    return [changed, unknown].map((each) => Buffer.from(each, "latin1"));
  };
  return intercept(elector, (handle, input) =>
    handle(input).flatMap((output): ElectionOutput[] =>
      output.kind === "datagram"
        ? change(output.bytes).map((bytes) => ({ ...output, bytes }))
        : [output],
    ),
  );
}

const twoVersions: Scenario = {
  name: "an upgrade to a version with new fields and messages moves nothing",
  run(seed) {
    let isNext = false;
    const elector: ElectorFactory = (...args) =>
      isNext ? nextVersion(new Election(...args)) : new Election(...args);
    const fixture = new Fixture({ seed, nodes: 4, groups: 20, elector });
    const begin = fixture.cluster.now;
    isNext = true;
    for (const { id } of fixture.cluster.nodes) {
      faults.restart(fixture.cluster, id, 1500, "update");
      withOneAnswer(fixture, 6_000);
    }
    fixture.expectNoMoves(begin);
  },
};

const addressLost: Scenario = {
  name: "a node that loses its own IP address loses its VIPs, and no others move",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, groups: 20, elector });
    const before = fixture.leaderByVip();
    fixture.cluster.network.ipLost.add(2);
    const lost = fixture.cluster.fault("partition", "a node has no IP address");
    withOneAnswer(fixture, 60_000, 100);
    const moved = movedFrom(fixture, before);
    assert.ok(moved.length > 0 && moved.every((node) => node === 2), String(moved));
    fixture.cluster.network.ipLost.clear();
    lost();
    withOneAnswer(fixture, 15_000);
  },
};

const newAddress: Scenario = {
  name: "a node with a new IP address loses its VIPs once, and rejoins after a speaker restart",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, groups: 20, elector });
    const { network } = fixture.cluster;
    const before = fixture.leaderByVip();
    const changed = fixture.cluster.fault("partition", "a node has another IP address");
    // The node's speaker still uses the old address, so it gets no messages.
    network.ipLost.add(2);
    withOneAnswer(fixture, 10_000, 100);
    assert.ok(movedFrom(fixture, before).every((node) => node === 2));
    fixture.cluster.node(2).kill(fixture.cluster.now);
    network.ipLost.clear();
    network.readdress(2, "10.0.99.2");
    fixture.cluster.api.readdress(2, "10.0.99.2", fixture.cluster.now);
    const begin = fixture.cluster.now;
    fixture.cluster.boot(2);
    withOneAnswer(fixture, 10_000);
    changed();
    fixture.expectNoMoves(begin);
    for (const [address, node] of fixture.leaderByVip()) {
      if (node !== 2) {
        fixture.cluster.api.upsert(
          {
            address,
            group: address,
            candidates: [{ node: fixture.cluster.node(2).name, score: 0 }],
          },
          fixture.cluster.now,
        );
      }
    }
    fixture.run(5_000);
    assert.deepEqual(
      new Set(fixture.leaderByVip().values()),
      new Set([2]),
      "the others hand addresses over to it",
    );
  },
};

const twoClusters: Scenario = {
  name: "two clusters with one pool: the first keeps its VIPs, the second reports conflicts",
  run(seed) {
    const isFirst = (node: string): boolean => node < nodeName(3);
    const elector: ElectorFactory = (options, random, wallMs) => {
      const election = new Election(
        { ...options, keys: [new Uint8Array(32).fill(isFirst(options.node) ? 1 : 2)] },
        random,
        wallMs,
      );
      const ofCluster = <T extends { readonly node: string }>(all: readonly T[]): T[] =>
        all.filter(({ node }) => isFirst(node) === isFirst(options.node));
      return intercept(election, (handle, input) => {
        if (input.kind === "peers") return handle({ ...input, peers: ofCluster(input.peers) });
        if (input.kind !== "row") return handle(input);
        return handle({
          ...input,
          row: { ...input.row, candidates: ofCluster(input.row.candidates) },
        });
      });
    };
    const fixture = new Fixture({
      seed,
      nodes: 6,
      groups: 20,
      elector,
      keys: [new Uint8Array(32).fill(1)],
      offAtStart: [3, 4, 5],
    });
    const begin = fixture.cluster.now;
    fixture.cluster.fault("partition", "two clusters");
    for (const node of [3, 4, 5]) fixture.cluster.boot(node);
    withOneAnswer(fixture, 20_000);
    fixture.expectNoMoves(begin);
    const reported = fixture.events.flatMap((event) =>
      event.kind === "inUse" &&
      event.node >= 3 &&
      event.mac !== undefined &&
      event.owner === undefined
        ? [event.address]
        : [],
    );
    assert.equal(new Set(reported).size, 20);
  },
};

const speakersDisconnected: Scenario = {
  name: "if no speaker reaches another, nothing moves, and a node that dies is still replaced",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, groups: 20, elector });
    const begin = fixture.cluster.now;
    for (const { id } of fixture.cluster.nodes) fixture.cluster.network.ipLost.add(id);
    fixture.cluster.fault("partition", "the network between the nodes is down");
    withOneAnswer(fixture, 60_000, 100);
    fixture.expectNoMoves(begin);
    fixture.cluster.node(fixture.anyLeader()).powerOff(fixture.cluster.now);
    withOneAnswer(fixture, 8_000, 20, RACE_MS);
    fixture.untilLed(1);
  },
};

const coldAndClosed: Scenario = {
  name: "after a power failure with all ports closed, each VIP gets one leader",
  run(seed, elector) {
    const fixture = new Fixture({
      seed,
      nodes: 5,
      groups: 50,
      startUpMs: 0,
      elector,
    });
    for (const { id } of fixture.cluster.nodes) fixture.cluster.network.firewalled.add(id);
    fixture.cluster.fault("partition", "all ports are closed");
    withOneAnswer(fixture, 20_000, 20, RACE_MS);
    fixture.untilLed(1);
  },
};

const foreignMachine: Scenario = {
  name: "a VIP that another machine uses is reported, and taken only when that machine is gone",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, elector });
    const { client, network } = fixture.cluster;
    const [row] = groupRows(500, fixture.everyone());
    assert.ok(row !== undefined);
    network.arp.foreignIps.set(client, new Set([row.address]));
    const used = fixture.cluster.fault("partition", "another machine has an address");
    fixture.cluster.api.upsert(row, fixture.cluster.now);
    const probesBefore = network.probes;
    for (let at = 0; at < 60_000; at += 20) {
      fixture.run(20);
      assert.equal(fixture.cluster.answers(row.address).size, 0);
    }
    assert.ok(
      network.probes - probesBefore < 60,
      `${network.probes - probesBefore} probes in a minute`,
    );
    const reports = fixture.events.filter(
      (event) => event.kind === "inUse" && event.address === row.address && event.mac !== undefined,
    );
    assert.deepEqual(
      new Set(reports.map((event) => event.kind === "inUse" && event.mac)),
      new Set([macOf(client)]),
    );
    network.arp.foreignIps.clear();
    fixture.untilLed(7_000);
    used();
  },
};

const metalLb: Scenario = {
  name: "VIPs for which MetalLB answers stay on their nodes, also when it stops",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 5, groups: 0, elector });
    const { api, network } = fixture.cluster;
    const running = fixture.cluster.fault("partition", "MetalLB runs");
    const rows = Array.from({ length: 20 }, (_, index) =>
      groupRows(index, fixture.everyone()),
    ).flat();
    for (const { id } of fixture.cluster.nodes) {
      network.arp.foreignIps.set(
        id,
        new Set(rows.filter((_, index) => index % 5 === id).map(({ address }) => address)),
      );
    }
    api.broadcast(
      { kind: "metalLbNodes", nodes: fixture.cluster.nodes.map(({ name }) => name) },
      fixture.cluster.now,
    );
    for (const row of rows) api.upsert(row, fixture.cluster.now);
    withOneAnswer(fixture, 1_000);
    network.arp.foreignIps.clear();
    running();
    withOneAnswer(fixture, 10_000);
    for (const [index, { address }] of rows.entries()) {
      assert.equal(fixture.leader(address), index % 5, address);
    }
  },
};

const lateConflict: Scenario = {
  name: "a machine that begins to use the VIP of a running Service doesn't get it",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, elector });
    const begin = fixture.cluster.now + 6_000;
    fixture.run(6_000);
    const [address = ""] = fixture.addresses();
    const { client, network } = fixture.cluster;
    network.arp.foreignIps.set(client, new Set([address]));
    fixture.cluster.perform({ kind: "announce", from: client, address });
    fixture.run(10_000);
    fixture.expectNoMoves(begin);
    assert.ok(
      fixture.events.some((event) => event.kind === "inUse" && event.address === address),
      "it's reported",
    );
  },
};

const shortCarrier: Scenario = {
  name: "a carrier loss under 0.9 s moves nothing, and a lasting one moves the node's VIPs",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 4, elector });
    const begin = fixture.cluster.now;
    const node = fixture.cluster.node(fixture.anyLeader());
    const unplugged = fixture.cluster.fault("flap", "a link");
    node.setCarrier(false, fixture.cluster.now);
    fixture.run(800);
    node.setCarrier(true, fixture.cluster.now);
    fixture.run(5_000);
    fixture.expectNoMoves(begin);
    unplugged();
    fixture.cluster.fault("flap", "the link stays down");
    node.setCarrier(false, fixture.cluster.now);
    fixture.run(1_300);
    for (const address of fixture.addresses()) assert.notEqual(fixture.leader(address), node.id);
  },
};

const flapAfterOtherLoss: Scenario = {
  name: "a short flap moves nothing, also if the node has just lost another interface",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 3, groups: 6, elector });
    const { cluster } = fixture;
    const leader = cluster.node(fixture.anyLeader());
    cluster.fault("rows", "interfaces change");
    leader.setCarrier(true, cluster.now, SECOND.interface);
    fixture.run(4_000);
    const begin = cluster.now;
    leader.setCarrier(false, cluster.now, SECOND.interface);
    fixture.run(800);
    cluster.at(cluster.now + 200, faults.unplug(cluster, leader.id, { carrier: true }));
    fixture.run(5_000);
    fixture.expectNoMoves(begin);
  },
};

/** Gives these nodes an interface to a second network, and adds twelve VIPs in that network. */
function addSecondNetwork(fixture: Fixture, nodes: readonly NodeId[]): void {
  for (const node of nodes) {
    fixture.cluster.node(node).setCarrier(true, fixture.cluster.now, SECOND.interface);
  }
  for (let last = 100; last < 112; last++) {
    const address = `${SECOND.prefix}${last}`;
    fixture.cluster.api.upsert(
      { address, group: address, candidates: fixture.everyone() },
      fixture.cluster.now,
    );
  }
  fixture.run(2_000);
}

const publicInterface: Scenario = {
  name: "carrier loss on a public interface moves only its VIPs, while speakers stay connected",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 4, groups: 0, elector });
    addSecondNetwork(fixture, [0, 1, 2, 3]);
    fixture.run(RECOVERY_MS);
    const before = fixture.leaderByVip();
    const node = fixture.cluster.node(fixture.anyLeader());
    const unplugged = fixture.cluster.fault("flap", "the public interface of a node");
    node.setCarrier(false, fixture.cluster.now, SECOND.interface);
    const tookMs = fixture.untilLed(1_200);
    assert.ok(tookMs >= 900, `moved after ${tookMs} ms`);
    const moved = movedFrom(fixture, before);
    assert.ok(moved.length > 0 && moved.every((from) => from === node.id), String(moved));
    const end = fixture.cluster.now;
    node.setCarrier(true, end, SECOND.interface);
    unplugged();
    withOneAnswer(fixture, 5_000);
    fixture.expectNoMoves(end);
  },
};

const onlyOneInNetwork: Scenario = {
  name: "the only node in the VIPs' network leads them all, and again after a power failure",
  run(seed, elector) {
    const fixture = new Fixture({ seed, nodes: 4, groups: 0, elector });
    addSecondNetwork(fixture, [2]);
    assert.deepEqual(new Set(fixture.leaderByVip().values()), new Set([2]));
    faults.restart(fixture.cluster, 2, 5_000, "powerOff");
    fixture.run(10_000);
    withOneAnswer(fixture, 2_000);
    assert.deepEqual(new Set(fixture.leaderByVip().values()), new Set([2]));
  },
};

/** The scenarios with closed ports, lost links, and other hosts that use a VIP. */
export const conflictScenarios: readonly Scenario[] = [
  publicInterface,
  onlyOneInNetwork,
  closedAtStart,
  closedLater,
  otherKey,
  twoVersions,
  addressLost,
  newAddress,
  twoClusters,
  speakersDisconnected,
  coldAndClosed,
  foreignMachine,
  metalLb,
  lateConflict,
  shortCarrier,
  flapAfterOtherLoss,
];
