import { expect, test } from "vitest";
import { NOW } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import { MAX_REPORTS, speakerStatusOf } from "../../../lib/status/speaker-status.ts";
import { viewOf } from "../../diagnosis/view/cluster-view.ts";
import { fakeCluster } from "../cluster-fake.ts";
import { type PageReport, pageReportOf } from "./page-report.ts";

/** The page after node1 has failed, while no ServiceL2Status has changed yet. */
function reportOf(services: number): PageReport {
  const { l2Statuses } = fakeCluster({ nodes: 3, services });
  const failed = fakeCluster({ nodes: 3, services, down: { node: "node1", at: NOW } });
  const speakerStatuses = failed.speakerStatuses.map((object) => {
    const status = speakerStatusOf(object);
    const moves = status.moves?.map((move) => ({
      ...move,
      services: move.services.slice(-MAX_REPORTS),
    }));
    return { ...object, status: { ...status, moves } };
  });
  const view = viewOf({ ...failed, l2Statuses, speakerStatuses });
  return pageReportOf(view, { cluster: "", server: "", isPlayground: false });
}

test("a VIP whose move is reported has its new leader", () => {
  const { services, problems, incidents } = reportOf(150);
  const layer2 = services.filter(({ pool }) => pool === "office");
  expect(new Set(layer2.map(({ leader }) => leader))).toEqual(new Set(["node2", "node3"]));
  expect(problems).toMatchObject([{ reason: "NodeDown", related: [] }]);
  expect(incidents[0]?.message).toMatch(/^\d+ Services failed over/);
});

test("moves beyond the limit are part of one problem, and make the count a minimum", () => {
  const { problems, incidents } = reportOf(4_500);
  expect(problems.filter(({ subject }) => subject.kind === "Service")).toEqual([]);
  expect(problems[0]?.reason).toBe("NodeDown");
  expect(problems[0]?.related.length).toBeGreaterThan(0);
  expect(incidents[0]?.message).toMatch(/^At least [\d,]+ Services failed over/);
});
