import assert from "node:assert/strict";
import { expect, it } from "vitest";
import { viewOf } from "../cluster/cluster-view.ts";
import { snapshotWith, speakerStatus } from "../cluster/snapshot-fake.ts";
import { serviceReport } from "./service-report.ts";

it("points to unreachable speakers if a VIP has no leader", () => {
  const speakerStatuses = [speakerStatus("node1", { unreachableNodes: ["node2"] })];
  const view = viewOf(snapshotWith({ l2Statuses: [], speakerStatuses }));
  const entry = view.services.get("default/web");
  assert.ok(entry !== undefined);
  expect(serviceReport(entry, view).problem).toMatchObject({
    reason: "NotAnnouncedYet",
    message: expect.stringMatching(/ The speaker on node1 can't reach .*: node2\.$/),
    nextStep: expect.stringMatching(/^Open port 7947 /),
  });
});
