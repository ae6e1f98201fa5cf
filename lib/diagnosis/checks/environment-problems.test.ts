import { expect, test } from "vitest";
import type { Environment } from "../cluster/environment.ts";
import { resource, snapshotWith } from "../cluster/snapshot-fake.ts";
import { explainCluster } from "../summary/report-fake.ts";
import { environmentProblems } from "./environment-problems.ts";

const NOTHING: Environment = {
  misplaced: [],
  kubeProxy: undefined,
  metalLb: undefined,
  systemDaemonSets: [],
  webhookConfigurations: [],
  lacksSpeakerStatusCrd: false,
  pools: snapshotWith().pools,
  networks: { nodes: [], serviceCidrs: [] },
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
  [
    "a pool with cluster IPs",
    {
      networks: {
        nodes: [],
        serviceCidrs: [resource("kubernetes", { cidrs: ["fd00::/108", "10.0.0.0/16"] })],
      },
    },
    ["PoolInClusterNetwork IPAddressPool metallb-system/pool"],
  ],
  [
    "a pool with addresses of pods",
    {
      networks: {
        nodes: [{ metadata: { name: "node1" }, spec: { podCIDRs: ["10.0.0.64/26"] } }],
        serviceCidrs: [],
      },
    },
    ["PoolInClusterNetwork IPAddressPool metallb-system/pool"],
  ],
])("finds %s", (_name, found, expected) => {
  const problems = environmentProblems({ ...NOTHING, ...found }, explainCluster(snapshotWith()));
  expect(
    problems.map(
      ({ reason, subject: { kind, namespace, name } }) => `${reason} ${kind} ${namespace}/${name}`,
    ),
  ).toEqual(expected);
});

test("ignores the mode of kube-proxy when Herald announces only over BGP", () => {
  expect(
    environmentProblems(
      { ...NOTHING, kubeProxy: IPVS },
      explainCluster(snapshotWith({ l2Advertisements: [] })),
    ),
  ).toEqual([]);
});
