/** The controller marks a dead node's pods, with the chart's RBAC rules and admission policy. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { Registry } from "prom-client";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { DownNodeReconciler } from "../../controller/down-nodes/down-node-reconciler.ts";
import { markPod } from "../../controller/down-nodes/pod-marks.ts";
import type { PodOnNode } from "../../controller/down-nodes/pods-to-mark.ts";
import { type KubeClient, KubeError } from "../../lib/kube/client.ts";
import { createKubeClient } from "../../lib/kube/http-client.ts";
import {
  endpointSlices,
  nodes,
  pods,
  SERVICE_NAME_LABEL,
  services,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import { systemClock as clock } from "../../lib/runtime/clock.ts";
import { silentLogger } from "../../lib/runtime/log.ts";
import { systemRandom as random } from "../../lib/runtime/random.ts";
import { renderedObjects } from "../chart/objects.ts";
import { eventually } from "../lab/eventually.ts";
import { type ApiServer, startApiServer } from "./api-server.ts";
import { whyNoApiServerOrHelm } from "./binaries.ts";

const NAMESPACE = "metallb-system";
const NODES = { node1: "192.0.2.1", node2: "192.0.2.2", node3: "192.0.2.3" };
const RUNNING = {
  phase: "Running",
  podIP: "10.1.0.1",
  conditions: ["Initialized", "Ready", "ContainersReady"].map((type) => ({ type, status: "True" })),
};
const MARK = { message: "down", at: "2026-01-01T12:00:00Z", requiresPolicy: true };

const missing = whyNoApiServerOrHelm();
let server: ApiServer;
let admin: KubeClient;
/** With the token of the controller's service account. */
let controller: KubeClient;

describe.skipIf(missing !== undefined)(`a dead node${missing ? ` (${missing})` : ""}`, () => {
  beforeAll(install);
  afterAll(() => server?.stop());

  it("has its pod marked as not ready, once", async () => {
    const pod = await addPod("once", "node1");
    expect(await markPod(controller, pod, MARK)).toBe("marked");
    expect(await readyOf(pod)).toMatchObject({ status: "False", reason: "NodeDown" });
    expect(await markPod(controller, pod, MARK)).toBe("skipped");
  });

  it("isn't confused with the node or the pod in a forged EndpointSlice", async () => {
    const pod = await addPod("forged", "node2");
    for (const forged of [{ node: "node1" }, { uid: "other" }, { name: "missing" }]) {
      expect(await markPod(controller, { ...pod, ...forged }, MARK)).toBe("skipped");
    }
    expect(await readyOf(pod)).toMatchObject({ status: "True" });
  });

  it("keeps its pods if no policy limits the controller, unless the user insists", async () => {
    const pod = await addPod("unlimited", "node1");
    expect(await markPod(admin, pod, MARK)).toBe("noPolicy");
    expect(await readyOf(pod)).toMatchObject({ status: "True" });
    expect(await markPod(admin, pod, { ...MARK, requiresPolicy: false })).toBe("marked");
  });

  it("is no excuse for a stolen token to make other changes", async () => {
    const pod = await addPod("stolen", "node1");
    const notReady = { type: "Ready", status: "False" };
    const attacks = [
      {},
      { status: { conditions: [{ type: "Ready", $patch: "delete" }] } },
      { status: { conditions: [{ type: "Ready", status: "Unknown" }] } },
      { status: { conditions: [notReady, { type: "Initialized", status: "False" }] } },
      { status: { conditions: [notReady, { type: "DisruptionTarget", status: "True" }] } },
      { status: { conditions: [notReady], phase: "Failed" } },
      { status: { conditions: [notReady], podIP: "10.9.9.9", podIPs: null } },
      { status: { conditions: [notReady], podIP: null, podIPs: null } },
      { status: { conditions: [notReady] }, metadata: { labels: { app: "other" } } },
      { status: { conditions: [notReady] }, metadata: { annotations: { a: "b" } } },
      { status: { conditions: [notReady] }, metadata: { finalizers: ["example.com/keep"] } },
    ];
    for (const attack of attacks) {
      expect(await refusalOf(pod, attack), JSON.stringify(attack)).toMatch(/Herald's controller/);
    }
    const allowed = { status: { conditions: [notReady] } };
    expect(await refusalOf(pod, allowed, true)).toMatch(/must not send dry runs/);
    expect(await refusalOf(pod, allowed)).toBeUndefined();
    const back = { status: { conditions: [{ type: "Ready", status: "True" }] } };
    expect(await refusalOf(pod, back)).toMatch(/only from True to False/);
  });

  it("loses its pods once per death, and only while most nodes are alive", async () => {
    const web = await addWeb();
    const messages = await startReconciler({ silent: [NODES.node2, NODES.node3] });
    const count = (text: string): number => messages.filter((each) => each.includes(text)).length;
    const marks = (): number => count("node3 is down. Marked 1");

    await report({ node1: ["node2", "node3"] });
    await expect.poll(() => count("more than half")).toBe(2);
    await report({ node1: [] });
    await report({ node1: ["node3"], node2: ["node3"] });
    await expect.poll(marks).toBe(1);
    expect(await readyOf(web.node3)).toMatchObject({ status: "False" });

    // The kubelet takes the mark back, and the speakers repeat their reports.
    await admin.patch(pods, nameOf(web.node3), { status: RUNNING }, { subresource: "status" });
    await report({ node1: ["node3", "gone"] });
    // A later death shows that the controller has seen all that.
    await report({ node1: ["node3", "node2"] });
    await expect.poll(() => count("more than half")).toBe(3);
    expect(marks()).toBe(1);
    for (const pod of Object.values(web)) {
      expect(await readyOf(pod)).toMatchObject({ status: "True" });
    }
  });
});

async function install(): Promise<void> {
  server = await startApiServer({ serverArgs: ["--disable-admission-plugins=ServiceAccount"] });
  admin = clientWith(server.token);
  const kubectl = async (args: readonly string[], input = ""): Promise<string> => {
    const { code, stdout, stderr } = await server.kubectl(args, { input });
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const items = renderedObjects().filter(({ kind }) => /Role|ServiceAccount|Policy/.test(kind));
  await kubectl(["create", "namespace", NAMESPACE]);
  await kubectl(["apply", "-f", join(import.meta.dirname, "../../crds/speakerstatus.yaml")]);
  await kubectl(["apply", "-f", "-"], JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  const token = await kubectl(["create", "token", "herald-controller", "-n", NAMESPACE]);
  controller = clientWith(token.trim());
  for (const [name, address] of Object.entries(NODES)) {
    const addresses = [{ type: "InternalIP", address }];
    await admin.create(nodes, { metadata: { name }, status: { addresses } });
    await addPod(`speaker-${name}`, name, NAMESPACE);
  }
  const canary = await addPod("canary", "node1");
  await eventually(
    async () => assert.match((await refusalOf(canary, {})) ?? "", /Herald's controller/),
    { timeoutMs: 60_000, what: "the policy to take effect" },
  );
}

function clientWith(token: string): KubeClient {
  const kubeConfig = new KubeConfig();
  const caData = Buffer.from(server.certificateAuthority).toString("base64");
  kubeConfig.loadFromClusterAndUser(
    { name: "test", server: server.url, caData, skipTLSVerify: false },
    { name: "test", token },
  );
  return createKubeClient({ kubeConfig, userAgent: "test", clock, requestTimeoutMs: 60_000 });
}

/** A ready pod. In Herald's namespace, it's a speaker. */
async function addPod(name: string, node: string, namespace = "default"): Promise<PodOnNode> {
  const { metadata } = await admin.create(pods, {
    metadata: { namespace, name, labels: { "app.kubernetes.io/component": "speaker" } },
    spec: { nodeName: node, containers: [{ name: "main", image: "main" }] },
  });
  await admin.patch(pods, { namespace, name }, { status: RUNNING }, { subresource: "status" });
  return { namespace, name, uid: metadata.uid ?? "", node };
}

/** A Service with a pod on each node. */
async function addWeb(): Promise<Record<keyof typeof NODES, PodOnNode>> {
  const web = {
    node1: await addPod("web1", "node1"),
    node2: await addPod("web2", "node2"),
    node3: await addPod("web3", "node3"),
  };
  const metadata = { namespace: "default", name: "web" };
  await admin.create(services, { metadata, spec: { type: "LoadBalancer", ports: [{ port: 80 }] } });
  const status = { loadBalancer: { ingress: [{ ip: "192.0.2.80" }] } };
  await admin.patch(services, metadata, { status }, { subresource: "status" });
  await admin.create(endpointSlices, {
    metadata: { ...metadata, labels: { [SERVICE_NAME_LABEL]: "web" } },
    addressType: "IPv4",
    endpoints: Object.values(web).map(({ name, uid, node }, index) => ({
      addresses: [`10.1.0.${index + 1}`],
      nodeName: node,
      targetRef: { kind: "Pod", name, uid },
    })),
  });
  return web;
}

/** Returns the messages of its log, now and later. */
async function startReconciler({ silent }: { silent: readonly string[] }): Promise<string[]> {
  const messages: string[] = [];
  const remember = (_: string, { msg }: { msg: string }): void => void messages.push(msg);
  const reconciler = new DownNodeReconciler({
    client: controller,
    urgentClient: controller,
    clock,
    random,
    log: { ...silentLogger, info: remember, warn: remember },
    recorder: { event() {} },
    registry: new Registry(),
    tcpProbe: ({ host }, _, onAnswer) => (silent.includes(host) ? undefined : onAnswer()),
    namespace: NAMESPACE,
    podName: "",
    lbClass: "",
    marksPods: "auto",
  });
  onTestFinished(() => reconciler.stop());
  await reconciler.start();
  return messages;
}

/** Writes the SpeakerStatuses of these nodes, in order. */
async function report(deadByReporter: Record<string, readonly string[]>): Promise<void> {
  for (const [name, dead] of Object.entries(deadByReporter)) {
    const status = { deadNodes: dead.map((node) => ({ node, since: MARK.at })) };
    await admin.patch(
      speakerStatuses,
      { namespace: NAMESPACE, name },
      { status },
      { type: "apply" },
    );
  }
}

function nameOf({ namespace, name }: PodOnNode): { namespace: string; name: string } {
  return { namespace, name };
}

async function readyOf(pod: PodOnNode): Promise<unknown> {
  const { status } = await admin.get(pods, nameOf(pod));
  return status?.conditions?.find(({ type }) => type === "Ready");
}

/** Why the API server refuses this patch of the controller. Undefined if it accepts it. */
async function refusalOf(
  pod: PodOnNode,
  patch: object,
  dryRun = false,
): Promise<string | undefined> {
  const options = { subresource: "status", type: "strategic", dryRun } as const;
  try {
    await controller.patch(pods, nameOf(pod), patch, options);
    return undefined;
  } catch (error) {
    if (error instanceof KubeError) return error.message;
    throw error;
  }
}
