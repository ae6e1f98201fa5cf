import { expect, test } from "vitest";
import { snapshotWith } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Pod } from "../../../lib/kube/objects.ts";
import { explainCluster } from "../summary/report-fake.ts";

const CHART = { "app.kubernetes.io/name": "metallb", "app.kubernetes.io/component": "speaker" };
const MANIFESTS = { app: "metallb", component: "speaker" };
const DELETE = "kubectl delete daemonset metallb-speaker --namespace metallb-system";
const HERALD = snapshotWith().pods;

function metalLb(nodeName: string, labels: Record<string, string> = CHART, ready = "True"): Pod {
  return {
    metadata: { name: `metallb-speaker-${nodeName}`, namespace: "metallb-system", labels },
    spec: { nodeName, containers: [{ name: "speaker", args: ["--port=7472"] }] },
    status: { phase: "Running", conditions: [{ type: "Ready", status: ready }] },
  };
}

/** Diagnoses a cluster with these pods, and returns each problem's command by its reason. */
function advice(pods: readonly Pod[]): Record<string, string | undefined> {
  const { problems } = explainCluster(snapshotWith({ pods }));
  return Object.fromEntries(problems.map(({ reason, command }) => [reason, command]));
}

test.each([CHART, MANIFESTS])("says to delete replaced speakers with the labels %j", (labels) => {
  expect(advice([...HERALD, metalLb("node1", labels)])).toEqual({ MetalLBSpeakersRun: DELETE });
});

test("recognizes them by their image if nameOverride has changed the label", () => {
  const containers = [{ name: "speaker", image: "quay.io/metallb/speaker:v0.15.2" }];
  const renamed = metalLb("node1", { ...CHART, "app.kubernetes.io/name": "lb" });
  const pods = [...HERALD, { ...renamed, spec: { nodeName: "node1", containers } }];
  expect(advice(pods)).toEqual({ MetalLBSpeakersRun: DELETE });
});

test("says to keep them while a node has only MetalLB's, which doesn't count as Herald's", () => {
  const others = HERALD.filter(({ spec }) => spec?.nodeName !== "node3");
  expect(advice([...others, metalLb("node1"), metalLb("node3")])).toEqual({
    MetalLBSpeakersRun: expect.stringContaining("kubectl get pods"),
    NoSpeaker: expect.anything(),
  });
});

test("doesn't wait for a node on which MetalLB's speaker doesn't work either", () => {
  const pods = [...HERALD, metalLb("node1"), metalLb("gone", CHART, "False")];
  expect(advice(pods)).toEqual({ MetalLBSpeakersRun: DELETE });
});

test("says to keep them on the way back, when MetalLB's controller runs again", () => {
  const controller = metalLb("node2", { ...CHART, "app.kubernetes.io/component": "controller" });
  expect(advice([...HERALD, controller, metalLb("node1", CHART, "False")])).toEqual({
    MetalLBSpeakersRun: expect.stringContaining("kubectl get pods"),
  });
});

test("doesn't take Herald's speakers for MetalLB's if they have its name", () => {
  const containers = [{ name: "speaker", args: ["/opt/herald/speaker.mjs"] }];
  const renamed = { ...metalLb("node1"), spec: { nodeName: "node1", containers } };
  expect(advice([...HERALD, renamed])).toEqual({});
});
