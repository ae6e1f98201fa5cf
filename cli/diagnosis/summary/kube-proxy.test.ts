/** What the plugin says about a node whose kube-proxy calls its rules out of date. */
import { expect, test } from "vitest";
import {
  l2Status,
  snapshotWith,
  speakerStatus,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import { backupRouteProblems } from "../checks/session-problems.ts";
import { planMove } from "../serving/planned-move.ts";
import { viewOf } from "../view/cluster-view.ts";
import { problemsOf } from "./report-fake.ts";

const fails = [speakerStatus("node2", { kubeProxyFails: true })];

test("the node gets one finding", () => {
  const changes = { speakerStatuses: fails, l2Statuses: [l2Status("web", "node1")] };
  expect(problemsOf(changes)).toEqual(["warning KubeProxyFails Node/node2"]);
});

test.each([true, undefined])("backup routes of 0.2.0 are explained (%s)", (kubeProxyFails) => {
  // They last for 15 seconds after the failure.
  const status = { kubeProxyFails, backupRoutes: "KubeProxyFails" };
  const speakerStatuses = [{ metadata: { name: "node2" }, status }];
  expect(backupRouteProblems(viewOf(snapshotWith({ speakerStatuses })))).toMatchObject([
    {
      message: expect.stringContaining("KubeProxyFails"),
      nextStep: "Read the log of its speaker.",
    },
  ]);
});

test("no VIP can be moved to the node", () => {
  const changes = { speakerStatuses: fails, l2Statuses: [l2Status("web", "node1")] };
  expect(planMove(viewOf(snapshotWith(changes)), "default/web", "node2")).toEqual({
    kind: "refused",
    message: expect.stringMatching(/^node2 can't take over .*kube-proxy/),
  });
});
