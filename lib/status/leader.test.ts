import { describe, expect, test } from "vitest";
import type { CustomResource } from "../kube/objects.ts";
import { leaderAmong, statusUpdaterOf, unreachableReportCounterOf } from "./leader.ts";
import { leaderStatus } from "./parse-statuses.ts";
import { type SpeakerStatus, withoutStaleReports, WRITER_LABEL } from "./speaker-status.ts";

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

describe("a reported move", () => {
  const services = ["default/web"];
  const moved = (at: string, isCurrent = true): SpeakerStatus => ({
    moves: [{ at, reason: "LeaderDead", isCurrent, services }],
  });

  /** The leader according to these reports, and to a status of each node with its `since`. */
  function leaderOf(reports: CustomResource[], since: Record<string, string>): string | undefined {
    const statuses = Object.entries(since).map(([node, time]) =>
      leaderStatus({ metadata: { name: node }, status: { node, since: time } }),
    );
    const updated = statusUpdaterOf(reports, READY)("default/web", statuses);
    return leaderAmong(updated, unreachableReportCounterOf(reports, READY))?.node;
  }

  test("stands in while the former leader is back, and after it has deleted its status", () => {
    expect(leaderOf([report("node2", moved(LATE))], { node1: EARLY })).toBe("node2");
    expect(leaderOf([report("node2", moved(LATE))], {})).toBe("node2");
  });

  test("wins although the new leader's clock is behind", () => {
    expect(leaderOf([report("node2", moved(EARLY))], { node1: LATE })).toBe("node2");
    expect(leaderOf([report("node2", moved(EARLY))], { node1: LATE, node2: EARLY })).toBe("node2");
  });

  test("doesn't count once its speaker has stepped down, as after a split", () => {
    expect(leaderOf([report("node2", moved(LATE, false))], { node1: EARLY })).toBe("node1");
    expect(leaderOf([report("node2", moved(LATE, false))], {})).toBeUndefined();
  });

  test("loses to a leader that more speakers reach", () => {
    const reports = [report("node2", moved(LATE)), report("node3", silent("node2"))];
    expect(leaderOf(reports, { node1: EARLY, node2: LATE })).toBe("node1");
  });

  test("of a speaker without the API server loses to the leader that has replaced it", () => {
    const reports = [report("node2", moved(LATE)), report("node3", moved(EARLY))];
    expect(leaderOf(reports, { node3: EARLY })).toBe("node3");
  });

  test("doesn't count if its speaker isn't ready, or was replaced", () => {
    expect(leaderOf([report("node4", moved(LATE))], { node1: EARLY })).toBe("node1");
    const metadata = { name: "node2", labels: { [WRITER_LABEL]: "gone" } };
    const reports = withoutStaleReports([{ metadata, status: moved(LATE) }], []);
    expect(leaderOf(reports, { node1: EARLY })).toBe("node1");
  });
});
