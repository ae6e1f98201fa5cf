/** Scenarios that compare the deaths and failovers that speakers report with what happened. */

import { strict as assert } from "node:assert";
import { type NodeId, nodeIdOf } from "../events.ts";
import * as faults from "../faults.ts";
import { FIRST_INTERFACE } from "../interfaces.ts";
import { type Scenario, Fixture } from "./fixture.ts";

/** Asserts that exactly these nodes were reported as down, and these VIPs once as failed over. */
function expectReported({ events }: Fixture, nodes: NodeId[], vips: readonly string[]): void {
  const down = events.flatMap((each) => (each.kind === "nodeDown" ? nodeIdOf(each.about) : []));
  const failovers = events.flatMap((each) => (each.kind === "failover" ? each.address : []));
  assert.deepEqual(new Set(down), new Set(nodes));
  assert.deepEqual(failovers.toSorted(), vips.toSorted());
}

/** The node's link is down for 3 s, and its port forwards again after `blockedMs`. */
function replug({ cluster }: Fixture, node: NodeId, blockedMs: number): void {
  faults.breakPort(cluster, node, { network: FIRST_INTERFACE, noCarrierMs: 3_000, blockedMs });
}

function rebootSwitch(fixture: Fixture): void {
  for (const { id } of fixture.cluster.nodes) replug(fixture, id, 12_000 + 1_000 * id);
}

/** The scenarios of this file, each with two and with three nodes. */
export const reportScenarios: readonly Scenario[] = [2, 3].flatMap((nodes): Scenario[] => [
  {
    name: `${nodes} nodes report no death and no failover when their switch reboots`,
    run(seed, elector) {
      const fixture = new Fixture({ seed, nodes, elector });
      rebootSwitch(fixture);
      fixture.run(20_000);
      expectReported(fixture, [], []);
    },
  },
  {
    name: `of ${nodes} nodes, only the one whose cable was out is reported`,
    run(seed, elector) {
      const fixture = new Fixture({ seed, nodes, elector });
      const node = fixture.anyLeader();
      const vips = fixture.led(node);
      replug(fixture, node, 12_000);
      fixture.run(20_000);
      expectReported(fixture, [node], vips);
    },
  },
  {
    name: `one of ${nodes} nodes dies while their switch reboots, and is reported afterwards`,
    run(seed, elector) {
      const fixture = new Fixture({ seed, nodes, elector });
      const node = fixture.anyLeader();
      const vips = fixture.led(node);
      rebootSwitch(fixture);
      fixture.run(9_000);
      faults.powerOffForGood(fixture.cluster, node);
      fixture.run(3_000);
      expectReported(fixture, [], []);
      fixture.run(7_000);
      expectReported(fixture, [node], vips);
    },
  },
  {
    name: `the last of ${nodes} nodes reports at once if it hears its gateway`,
    run(seed, elector) {
      const fixture = new Fixture({ seed, nodes, elector });
      const others = [1, 2].slice(0, nodes - 1);
      const vips = others.flatMap((node) => fixture.led(node));
      for (const node of others) faults.powerOffForGood(fixture.cluster, node);
      fixture.run(1_500);
      expectReported(fixture, others, vips);
    },
  },
]);
