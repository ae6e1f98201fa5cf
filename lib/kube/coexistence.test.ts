import { beforeEach, expect, test } from "vitest";
import { FakeClock } from "../runtime/clock-fake.ts";
import { silentLogger } from "../runtime/log-fake.ts";
import { findMetalLb, waitForMetalLbToStop } from "./coexistence.ts";
import type { EventRecorder } from "./event-recorder.ts";
import { FakeKubeClient } from "./fake/client-fake.ts";
import { pods } from "./objects.ts";

const namespace = "metallb-system";
const CHART = { "app.kubernetes.io/name": "metallb", "app.kubernetes.io/component": "controller" };
const MANIFESTS = { app: "metallb", component: "controller" };
let client = new FakeKubeClient();
beforeEach(() => {
  client = new FakeKubeClient();
});

function pod(
  name: string,
  {
    labels = CHART,
    args = ["--port=7472"],
    image = "mirror.example/lb",
    phase = "Running",
    ...metadata
  }: {
    labels?: Record<string, string>;
    args?: string[];
    image?: string;
    phase?: string;
    deletionTimestamp?: string;
  } = {},
): void {
  client.put(pods, {
    metadata: { name, namespace, labels, ...metadata },
    spec: { containers: [{ name: "controller", image, args }] },
    status: { phase },
  });
}

test.each([CHART, MANIFESTS])("finds MetalLB's controller by %j", async (labels) => {
  pod("controller-x", { labels });
  expect((await findMetalLb(client, namespace))?.metadata.name).toBe("controller-x");
});

test("finds it by its image if nameOverride has changed the label", async () => {
  const labels = { ...CHART, "app.kubernetes.io/name": "lb" };
  pod("a-proxy", { labels, image: "registry.k8s.io/ingress-nginx/controller:v1.12.0" });
  pod("controller-x", { labels, image: "quay.io/metallb/controller:v0.15.2" });
  expect((await findMetalLb(client, namespace))?.metadata.name).toBe("controller-x");
});

test("ignores MetalLB's speakers, terminated pods, and Herald with MetalLB's name", async () => {
  pod("speaker", { labels: { ...CHART, "app.kubernetes.io/component": "speaker" } });
  pod("evicted", { phase: "Failed" });
  pod("deleted", { deletionTimestamp: "2026-01-01T00:00:00Z" });
  pod("herald", { args: ["/opt/herald/controller.mjs"] });
  expect(await findMetalLb(client, namespace)).toBe(undefined);
});

test("waits for MetalLB to stop, records an event, and retries during an outage", async () => {
  const clock = new FakeClock();
  const recorded: string[] = [];
  const recorder: Pick<EventRecorder, "event"> = {
    event: ({ name }, { reason }) => recorded.push(`${name ?? ""} ${reason}`),
  };
  const warnings: string[] = [];
  let isAlone = false;
  pod("controller-x");
  pod("herald-1", { labels: {} });
  const waiting = waitForMetalLbToStop({
    client,
    clock,
    log: { debug() {}, info() {}, warn: (event) => void warnings.push(event), error() {} },
    recorder,
    namespace,
    podName: "herald-1",
  }).then(() => (isAlone = true));
  await clock.advance(10_000);
  client.outage(true);
  client.remove(pods, { namespace, name: "controller-x" });
  await clock.advance(10_000);
  expect([recorded, isAlone]).toStrictEqual([["herald-1 MetalLBRuns"], false]);
  expect(warnings).toStrictEqual(["metalLbRuns", "metalLbUnknown"]);
  client.outage(false);
  await clock.advance(2_000);
  await waiting;
});

test("checks once a minute if MetalLB still runs after an hour", async () => {
  const clock = new FakeClock();
  pod("controller-x");
  const options = { client, clock, log: silentLogger, recorder: { event() {} }, namespace };
  const waiting = waitForMetalLbToStop({ ...options, podName: undefined });
  await clock.advance(3_600_000);
  const before = client.calls.length;
  await clock.advance(600_000);
  // Ten checks in ten minutes, each with two lists: one for the labels of MetalLB's chart, and one
  // for those of its manifests.
  expect(client.calls.length - before).toBe(2 * 10);

  client.remove(pods, { namespace, name: "controller-x" });
  await clock.advance(60_000);
  await waiting;
});
