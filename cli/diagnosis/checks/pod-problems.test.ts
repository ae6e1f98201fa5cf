import { describe, expect, test } from "vitest";
import { pod, resource, snapshotWith } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Pod } from "../../../lib/kube/objects.ts";
import { explainCluster, problemsOf } from "../summary/report-fake.ts";

test.each([
  ["one warning", "The limit is low.", "The limit is low."],
  [
    "two warnings",
    "No effect:\n  a\n  b (use c)\n\nThe limit is low.",
    "No effect: a, b (use c). The limit is low.",
  ],
])("a chart with %s causes one finding", (_, chartWarnings, message) => {
  const settings = { chartWarnings };
  const configurationStates = [resource("controller", {}, { settings })];
  const { problems } = explainCluster(snapshotWith({ configurationStates }));
  expect(problems).toMatchObject([
    {
      severity: "warning",
      reason: "ChartValues",
      message,
    },
  ]);
});

test("another application's controller doesn't stand in for Herald's", () => {
  const pods = snapshotWith().pods.filter(({ metadata }) => metadata.name !== "controller-node1");
  expect(explainCluster(snapshotWith({ pods })).problems).toMatchObject([
    { reason: "NoController", command: expect.stringContaining("app.kubernetes.io/name=herald,") },
  ]);
});

describe("pods of Herald that can't start", () => {
  const stuck = (component: "speaker" | "controller", on: string, reason: string): Pod => {
    const fake = pod(component, on, "Pending");
    return {
      ...fake,
      status: {
        ...fake.status,
        containerStatuses: [{ image: "herald:0.1.0", state: { waiting: { reason } } }],
      },
    };
  };

  test("are one finding for all nodes that lack the image", () => {
    const pods = [
      pod("controller", "node1"),
      pod("speaker", "node1"),
      ...["node2", "node3"].map((name) => stuck("speaker", name, "ImagePullBackOff")),
    ];
    expect(problemsOf({ pods })).toEqual(["warning ImageMissing Pod/speaker-node2"]);
    expect(explainCluster(snapshotWith({ pods })).problems[0]?.message).toBe(
      "The image herald:0.1.0 isn't on node2 and node3, and can't be pulled. " +
        "Herald's pods can't start there.",
    );
    expect(
      problemsOf({ pods: [...pods.slice(1), stuck("controller", "node2", "ErrImagePull")] }),
    ).toEqual(["error ImageMissing Pod/controller-node2"]);
  });

  test("say why Kubernetes finds no node", () => {
    const message =
      "0/3 nodes are available: 3 node(s) didn't have free ports for the requested pod ports.";
    const { spec: _, ...unplaced } = pod("speaker", "", "Pending");
    const pods = [
      pod("controller", "node1"),
      {
        ...unplaced,
        status: {
          phase: "Pending",
          conditions: [{ type: "PodScheduled", status: "False", message }],
        },
      },
    ];
    const { problems } = explainCluster(snapshotWith({ pods, l2Statuses: [], services: [] }));
    expect(problems.map((problem) => `${problem.reason}: ${problem.message}`)).toEqual([
      `NotScheduled: Kubernetes can't schedule speaker-: ${message}`,
    ]);
  });

  test("have the command that shows a crash", () => {
    const pods = [
      pod("speaker", "node1"),
      pod("speaker", "node2"),
      pod("speaker", "node3"),
      stuck("controller", "node1", "CrashLoopBackOff"),
    ];
    expect(explainCluster(snapshotWith({ pods })).problems).toMatchObject([
      {
        reason: "Crashing",
        message: "The controller is crash looping on node1.",
        command: expect.stringContaining("--previous"),
      },
    ]);
  });

  test("are one finding for many nodes", () => {
    expect(problemsOf({ pods: [pod("controller", "node1"), pod("speaker", "node1")] })).toEqual([
      "warning NoSpeaker Nodes/node2 and node3",
    ]);
  });
});
