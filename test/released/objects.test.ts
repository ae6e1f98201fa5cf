/** Runs the current code on the Services, pods, Secrets, and other objects that 0.1.0 stores. */

import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { markOf, wasMarkedReadyAgain } from "../../controller/down-nodes/pod-readiness.ts";
import { Layer2Addresses } from "../../controller/installation/layer2-addresses.ts";
import { ensureMemberlistSecret } from "../../controller/installation/memberlist-secret.ts";
import { LeaderElector } from "../../controller/leader-election/lease.ts";
import { publishCertificate } from "../../controller/webhook/certificate-secret.ts";
import { originOf } from "../../lib/assignment/assignment-condition.ts";
import { allocatedFromPoolOf } from "../../lib/config/annotations.ts";
import { wasNeverAnnounced } from "../../lib/config/service-conditions.ts";
import type { KubeDependencies } from "../../lib/kube/dependencies.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import {
  type CustomResource,
  ipAddressPools,
  l2Advertisements,
  type Lease,
  leases,
  type Pod,
  type Secret,
  secrets,
  type Service,
  LEASE_NAME,
} from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { Envelopes } from "../../speaker/election/messages/envelope.ts";
import { nodeLabelValue } from "../../speaker/main-thread/status/writers/node-label.ts";
import { SpeakerStatusWriter } from "../../speaker/main-thread/status/writers/speaker-status.ts";
import { parseSpeakerFlags } from "../../speaker/settings/flags.ts";
import { parseMembership } from "../../speaker/settings/membership-settings.ts";
import { MESSAGES } from "./messages.ts";
import { readSamples } from "./samples.ts";

const OBJECTS = readSamples<{
  newService: Service;
  markedPod: Pod;
  unmarkedPod: Pod;
  lease: Lease;
  memberlistSecret: Secret;
  datagramsByKey: Record<string, string>;
  webhookSecret: Secret;
  layer2Pool: CustomResource;
  layer2Advertisement: CustomResource;
  nodeLabels: Record<string, string>;
  fieldManagers: Record<"downNodes" | "reports", string>;
}>("0.1.0/objects.yaml");

const namespace = "metallb-system";

function dependencies(): KubeDependencies & { client: FakeKubeClient; clock: FakeClock } {
  return {
    client: new FakeKubeClient(),
    clock: new FakeClock(),
    random: seededRandom(1),
    log: silentLogger,
    namespace,
  };
}

function textOf(base64 = ""): string {
  return Buffer.from(base64, "base64").toString();
}

test("recognizes the addresses that 0.1.0 has assigned", () => {
  const { newService } = OBJECTS;
  expect(originOf(newService)).toBe("assigned");
  expect(allocatedFromPoolOf(newService.metadata)).toBe("main");
  expect(wasNeverAnnounced(newService.status?.conditions)).toBe(true);
});

test("recognizes the marks of 0.1.0, so that it can take them back", () => {
  expect(markOf(OBJECTS.markedPod)).toEqual({ processId: "abc" });
  expect(wasMarkedReadyAgain(OBJECTS.unmarkedPod)).toBe(true);
});

test("a controller waits for the Lease of 0.1.0, and then takes it over", async () => {
  const options = dependencies();
  const { client, clock } = options;
  const { spec } = client.put(leases, OBJECTS.lease);
  const elector = new LeaderElector({
    ...options,
    name: LEASE_NAME,
    identity: "successor",
    onStartedLeading() {},
    onStoppedLeading() {},
  });
  elector.start();
  await clock.advance(1_000);
  expect(client.peekAll(leases)).toMatchObject([{ spec }]);
  await clock.advance(60_000);
  expect(client.peekAll(leases)).toMatchObject([{ spec: { holderIdentity: "successor" } }]);
});

test("the chart has the names of 0.1.0 for the Lease and the Secrets", () => {
  const chart = readFileSync(new URL("../chart/snapshots/defaults.yaml", import.meta.url), "utf8");
  for (const { metadata } of [OBJECTS.lease, OBJECTS.memberlistSecret, OBJECTS.webhookSecret]) {
    expect(chart).toMatch(new RegExp(`resourceNames: \\[.*\\b${metadata.name}"?[,\\]]`));
  }
});

test("a controller writes the speakers' Secret as 0.1.0 does", async () => {
  const options = dependencies();
  const { metadata, data } = OBJECTS.memberlistSecret;
  const randomBytes = (): Uint8Array => new Uint8Array(16).fill(1);
  await ensureMemberlistSecret({ ...options, name: metadata.name, randomBytes });
  expect(options.client.peekAll(secrets)).toMatchObject([
    { data: { secretkey: data?.["secretkey"] } },
  ]);
});

test.each(Object.entries(OBJECTS.datagramsByKey))(
  "a speaker reads what 0.1.0 has encrypted with the Secret's %s",
  (_, datagram) => {
    const flags = parseSpeakerFlags(
      ["--node-name=a", "--ml-bindaddr=192.0.2.1", "--ml-labels=a=b", "--ml-secret-key-path=/key"],
      {},
    );
    if (flags.kind !== "run") expect.unreachable();
    const readFile = (path: string): string =>
      textOf(OBJECTS.memberlistSecret.data?.[basename(path)]);
    const membership = parseMembership(flags.values, { readFile, bootUnixMs: 0 });
    if (membership.kind !== "valid") expect.unreachable();
    const envelopes = new Envelopes(membership.settings.keys, seededRandom(1));
    expect(envelopes.open("", Buffer.from(datagram, "base64"))).toEqual(MESSAGES.directPing);
  },
);

test("a controller keeps the webhook's certificate of 0.1.0 trusted", async () => {
  const options = dependencies();
  const { metadata, data = {} } = options.client.put(secrets, OBJECTS.webhookSecret);
  const own = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  const bundle = await publishCertificate({ ...options, secretName: metadata.name }, own);
  expect(bundle).toBe(textOf(Object.values(data)[0]) + own);
});

test("a controller recognizes the objects of 0.1.0 for layer2Addresses as its own", async () => {
  const options = dependencies();
  const { client, clock } = options;
  client.put(ipAddressPools, OBJECTS.layer2Pool);
  client.put(l2Advertisements, OBJECTS.layer2Advertisement);
  const reports: unknown[] = [];
  const reconciler = new Layer2Addresses({
    ...options,
    recorder: { event() {} },
    addresses: ["192.0.2.0/24"],
    report: (errors) => reports.push(errors),
  });
  onTestFinished(() => reconciler.stop());
  void reconciler.start();
  await clock.advance(5_000);
  expect(reports.at(-1)).toEqual([]);
  expect(client.calls.filter(({ verb }) => verb === "patch")).toEqual([]);
});

test.each(Object.entries(OBJECTS.nodeLabels))(
  "a speaker finds the statuses with the label %s",
  (label, node) => {
    expect(nodeLabelValue(node)).toBe(label);
  },
);

// With another field manager, the API server would keep the fields that 0.1.0 has applied.
test.each(["downNodes", "reports"] as const)("a speaker replaces the %s of 0.1.0", async (part) => {
  const options = {
    ...dependencies(),
    node: "a",
    owner: () => undefined,
    pod: () => undefined,
    onResult() {},
  };
  const writer = new SpeakerStatusWriter(part, options);
  onTestFinished(() => writer.stop());
  writer.start();
  await options.clock.advance(1_000);
  expect(options.client.calls[0]?.options?.fieldManager).toBe(OBJECTS.fieldManagers[part]);
});
