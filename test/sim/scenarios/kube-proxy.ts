/** Scenarios in which kube-proxy says that it can't write its rules, while the Node is Ready. */

import { strict as assert } from "node:assert";
import type { KubeProxyState } from "../../../speaker/election/messages/message.ts";
import { READINESS_DELAY_MS } from "../../../speaker/election/timing.ts";
import type { NodeId } from "../events.ts";
import * as faults from "../faults.ts";
import type { Fixture, Scenario } from "./fixture.ts";
import { oneVip } from "./priority.ts";

function set({ cluster }: Fixture, state: KubeProxyState, ...nodes: NodeId[]): void {
  for (const node of nodes) cluster.api.setKubeProxy(node, state, cluster.now);
}

const yields: Scenario = {
  name: "a preferred leader whose kube-proxy fails yields after 15 s, and returns as late",
  run(seed, elector) {
    const { fixture, leader } = oneVip(seed, elector);
    fixture.prefer(leader);
    fixture.run(READINESS_DELAY_MS);
    for (const state of ["fails", "works"] as const) {
      const begin = fixture.cluster.now;
      set(fixture, state, leader);
      fixture.run(READINESS_DELAY_MS - 100);
      fixture.expectNoMoves(begin);
      fixture.run(1_000);
      assert.equal(fixture.anyLeader() === leader, state === "works");
      faults.restart(fixture.cluster, leader, 1_500, "update");
      fixture.run(25_000);
      assert.equal(fixture.movesSince(begin).length, 1);
    }
  },
};

const together: Scenario = {
  name: "nothing moves when kube-proxy fails on all nodes, and recovers, within seconds",
  run(seed, elector) {
    const { fixture, leader, second, third } = oneVip(seed, elector);
    fixture.run(READINESS_DELAY_MS);
    const begin = fixture.cluster.now;
    const steps = { fails: [leader, second, third], works: [third, second, leader] } as const;
    for (const state of ["fails", "works"] as const) {
      for (const node of steps[state]) {
        set(fixture, state, node);
        fixture.run(6_000);
      }
      fixture.run(20_000);
    }
    fixture.expectNoMoves(begin);
  },
};

const needsProof: Scenario = {
  name: "a leader whose kube-proxy fails yields only to a node that has worked for 15 s",
  run(seed, elector) {
    const { fixture, leader, second, third } = oneVip(seed, elector);
    const begin = fixture.cluster.now;
    set(fixture, "fails", leader, second);
    set(fixture, "unknown", third);
    fixture.run(20_000);
    fixture.prefer(third);
    fixture.run(20_000);
    set(fixture, "works", third);
    fixture.run(READINESS_DELAY_MS - 100);
    fixture.expectNoMoves(begin);
    fixture.run(1_000);
    assert.equal(fixture.anyLeader(), third);
  },
};

const failover: Scenario = {
  name: "a failover avoids a node whose kube-proxy fails, unless it's the last one",
  run(seed, elector) {
    const { fixture, leader, second, third } = oneVip(seed, elector);
    set(fixture, "fails", second);
    fixture.prefer(second);
    fixture.run(1_000);
    for (const [dead, next] of [
      [leader, third],
      [third, second],
    ] as const) {
      faults.powerOffForGood(fixture.cluster, dead);
      fixture.run(6_000);
      assert.equal(fixture.anyLeader(), next);
    }
  },
};

/** The scenarios that check when a node with a failing kube-proxy loses and gets VIPs. */
export const kubeProxyScenarios: readonly Scenario[] = [yields, together, needsProof, failover];
