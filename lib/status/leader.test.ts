import { expect, test } from "vitest";
import type { CustomResource } from "../kube/objects.ts";
import { leaderAmong, unreachableReportCounterOf } from "./leader.ts";
import type { SpeakerStatus } from "./speaker-status.ts";

const EARLY = "2026-01-01T00:00:00Z";
const LATE = "2026-01-01T00:05:00Z";
const READY = new Set(["node1", "node2", "node3"]);
const STATUSES = [
  { node: "node1", since: LATE },
  { node: "node2", since: EARLY },
];

function report(name: string, status: SpeakerStatus): CustomResource {
  return { metadata: { name }, status };
}

function silent(...nodes: string[]): SpeakerStatus {
  return { downNodes: nodes.map((node) => ({ node, since: EARLY, neverHeard: true })) };
}

function blocked(...nodes: string[]): SpeakerStatus {
  return { unreachableNodes: nodes };
}

test("the latest leader wins while a VIP moves", () => {
  expect(leaderAmong(STATUSES, () => 0)?.node).toBe("node1");
  expect(leaderAmong(STATUSES.toReversed(), () => 0)?.node).toBe("node1");
});

test.each([silent, blocked])("the node that the others reach wins over a later one", (misses) => {
  const reports = [
    report("node1", misses("node2", "node3")),
    report("node2", misses("node1")),
    report("node3", misses("node1")),
  ];
  expect(leaderAmong(STATUSES, unreachableReportCounterOf(reports, READY))?.node).toBe("node2");
});

test("the reports of a speaker that isn't ready don't count", () => {
  const countUnreachableReports = unreachableReportCounterOf(
    [report("node4", silent("node1"))],
    READY,
  );
  expect(leaderAmong(STATUSES, countUnreachableReports)?.node).toBe("node1");
});

test("all readers choose the same of two leaders of the same second", () => {
  const statuses = STATUSES.map(({ node }) => ({ node, since: EARLY }));
  expect(leaderAmong(statuses.toReversed(), () => 0)).toBe(leaderAmong(statuses, () => 0));
});

test("an object without a node is no leader", () => {
  expect(leaderAmong([{}, { node: "" }], () => 0)).toBeUndefined();
});
