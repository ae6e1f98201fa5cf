/** What the plugin says about a node whose kube-proxy calls its rules out of date. */
import { expect, test } from "vitest";
import {
  l2Status,
  snapshotWith,
  speakerStatus,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import { planMove } from "../serving/planned-move.ts";
import { viewOf } from "../view/cluster-view.ts";
import { problemsOf } from "./report-fake.ts";

const fails = [speakerStatus("node2", { kubeProxyFails: true })];

test.each([undefined, "KubeProxyFails"])(
  "the node gets one finding, with the backup routes %s",
  (backupRoutes) => {
    // Speakers of 0.2.0 write that value.
    const speakerStatuses = [
      { metadata: { name: "node2" }, status: { kubeProxyFails: true, backupRoutes } },
    ];
    const l2Statuses = [l2Status("web", "node1")];
    expect(problemsOf({ speakerStatuses, l2Statuses })).toEqual([
      "warning KubeProxyFails Node/node2",
    ]);
  },
);

test("no VIP can be moved to the node", () => {
  const changes = { speakerStatuses: fails, l2Statuses: [l2Status("web", "node1")] };
  expect(planMove(viewOf(snapshotWith(changes)), "default/web", "node2")).toEqual({
    kind: "refused",
    message: expect.stringContaining("kube-proxy"),
  });
});
