import { describe, expect, test } from "vitest";
import {
  l2Status,
  node,
  resource,
  snapshotWith,
  speakerStatus,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { EXCLUDE_LABEL } from "../../../lib/placement/exclusion-label.ts";
import type { PoolWarning } from "../../../lib/status/speaker-status.ts";
import { explainCluster, problemsOf } from "../summary/report-fake.ts";

const NODES = ["node1", "node2", "node3"];

/** Returns the SpeakerStatuses in which these nodes warn about the address of default/web. */
function warned(reason: PoolWarning["reason"], ...nodes: string[]): Partial<Snapshot> {
  const poolWarnings = [{ pool: "pool", reason, address: "10.0.0.1" }];
  return { speakerStatuses: nodes.map((name) => speakerStatus(name, { poolWarnings })) };
}

test("a node's own address is a risk, and the Service may keep it", () => {
  const report = explainCluster(snapshotWith(warned("NodeAddressInPool", "node1")));
  expect(report).toMatchObject({ healthy: true, services: [{ health: "works" }] });
  expect(report.problems).toMatchObject([
    { severity: "warning", nextStep: expect.stringMatching(/^If you intend that, keep it\./) },
  ]);
});

test("a Service with the broadcast address fails, although its test connects", () => {
  expect(problemsOf(warned("BroadcastAddressInPool", ...NODES))).toEqual([
    "error BroadcastAddress Service/web",
    "warning BroadcastAddressInPool IPAddressPool/pool",
  ]);
});

describe("a pool outside of a node's subnets", () => {
  const l2Statuses = [l2Status("web", "node1", "FirstInRank", "OtherNetwork")];
  const everywhere = warned("PoolOutsideNetwork", ...NODES);
  const excluded = [node("node1"), node("node2"), node("node3", { [EXCLUDE_LABEL]: "true" })];

  test.each<[string, Partial<Snapshot>, boolean]>([
    ["all nodes are outside", everywhere, true],
    ["another node is inside", warned("PoolOutsideNetwork", "node3"), false],
    [
      "only an excluded node is inside",
      { ...warned("PoolOutsideNetwork", "node1", "node2"), nodes: excluded },
      true,
    ],
    ["routers know it", { ...everywhere, bgpAdvertisements: [resource("routed", {})] }, false],
    ["a test has connected", { ...everywhere, l2Statuses: [l2Status("web", "node1")] }, false],
  ])("if %s", (_, changes, isReported) => {
    expect(problemsOf({ l2Statuses, ...changes })).toEqual(
      isReported ? ["warning PoolOutsideNetwork IPAddressPool/pool"] : [],
    );
  });
});
