import { expect, test } from "vitest";
import {
  l2Status,
  resource,
  service,
  snapshotWith,
  speakerStatus,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import type { CustomResource } from "../../../lib/kube/objects.ts";
import type { PoolWarning } from "../../../lib/status/speaker-status.ts";
import { viewOf } from "../view/cluster-view.ts";
import { reportOf } from "./cluster-report.ts";

const ADVICE = /If you set the Helm value layer2Addresses, .* "pool" .* list every range/;
const addresses = ["10.0.0.0/24"];
const annotations = { "metallb.io/last-applied-spec": "{}" };

function warned(reason: PoolWarning["reason"]): Partial<Snapshot> {
  const poolWarnings = [{ pool: "pool", reason, address: "10.0.0.1" }];
  return {
    speakerStatuses: ["node1", "node2", "node3"].map((node) =>
      speakerStatus(node, { poolWarnings }),
    ),
  };
}

/** The advice for a reason, in a cluster whose Service CIDR overlaps the pool. */
function adviceOf(reason: string, snapshot: Snapshot): string | undefined {
  const environment = {
    misplaced: [],
    kubeProxy: undefined,
    metalLb: undefined,
    systemDaemonSets: [],
    webhookConfigurations: [],
    lacksSpeakerStatusCrd: false,
    serviceCidrs: [resource("kubernetes", { cidrs: addresses })],
  };
  const { problems } = reportOf({ ...viewOf(snapshot), environment });
  return problems.find((problem) => problem.reason === reason)?.nextStep;
}

function fromHelm(pool: CustomResource): CustomResource {
  return { ...pool, metadata: { ...pool.metadata, annotations } };
}

const conflicts = [{ address: "10.0.0.1", mac: "02:00:00:00:00:99" }];
const invalid = resource("controller", {}, { result: "Invalid", errorSummary: "No pool has it" });

test.each<[string, Partial<Snapshot>]>([
  [
    "PoolFull",
    { pools: [resource("pool", { addresses }, { assignedIPv4: 256, availableIPv4: 0 })] },
  ],
  ["PoolInClusterNetwork", {}],
  ["GatewayInPool", warned("GatewayInPool")],
  ["BroadcastAddress", warned("BroadcastAddressInPool")],
  ["PoolOutsideNetwork", { ...warned("PoolOutsideNetwork"), l2Statuses: [] }],
  ["NoRoute", { l2Statuses: [l2Status("web", "node1", "FirstInRank", "NoRoute")] }],
  [
    "AddressConflict",
    { speakerStatuses: [speakerStatus("node1", { addressConflicts: conflicts })] },
  ],
  ["AddressNotInPool", { services: [service("web", "10.9.0.1")], l2Statuses: [] }],
  ["ConfigurationError", { pools: [resource("pool", { addresses: ["10.0.0.0/33"] })] }],
  ["ConfigurationError", { configurationStates: [invalid] }],
  [
    "ExternalIpNotAnnounced",
    { services: [service("web", "10.0.0.1", { externalIPs: ["10.0.0.2"] })] },
  ],
  [
    "OtherLoadBalancerClass",
    { services: [service("web", "10.0.0.1", { loadBalancerClass: "other" })] },
  ],
])("%s names the Helm value only for a pool that came from it", (reason, changes) => {
  const snapshot = snapshotWith(changes);
  expect(adviceOf(reason, { ...snapshot, pools: snapshot.pools.map(fromHelm) })).toMatch(ADVICE);
  expect(adviceOf(reason, snapshot)).not.toMatch("layer2Addresses");
});

test("doesn't name the Helm value for another field, or for another pool", () => {
  const pools = [
    fromHelm(resource("herald", { addresses: ["10.1.0.0/24"], autoAssign: "no" })),
    resource("pool", { addresses }, { assignedIPv4: 256, availableIPv4: 0 }),
  ];
  for (const reason of ["ConfigurationError", "PoolFull"]) {
    expect(adviceOf(reason, snapshotWith({ pools }))).not.toMatch("layer2Addresses");
  }
});
