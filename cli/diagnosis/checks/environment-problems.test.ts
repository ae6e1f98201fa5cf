import { expect, test } from "vitest";
import type { Environment } from "../../../lib/diagnosis/cluster/environment.ts";
import { resource, snapshotWith } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { reportOf } from "../summary/cluster-report.ts";
import { explainCluster } from "../summary/report-fake.ts";
import { viewOf } from "../view/cluster-view.ts";
import { environmentProblems } from "./environment-problems.ts";

const NOTHING: Environment = {
  misplaced: [],
  kubeProxy: undefined,
  metalLb: undefined,
  systemDaemonSets: [],
  webhookConfigurations: [],
  lacksSpeakerStatusCrd: false,
  serviceCidrs: [],
};
const IPVS = 'kind: KubeProxyConfiguration\nipvs:\n  strictARP: false\nmode: "ipvs"\n';
const elsewhere = { ...resource("other", {}), metadata: { name: "other", namespace: "default" } };

test.each<[string, Partial<Environment>, string[]]>([
  ["nothing", {}, []],
  [
    "kube-proxy in IPVS mode without strict ARP",
    { kubeProxy: IPVS },
    ["KubeProxyWithoutStrictArp ConfigMap kube-system/kube-proxy"],
  ],
  ["nothing with strict ARP", { kubeProxy: IPVS.replace("false", "true") }, []],
  ["nothing in another mode", { kubeProxy: IPVS.replace('ipvs"', 'iptables"') }, []],
  [
    "a pool in another namespace",
    { misplaced: [{ kind: "IPAddressPool", object: elsewhere }] },
    ["WrongNamespace IPAddressPool default/other"],
  ],
  [
    "MetalLB",
    { metalLb: { namespace: "metallb-system", name: "controller-x" } },
    ["MetalLBRuns Pod metallb-system/controller-x"],
  ],
])("finds %s", (_name, found, expected) => {
  const problems = environmentProblems(
    { ...NOTHING, ...found },
    snapshotWith(),
    explainCluster(snapshotWith()).pools,
  );
  expect(
    problems.map(
      ({ reason, subject: { kind, namespace, name } }) => `${reason} ${kind} ${namespace}/${name}`,
    ),
  ).toEqual(expected);
});

test.each<[string, Partial<Environment>, Partial<Snapshot>]>([
  [
    "cluster IPs",
    { serviceCidrs: [resource("kubernetes", { cidrs: ["fd00::/108", "10.0.0.0/16"] })] },
    {},
  ],
  [
    "addresses of pods",
    {},
    { nodes: [{ metadata: { name: "node1" }, spec: { podCIDRs: ["10.0.0.64/26"] } }] },
  ],
])("finds a pool with %s", (_name, found, changes) => {
  const environment = { ...NOTHING, ...found };
  const { problems } = reportOf({ ...viewOf(snapshotWith(changes)), environment });
  expect(problems.filter(({ reason }) => reason === "PoolInClusterNetwork")).toMatchObject([
    { subject: { kind: "IPAddressPool", name: "pool" } },
  ]);
});

test("ignores the mode of kube-proxy when Herald announces only over BGP", () => {
  expect(
    environmentProblems(
      { ...NOTHING, kubeProxy: IPVS },
      snapshotWith(),
      explainCluster(snapshotWith({ l2Advertisements: [] })).pools,
    ),
  ).toEqual([]);
});

/** Returns "reason: command" for each problem, with an L2Advertisement in the wrong namespace. */
function commandsWithMisplaced(name: string, changes: Partial<Snapshot>): string[] {
  const object = { metadata: { namespace: "default", name } };
  const environment = { ...NOTHING, misplaced: [{ kind: "L2Advertisement", object }] };
  const { problems } = reportOf({ ...viewOf(snapshotWith(changes)), environment });
  return problems.map(({ reason, command }) => `${reason}: ${command}`);
}

test("moves an advertisement from the wrong namespace, and creates no other", () => {
  const list = "kubectl get l2advertisements.metallb.io,bgpadvertisements.metallb.io";
  expect(commandsWithMisplaced("pool", { l2Advertisements: [], l2Statuses: [] })).toEqual([
    `NoAdvertisement: ${list} --all-namespaces`,
    expect.stringMatching(/^WrongNamespace: .* kubectl create /),
    `PoolNotAnnounced: ${list} --all-namespaces`,
  ]);
});

test("only shows a resource in the wrong namespace if the right one has its name", () => {
  expect(commandsWithMisplaced("layer2", {})).toEqual([
    "WrongNamespace: kubectl get l2advertisement.metallb.io --all-namespaces " +
      "--field-selector metadata.name=layer2 --output yaml",
  ]);
});
