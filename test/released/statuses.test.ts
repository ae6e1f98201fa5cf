import { expect, test } from "vitest";
import { VALID } from "../../lib/config/check-each.ts";
import type { CustomResource } from "../../lib/kube/objects.ts";
import type { ContestedService } from "../../lib/status/contested-services.ts";
import { controllerSettingsOf } from "../../lib/status/controller-settings.ts";
import { keyOfReport, reportsWithLiveKubeletOf } from "../../lib/status/down-nodes.ts";
import { leaderStatus, routeStatus, sessionStatus } from "../../lib/status/parse-statuses.ts";
import { refusedServicesOf } from "../../lib/status/refused-services.ts";
import { slowRecoveryCausesOf } from "../../lib/status/slow-recovery.ts";
import { type SpeakerStatus, speakerStatusOf, writerOf } from "../../lib/status/speaker-status.ts";
import { type Schema, schemaOf } from "../crds/schemas.ts";
import { findSample, readSamples, readSamplesOfAllVersions } from "./samples.ts";

const STATUSES = readSamples<Record<string, object>>("0.1.0/statuses.yaml");

const since = "2026-01-01T00:00:00Z";
const address = "192.0.2.10";
const mac = "02:00:00:00:00:01";
const service = "default/web";
const loadBalancerClass = "example.com/herald";

function sample(kind: string, name = "node1"): CustomResource {
  return { metadata: { name }, status: STATUSES[kind] };
}

/** Fails if the API server would drop a field, miss one, or refuse its type or value. */
function expectFits(value: unknown, schema: Schema | undefined, path: string): void {
  const type = Array.isArray(value) ? "array" : (typeof value).replace("number", "integer");
  expect(schema?.type, path).toBe(type);
  expect(schema?.enum ?? [value], path).toContain(value);
  if (typeof value !== "object" || value === null) return;
  for (const field of schema?.required ?? []) expect(value, path).toHaveProperty(field);
  for (const [key, inner] of Object.entries(value)) {
    const ofInner = schema?.items ?? schema?.additionalProperties ?? schema?.properties?.[key];
    expectFits(inner, ofInner, `${path}.${key}`);
  }
}

test.each(
  readSamplesOfAllVersions<object>("statuses.yaml").flatMap((each) => Object.entries(each)),
)("the CRD %s accepts the status of each version", (kind, status) => {
  expectFits(status, schemaOf(kind).properties?.["status"], "status");
});

test.each(readSamplesOfAllVersions<object>("enums.yaml").flatMap((each) => Object.entries(each)))(
  "%s accepts the values of each version",
  (path, values: unknown[]) => {
    const [kind = "", ...fields] = path.split(".");
    let schema = schemaOf(kind).properties?.["status"];
    for (const field of fields) schema = (schema?.items ?? schema)?.properties?.[field];
    for (const value of values) expectFits(value, schema, path);
  },
);

test("reads a ServiceL2Status of 0.1.0", () => {
  const connections = { attempts: 4, connected: 3, refused: 1 };
  expect(leaderStatus(sample("servicel2status"))).toMatchObject({
    service,
    node: "node1",
    since,
    reason: "LeaderDead",
    mac,
    interfaces: ["eth0"],
    test: {
      from: "node2",
      isFromOtherSubnet: true,
      lacksKubeProxy: true,
      result: "Connected",
      address,
      mac,
      node: "node3",
      ports: [80],
      closedPorts: [443],
      skippedPorts: 2,
      connections,
    },
  });
});

test("reads a ServiceBGPStatus and a BGPSessionState of 0.1.0", () => {
  expect(routeStatus(sample("servicebgpstatus"))).toMatchObject({
    service,
    node: "node1",
    peers: ["router"],
  });
  expect(sessionStatus(sample("bgpsessionstate"))).toMatchObject({
    node: "node1",
    bgpPeer: "router",
    peer: "192.0.2.254",
    vrf: "red",
    state: "Established",
    since,
    families: ["IPv4", "IPv6"],
    nextHops: { IPv4: "192.0.2.1" },
    prefixesSent: 2,
    holdTimeSeconds: 90,
    bfd: "Up",
    reason: "OtherSpeaker",
    lastError: "An error",
  });
});

test("reads the restart time of a BGPSessionState", () => {
  const status = findSample<object>("statuses.yaml", "bgpsessionstate", "restartTimeSeconds");
  expect(sessionStatus({ metadata: { name: "node1" }, status }).restartTimeSeconds).toBe(4);
});

test("reads a SpeakerStatus of 0.1.0", () => {
  // Readers cast this status without parsing it, so its type must still agree with the sample.
  const expected: SpeakerStatus = {
    process: { id: "abc", port: 7472, scheme: "HTTPS" },
    settings: {
      loadBalancerClass,
      ignoreExcludeLb: true,
      failback: "sticky",
      connectionDraining: true,
      answerPing: true,
      connectionTest: false,
    },
    downNodes: [{ node: "node2", since, neverHeard: true, isUnconfirmed: true }],
    unreachableNodes: ["node3"],
    hasOtherKey: true,
    backupRoutes: "Booting",
    addressConflicts: [{ address, mac, node: "node3", isUnconfirmed: true }],
    addressesWithoutInterface: [address],
    poolWarnings: [{ pool: "main", reason: "GatewayInPool", address }],
    draining: [{ address, formerLeader: "node2" }],
    firewallProblems: [{ feature: "answerPing", reason: "NftablesFailed", detail: "An error" }],
    moves: [{ at: since, from: "node2", reason: "LeaderDead", services: [service] }],
  };
  expect(speakerStatusOf(sample("speakerstatus"))).toEqual(expected);
});

test("reads what the later builds of 0.1.0 add to a SpeakerStatus", () => {
  const expected: SpeakerStatus = {
    interfaces: [
      {
        name: "eth1",
        addresses: ["192.0.2.1/24", "2001:db8::1/64"],
        hasIpv6: true,
        isSecondary: true,
      },
      { name: "br0", addresses: [], isHostOnly: true },
    ],
    otherNodeAddresses: ["192.0.2.2", "2001:db8::2"],
    checkedAddresses: ["2001:db8::10"],
  };
  const { speakerStatus } = readSamples<{ speakerStatus: CustomResource }>(
    "0.1.0+claims/objects.yaml",
  );
  const status = readSamples<Record<string, object>>("0.1.0+claims/statuses.yaml")["speakerstatus"];
  expect(speakerStatusOf({ ...speakerStatus, status })).toEqual(expected);
  expect(writerOf(speakerStatus)).toBe("0b7d2c1e-6f3a-4c58-9d14-2a8e5b7c9f01");
});

test("reads a ConfigurationState and a pool's condition of 0.1.0", () => {
  const state = sample("configurationstate", "controller");
  const contested: ContestedService = { service, reason: "StatusContested", at: since };
  expect(controllerSettingsOf([state])).toMatchObject({
    loadBalancerClass,
    chartWarnings: "A warning",
  });
  expect(reportsWithLiveKubeletOf([state]).map(keyOfReport)).toEqual([
    keyOfReport({ node: "node2", reporter: "node1", since }),
  ]);
  expect([...slowRecoveryCausesOf([state])]).toEqual([
    ["controller-x7k2p", { message: "A cause", nextStep: "A step" }],
  ]);
  expect(refusedServicesOf([state])).toEqual([{ service, message: "An error" }]);
  expect(state.status).toMatchObject({ contestedServices: [contested] });
  expect(sample("ipaddresspool").status).toMatchObject({ conditions: [{ type: VALID }] });
});
