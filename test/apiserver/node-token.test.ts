/** An attacker has the token of the speaker pod on one node. The chart is on a real API server. */
import assert from "node:assert/strict";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { eventually } from "../../lab/eventually.ts";
import type { KubeClient, KubeError } from "../../lib/kube/client.ts";
import { ConfigurationStateWriter } from "../../lib/kube/configuration-state.ts";
import {
  bgpSessionStates,
  configurationStates,
  type CustomResource,
  ipAddressPools,
  type ResourceType,
  secrets,
  serviceBgpStatuses,
  serviceL2Statuses,
  services,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import { createKubeClient } from "../../lib/kube/transport/http-client.ts";
import { systemClock as clock } from "../../lib/runtime/clock.ts";
import { silentLogger as log } from "../../lib/runtime/log-fake.ts";
import { systemRandom as random } from "../../lib/runtime/random.ts";
import { CHART, helm } from "../../scripts/chart-render.ts";
import { nodeLabelValue } from "../../speaker/main-thread/status/writers/node-label.ts";
import { SpeakerStatusWriter } from "../../speaker/main-thread/status/writers/speaker-status.ts";
import {
  objectName,
  StatusObjects,
} from "../../speaker/main-thread/status/writers/status-objects.ts";
import { withSkipReason } from "../skip-reason.ts";
import { type ApiServer, startApiServer } from "./api-server.ts";
import { whyNoApiServerOrHelm } from "./binaries.ts";

const namespace = "metallb-system";
const WITHIN = { timeoutMs: 60_000 };
/** The name of the node that is attacked. It's too long for a label value. */
const VICTIM = `victim.${"long.".repeat(15)}example`;
const REJECTED = expect.stringContaining("The speaker on node evil can");
const STATUS = { subresource: "status" } as const;
const APPLY = { type: "apply", fieldManager: "attacker", force: true } as const;
const PER_NODE = [serviceL2Statuses, serviceBgpStatuses, bgpSessionStates];
const missing = whyNoApiServerOrHelm();

let server: ApiServer;
const clients: { close(): void }[] = [];
let admin: KubeClient;
let attacker: KubeClient;
let victim: KubeClient;

async function kubectl(args: string, input = ""): Promise<string> {
  const result = await server.kubectl([...args.split(" "), "-n", namespace], { input });
  assert.equal(result.code, 0, result.stderr);
  return result.stdout.trim();
}

function install(...args: string[]): void {
  const command = ["upgrade", "--install", "herald", CHART, "-n", namespace, ...args];
  const { code, stderr } = helm(command, { env: { KUBECONFIG: server.kubeconfig } });
  assert.equal(code, 0, stderr);
}

function connect(token: string): KubeClient {
  const kubeConfig = new KubeConfig();
  kubeConfig.loadFromFile(server.kubeconfig);
  kubeConfig.users = kubeConfig.users.map((user) => ({ ...user, token }));
  const client = createKubeClient({ kubeConfig, userAgent: "herald-test", clock });
  clients.push(client);
  return client;
}

/** Connects with the token that the kubelet of the node would give its speaker. */
async function speakerOn(nodeName: string, pod: string): Promise<KubeClient> {
  const containers = [{ name: "speaker", image: "herald" }];
  const spec = { nodeName, serviceAccountName: "herald-speaker", containers };
  const items = [
    { apiVersion: "v1", kind: "Node", metadata: { name: nodeName } },
    { apiVersion: "v1", kind: "Pod", metadata: { name: pod }, spec },
  ];
  await kubectl("create -f -", JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  const binding = `--bound-object-kind=Pod --bound-object-name=${pod}`;
  return connect(await kubectl(`create token herald-speaker ${binding}`));
}

/** Returns "allowed" if the request succeeds, and otherwise the API server's error message. */
function outcome(request: Promise<unknown>): Promise<string> {
  return request.then(
    () => "allowed",
    ({ message }: KubeError) => message,
  );
}

/** Writes a status object with the speaker's own code. Returns its name. */
async function report(
  client: KubeClient,
  node: string,
  type: ResourceType<CustomResource>,
): Promise<{ namespace: string; name: string }> {
  const name = objectName("l2", node, "default/web");
  const common = { client, clock, random, log, namespace, node };
  const objects = new StatusObjects(type, { ...common, owner: () => undefined, onResult() {} });
  objects.set(name, { labels: {}, status: { node } });
  objects.start();
  await eventually(
    async () => expect((await admin.get(type, { namespace, name })).status).toMatchObject({ node }),
    { ...WITHIN, what: `a ${type.kind} of ${node}` },
  ).finally(() => objects.stop());
  return { namespace, name };
}

function reportDead(client: KubeClient, name: string): Promise<string> {
  const status = { downNodes: [{ node: "other", since: "2026-01-01T00:00:00Z" }] };
  return outcome(client.patch(speakerStatuses, { namespace, name }, { status }, APPLY));
}

describe.skipIf(missing !== undefined)(withSkipReason("one node's token", missing), () => {
  beforeAll(async () => {
    server = await startApiServer();
    await kubectl(`create namespace ${namespace}`);
    install();
    await kubectl("wait --for=condition=Established --timeout=60s crd --all");
    admin = connect(server.token);
    attacker = await speakerOn("evil", "speaker-a");
    victim = await speakerOn(VICTIM, "speaker-b");
    await eventually(async () => expect(await reportDead(attacker, "any")).toEqual(REJECTED), {
      ...WITHIN,
      what: "the policy to take effect",
    });
  });
  afterAll(async () => {
    for (const client of clients) client.close();
    await server?.stop();
  });

  test("can't report a dead node in the name of another node", async () => {
    expect(await reportDead(attacker, VICTIM)).toEqual(REJECTED);
    expect(await reportDead(victim, VICTIM)).toBe("allowed");
    expect(await reportDead(attacker, VICTIM)).toEqual(REJECTED);
    expect(await reportDead(attacker, "evil")).toBe("allowed");
    const name = { namespace, name: VICTIM };
    expect(await outcome(attacker.delete(speakerStatuses, name))).toContain("forbidden");
  });

  test("doesn't keep a speaker's two writers from sharing its SpeakerStatus", async () => {
    const common = { client: victim, clock, random, log, namespace, node: VICTIM };
    const options = { ...common, owner: () => undefined, pod: () => undefined, onResult() {} };
    const deaths = new SpeakerStatusWriter("downNodes", options);
    const reports = new SpeakerStatusWriter("reports", options);
    onTestFinished(async () => void (await Promise.all([deaths.stop(), reports.stop()])));
    const stored = async (): Promise<unknown> =>
      (await admin.get(speakerStatuses, { namespace, name: VICTIM })).status;
    const downNodes = [{ node: "node3", since: "2026-01-01T00:00:00Z" }];
    const addressConflicts = [{ address: "fd00::1", mac: "02:00:00:00:00:0a" }];
    deaths.start();
    reports.start();
    deaths.update({ downNodes });
    reports.update({ addressConflicts });
    await expect.poll(stored).toEqual({ downNodes, addressConflicts });
    deaths.update({ downNodes: [] });
    await expect.poll(stored).toEqual({ downNodes: [], addressConflicts });
  });

  test.each(PER_NODE)("can't create or change a $kind of another node", async (type) => {
    const theirs = await report(victim, VICTIM, type);
    const labelOf = (node: string): object => ({
      metadata: { labels: { "metallb.io/node": nodeLabelValue(node) } },
    });
    const forged = { namespace, name: "forged" };
    const change = { status: { serviceName: "other", peer: "192.0.2.1" } };
    expect([
      await outcome(attacker.patch(type, theirs, change, STATUS)),
      await outcome(attacker.patch(type, theirs, labelOf("evil"))),
      await outcome(attacker.patch(type, forged, labelOf(VICTIM), APPLY)),
      await outcome(attacker.patch(type, forged, {}, APPLY)),
      await outcome(attacker.patch(type, forged, labelOf("evil"), APPLY)),
      await outcome(attacker.patch(type, forged, { status: { node: VICTIM } }, STATUS)),
    ]).toEqual([REJECTED, REJECTED, REJECTED, REJECTED, "allowed", REJECTED]);
    await report(attacker, "evil", type);
  });

  test.each(PER_NODE)("can't keep the name of another node's $kind", async (type) => {
    const theirs = await report(victim, VICTIM, type);
    const take = (finalizers: readonly string[]): Promise<string> => {
      const metadata = { labels: { "metallb.io/node": "evil" }, finalizers };
      return outcome(attacker.patch(type, theirs, { metadata }, APPLY));
    };
    await attacker.delete(type, theirs);
    expect([await take(["a.example/b"]), await take([]), await take(["a.example/b"])]).toEqual([
      REJECTED,
      "allowed",
      REJECTED,
    ]);
    // The API server itself adds a finalizer, which stays while the object has a dependent.
    const foreground = "--cascade=foreground --wait=false";
    await kubectl(`delete ${type.plural} ${theirs.name} ${foreground}`);
    await report(victim, VICTIM, type);
  });

  test("can update its report after an administrator has added a finalizer", async () => {
    const own = await report(attacker, "evil", serviceL2Statuses);
    await admin.patch(serviceL2Statuses, own, { metadata: { finalizers: ["a.example/b"] } });
    const metadata = { labels: { more: "yes" } };
    expect(await outcome(attacker.patch(serviceL2Statuses, own, { metadata }))).toBe("allowed");
  });

  test("can add its own connection test to the leader's status, and nothing else", async () => {
    const theirs = await report(victim, VICTIM, serviceL2Statuses);
    const write = (client: KubeClient, status: object): Promise<string> =>
      outcome(client.patch(serviceL2Statuses, theirs, { status }, STATUS));
    const test = { from: "evil", result: "Connected" };
    expect([
      await write(attacker, { test }),
      await write(victim, { reason: "Resumed" }),
      await write(attacker, { test: { ...test, from: "other" } }),
      await write(attacker, { test, mac: "02:00:00:00:00:66" }),
      await write(attacker, { test, reason: null }),
      await write(attacker, { test: null }),
    ]).toEqual(["allowed", "allowed", REJECTED, REJECTED, REJECTED, "allowed"]);
  });

  test("can't write the ConfigurationState of another speaker, or of the controller", async () => {
    const name = `speaker-${VICTIM}`;
    const writer = new ConfigurationStateWriter({
      client: victim,
      clock,
      random,
      log,
      namespace,
      name,
      labels: {},
      fieldManager: "configReconciler",
      owner: async () => undefined,
    });
    writer.report([]);
    writer.start();
    const stored = (): Promise<CustomResource> =>
      admin.get(configurationStates, { namespace, name });
    await eventually(async () => expect((await stored()).status).toBeDefined(), {
      ...WITHIN,
      what: "the victim's own state",
    }).finally(() => writer.stop());
    const invalid = { status: { result: "Invalid" } };
    const controller = { namespace, name: "controller" };
    expect([
      await outcome(attacker.patch(configurationStates, { namespace, name }, invalid, STATUS)),
      await outcome(attacker.patch(configurationStates, controller, {}, APPLY)),
    ]).toEqual([REJECTED, REJECTED]);
  });

  test("can't assign an IP, or change a pool", async () => {
    const service = { namespace: "default", name: "kubernetes" };
    expect([
      await outcome(attacker.patch(services, service, { status: {} }, STATUS)),
      await outcome(attacker.patch(ipAddressPools, { namespace, name: "pool" }, {}, APPLY)),
    ]).toEqual([expect.stringContaining("forbidden"), expect.stringContaining("forbidden")]);
  });

  test("can't report with a token that names no node", async () => {
    const client = connect(await kubectl("create token herald-speaker"));
    expect(await reportDead(client, "any")).toContain("This token names no node");
  });

  test("can read the webhooks' key only until speaker.passwordSecrets is set", async () => {
    const read = (name: string): Promise<string> =>
      outcome(attacker.list(secrets, { namespace, fieldSelector: `metadata.name=${name}` }));
    expect(await read("metallb-webhook-cert")).toBe("allowed");
    install("--set", "speaker.passwordSecrets={router}");
    await expect.poll(() => read("metallb-webhook-cert")).toContain("forbidden");
    expect(await read("router")).toBe("allowed");
  });
});
