import { once } from "node:events";
import type { AddressInfo } from "node:net";
import tls from "node:tls";
import { isDeepStrictEqual } from "node:util";
import { expect, test } from "vitest";
import { explainCluster } from "../../cli/diagnosis/summary/report-fake.ts";
import { acceptsQuietly } from "../../controller/down-nodes/kubelet-probe.ts";
import { SlowRecoveryCheck } from "../../controller/down-nodes/slow-recovery-check.ts";
import {
  reportsDown,
  resource,
  snapshotWith,
  speakerStatus,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { COMPONENT_LABEL, NAME_LABEL } from "../../lib/kube/herald-pod.ts";
import {
  configurationStates,
  type CustomResource,
  nodes,
  pods,
  selfSubjectAccessReviews,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { makeCertificate } from "../../lib/server/certificate-maker.ts";
import { slowRecoveryCausesOf } from "../../lib/status/slow-recovery.ts";

const namespace = "metallb-system";
const HOUR_MS = 3_600_000;
const PATCH_POD_STATUS = { verb: "patch", resource: "pods", subresource: "status" };
const BYPASS = { verb: "bypass", group: "metallb.io", resource: "admissionpolicies" };
const OLD = { message: "An old cause.", nextStep: "An old cure." };

/** Nodes are given by their numbers. The controller "own" runs on node1, and "other" on node2. */
interface Setup {
  readonly size?: number;
  readonly closed?: readonly number[];
  readonly isProxied?: boolean;
  readonly notReady?: readonly number[];
  readonly withoutAddress?: readonly number[];
  readonly speakers?: readonly number[];
  readonly statuses?: readonly CustomResource[];
  /** The requests that RBAC allows the controller to make. */
  readonly permissions?: readonly object[];
  readonly stored?: object;
}

class Fixture {
  readonly clock = new FakeClock();
  readonly client = new FakeKubeClient();
  readonly probed: number[] = [];
  readonly events: string[] = [];
  closed: readonly number[];

  constructor(setup: Setup) {
    const { client, clock } = this;
    const { size = 3, speakers = [1, 2], permissions = [PATCH_POD_STATUS], stored = {} } = setup;
    this.closed = setup.closed ?? [];
    for (let node = 1; node <= size; node++) this.#addNode(node, setup);
    for (const node of speakers) this.#addPod(`speaker${node}`, "speaker", node);
    this.#addPod("own", "controller", 1);
    this.#addPod("other", "controller", 2);
    for (const each of setup.statuses ?? [speakerStatus("node1", {})]) {
      client.put(speakerStatuses, each);
    }
    client.put(configurationStates, resource("controller", {}, { markingObstacles: stored }));
    client.onReview(selfSubjectAccessReviews, (review) => ({
      ...review,
      status: {
        allowed: permissions.some((each) =>
          isDeepStrictEqual(each, review.spec.resourceAttributes),
        ),
      },
    }));

    const note = (event: string): void => void this.events.push(event);
    new SlowRecoveryCheck({
      client,
      clock,
      namespace,
      podName: "own",
      random: seededRandom(1),
      log: { ...silentLogger, warn: note, info: note },
      isProxied: async () => setup.isProxied === true,
      accepts: async ({ host }) => {
        // The kubelets listen only on IPv4.
        if (host.includes(":")) return false;
        const node = Number(host.at(-1));
        this.probed.push(node);
        return !this.closed.includes(node);
      },
    }).start();
  }

  get writes(): number {
    return this.client.calls.filter(({ verb }) => verb === "patch").length;
  }

  /** What `doctor` says about recovery after this time. */
  async doctorAfter(ms: number): Promise<string> {
    await this.clock.advance(ms);
    const snapshot = snapshotWith({
      pods: (await this.client.list(pods)).items,
      configurationStates: (await this.client.list(configurationStates)).items,
    });
    return explainCluster(snapshot)
      .problems.filter(({ reason }) => reason === "SlowRecovery")
      .map(({ severity, message, nextStep }) => `${severity}: ${message} ${nextStep}`)
      .join();
  }

  #addNode(node: number, { notReady = [], withoutAddress = [] }: Setup): void {
    const ips = withoutAddress.includes(node) ? [] : [`2001:db8::${node}`, `192.0.2.${node}`];
    this.client.put(nodes, {
      metadata: { name: `node${node}` },
      status: {
        addresses: ips.map((address) => ({ type: "InternalIP", address })),
        conditions: [{ type: "Ready", status: notReady.includes(node) ? "Unknown" : "True" }],
      },
    });
  }

  #addPod(name: string, component: string, node: number): void {
    const labels = { [NAME_LABEL]: "herald", [COMPONENT_LABEL]: component };
    this.client.put(pods, {
      metadata: { namespace, name, labels },
      spec: { nodeName: `node${node}` },
      status: { phase: "Running" },
    });
  }
}

test("a healthy cluster gets two early checks, then one an hour, and no write", async () => {
  const fixture = new Fixture({ size: 6 });
  expect(await fixture.doctorAfter(1.5 * HOUR_MS)).toBe("");
  expect([fixture.probed, fixture.writes, fixture.events]).toEqual([[2, 3, 2, 3, 2, 3], 0, []]);
});

test("doctor warns of a NetworkPolicy that applies only after the first check", async () => {
  const fixture = new Fixture({});
  expect(await fixture.doctorAfter(1_000)).toBe("");
  fixture.closed = [2, 3];
  expect(await fixture.doctorAfter(90_000)).toMatch(/10250/);
});

test.each<[string, Setup, RegExp]>([
  ["the port is closed", { closed: [2, 3] }, /^warning: .*node2 or node3.*TCP port 10250/],
  ["a proxy accepts each connection", { isProxied: true }, /^warning: .*A proxy.*ports 10250/],
  ["only one other node accepts", { closed: [3] }, /kubelet of node3,/],
  ["the other one of two nodes is closed", { size: 2, closed: [2] }, /kubelet of node2,/],
  ["the nodes for comparison are closed", { size: 6, closed: [2, 3, 4] }, /10250/],
  [
    "only a former speaker reports the node",
    { closed: [3], statuses: [reportsDown("node9", "node3")] },
    /10250/,
  ],
  ["a Node has no address", { withoutAddress: [3] }, /IP address: node3/],
  ["its own Node has no address", { withoutAddress: [1] }, /IP address: node1/],
  ["one of two Nodes has no address", { size: 2, withoutAddress: [2] }, /IP address: node2/],
  ["the next failure is one too many", { notReady: [3] }, /More than half/],
  ["the speakers can't report", { statuses: [] }, /SpeakerStatus/],
  ["the controller may not patch pods", { permissions: [] }, /no permission/],
  [
    "it may not patch pods in a cluster of two nodes",
    { size: 2, permissions: [] },
    /no permission/,
  ],
  ["the cluster has no RBAC", { permissions: [PATCH_POD_STATUS, BYPASS] }, /administrator/],
])("doctor warns if %s", async (_, setup, warning) => {
  expect(await new Fixture(setup).doctorAfter(60_000)).toMatch(warning);
});

test.each<[string, Setup]>([
  ["there is one node", { size: 1 }],
  ["only one node is left", { size: 2, notReady: [2] }],
  ["there are two nodes", { size: 2 }],
  ["only the controller's own node is closed", { speakers: [2, 3], closed: [1] }],
  ["enough other nodes accept", { size: 5, closed: [2, 3] }],
  ["one of four nodes isn't ready", { size: 4, notReady: [2], withoutAddress: [2] }],
  [
    "the first nodes are closed, but not ready",
    { size: 8, notReady: [2, 3, 4], closed: [2, 3, 4] },
  ],
  ["the silent node is down", { closed: [3], statuses: [reportsDown("node1", "node3")] }],
  ["the speakers haven't started", { speakers: [], statuses: [] }],
  ["the cause ended while the controller restarted", { stored: { own: OLD } }],
  ["the pod that warned is gone", { stored: { gone: OLD } }],
])("doctor doesn't warn if %s", async (_, setup) => {
  const fixture = new Fixture(setup);
  expect([await fixture.doctorAfter(60_000), fixture.events]).toEqual(["", []]);
});

test("a warning comes once, after a minute, and ends within 45 s after its cause", async () => {
  const fixture = new Fixture({ closed: [2] });
  expect(await fixture.doctorAfter(59_000)).toBe("");
  expect(await fixture.doctorAfter(541_000)).not.toBe("");
  fixture.closed = [];
  expect(await fixture.doctorAfter(45_000)).toBe("");

  fixture.closed = [2];
  expect(await fixture.doctorAfter(HOUR_MS)).toBe("");
  expect([fixture.writes, fixture.events]).toEqual([2, ["slowRecovery", "slowRecoveryEnded"]]);
});

test("an old fault is checked every 15 minutes, and a new one soon again", async () => {
  const fixture = new Fixture({ closed: [2] });
  const checks = (): number => fixture.probed.filter((node) => node === 2).length;
  await fixture.clock.advance(24 * HOUR_MS);
  const onFirstDay = checks();
  expect(await fixture.doctorAfter(24 * HOUR_MS)).not.toBe("");
  expect(checks() - onFirstDay).toBe(96);

  fixture.closed = [];
  expect(await fixture.doctorAfter(HOUR_MS / 4)).toBe("");
  fixture.closed = [2];
  expect(await fixture.doctorAfter(HOUR_MS + 60_000)).not.toBe("");
});

test("doctor and the log name the next cause when the first one is fixed", async () => {
  const fixture = new Fixture({ closed: [2], permissions: [] });
  expect(await fixture.doctorAfter(60_000)).toMatch(/10250/);
  fixture.closed = [];
  expect(await fixture.doctorAfter(30_000)).toMatch(/no permission/);
  expect(fixture.events).toEqual(["slowRecovery", "slowRecovery"]);
});

test("a replica keeps the other one's warning, and removes those of former pods", async () => {
  const { clock, client } = new Fixture({ closed: [2], stored: { other: OLD, gone: OLD } });
  await clock.advance(60_000);
  const { items } = await client.list(configurationStates);
  expect([...slowRecoveryCausesOf(items).keys()]).toEqual(["other", "own"]);
});

test("without a ConfigurationState, only the log warns", async () => {
  const fixture = new Fixture({ closed: [2] });
  fixture.client.remove(configurationStates, { namespace, name: "controller" });
  await fixture.clock.advance(120_000);
  expect([fixture.writes, fixture.events]).toEqual([0, ["slowRecovery"]]);
});

test("the probe completes a kubelet's handshake, and fails on a refusal", async () => {
  const host = "127.0.0.1";
  const issued = await makeCertificate({ names: ["kubelet"] });
  const server = tls.createServer({ cert: issued.certificatePem, key: issued.privateKeyPem });
  await once(server.listen(0, host), "listening");
  const { port } = server.address() as AddressInfo;

  const handshake = once(server, "secureConnection");
  expect(await acceptsQuietly({ host, port })).toBe(true);
  const [socket] = await handshake;
  await once(socket.resume(), "end");

  server.close();
  expect(await acceptsQuietly({ host, port })).toBe(false);
});
