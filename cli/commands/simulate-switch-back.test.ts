import { expect, test } from "vitest";
import { endpoints, pod, resource } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { CONTROL_PLANE_LABEL, EXCLUDE_LABEL } from "../../lib/placement/exclusion-label.ts";
import { herald } from "../command-fake.ts";
import type { Effect } from "../diagnosis/change/effect.ts";
import { balanced, metalLbPods, nodesWithLabels, peer } from "../diagnosis/switch/metallb-fake.ts";

const HEALTHY = { services: [balanced("web", "10.0.0.1")] };

function command(release: string): string {
  const [version, mode = "native"] = release.split(" ");
  return `simulate switch-back --metallb-version ${version} --metallb-mode ${mode}`;
}

async function effectsOf(release: string, changes: Partial<Snapshot>): Promise<Effect[]> {
  const { code, out } = await herald(`${command(release)} -o json`, { ...HEALTHY, ...changes });
  const { effects } = JSON.parse(out) as { effects: Effect[] };
  expect(code).toBe(effects.some(({ severity }) => severity === "error") ? 1 : 0);
  return effects;
}

test.each([
  ["0.15.2 native", false],
  ["0.15.2 frr", true],
  ["0.14.9 native", true],
])("says whether %s is untested", async (release, isUntested) => {
  const { code, out } = await herald(command(release), HEALTHY);
  expect([code, out.includes("is untested")]).toEqual([0, isUntested]);
  expect(out).toMatch(/^Not checked: /m);
});

test.each(["simulate switch-back", command("0.15"), command("0.12.1"), command("0.15.2 bird")])(
  "refuses %s",
  async (words) => expect(await herald(words)).toMatchObject({ code: 2, out: "" }),
);

const withPeer = (spec: object): Partial<Snapshot> => ({ bgpPeers: [peer("a", spec)] });
const twoPeers = (spec: object, first: object = {}): Partial<Snapshot> => ({
  bgpPeers: [peer("a", first), peer("b", { peerAddress: "10.0.0.253", ...spec })],
});
const onNode = (name: string): object => ({ nodeSelectors: [{ matchLabels: { name } }] });
const sharing = (
  policy: "Local" | "Cluster",
  selector?: Record<string, string>,
): Partial<Snapshot> => {
  const rest = {
    annotations: { "metallb.io/allow-shared-ip": "a" },
    loadBalancerIP: "10.0.0.1",
    externalTrafficPolicy: policy,
    ...(selector && { selector }),
  };
  return {
    services: [
      balanced("dns", "10.0.0.1", { ...rest, ports: [{ port: 53 }] }),
      balanced("web", "10.0.0.1", rest),
    ],
    endpointSlices: [endpoints("dns", "node1"), endpoints("web", "node1")],
  };
};

const BFD = { bfdProfiles: [resource("fast", {})] };
const LARGE = {
  bgpAdvertisements: [resource("ad", { communities: ["large:1:2:3"] })],
  communities: [resource("names", { communities: [{ name: "a", value: "large:1:2:3" }] })],
};
const POOLS = [
  resource("pool", { addresses: ["10.0.0.0/24"] }),
  resource("six", { addresses: ["fd00::/120"] }),
];
const ONLY_IPV4 = {
  pools: POOLS,
  bgpAdvertisements: [resource("ad", { ipAddressPools: ["pool"] })],
};
const APART = twoPeers({ myASN: 1, ...onNode("b") }, onNode("a"));
const CONTROL_PLANE = { [CONTROL_PLANE_LABEL]: "", [EXCLUDE_LABEL]: "" };
const LAST_RESORTS = { nodes: nodesWithLabels(CONTROL_PLANE) };
const EXCLUDED = ["error metallb-system ExcludedNodes", "error web NoLongerAnnounced"];
const speaker = pod("speaker", "node1", "Pending");
const containers = [{ name: "speaker", args: ["--ignore-exclude-lb"] }];
const IGNORING = { ...LAST_RESORTS, pods: [{ ...speaker, spec: { ...speaker.spec, containers } }] };
const REFUSED = { services: [balanced("web", "10.0.0.1", { loadBalancerIP: "10.9.0.1" })] };
const INVALID = resource("controller", {}, { result: "Invalid", errorSummary: "No Secret" });

test.each<[string, string, Partial<Snapshot>, string[]]>([
  [
    "pools that overlap",
    "0.15.2",
    { pools: [...POOLS, resource("twin", { addresses: ["10.0.0.128/25"] })] },
    ["error twin Conflict"],
  ],
  ["a reported error", "0.15.2", { configurationStates: [INVALID] }, ["error controller Invalid"]],
  ["BFD", "0.15.2", BFD, ["error fast Unsupported"]],
  ["BFD", "0.15.2 frr", BFD, []],
  ["a keepalive time", "0.15.2", withPeer({ keepaliveTime: "10s" }), ["error a Unsupported"]],
  ["unset fields", "0.15.2", withPeer({ keepaliveTime: "0s", disableMP: false }), []],
  [
    "the default of graceful restart",
    "0.15.2",
    withPeer({ enableGracefulRestart: undefined }),
    ["note a GracefulRestart"],
  ],
  ["a field that it ignores", "0.14.3", withPeer({ connectTime: "10s" }), []],
  ["a field that it lacks", "0.15.2 frr", withPeer({ localASN: 1 }), ["error a Unsupported"]],
  ["large communities", "0.15.2", LARGE, ["error ad Unsupported", "error names Unsupported"]],
  ["large communities", "0.15.2 frr-k8s", LARGE, []],
  [
    "IPv6 over BGP",
    "0.15.2",
    { pools: POOLS, bgpAdvertisements: [resource("ad", {})] },
    ["error ad Unsupported"],
  ],
  ["IPv6 beside BGP", "0.14.9", ONLY_IPV4, []],
  ["IPv6 beside BGP", "0.14.8", ONLY_IPV4, ["error ad Unsupported"]],
  ["two peers", "0.15.2 frr", twoPeers({}), []],
  ["two router IDs", "0.15.2 frr", twoPeers({ routerID: "1.1.1.1" }), ["error b Unsupported"]],
  ["two ASNs on different nodes", "0.15.2 frr", APART, ["error b Unsupported"]],
  ["two ASNs on different nodes", "0.16.0 frr", APART, []],
  ["only control plane nodes", "0.15.2", LAST_RESORTS, EXCLUDED],
  ["the label without pods", "0.15.2", { ...LAST_RESORTS, pods: [] }, EXCLUDED],
  ["only control plane nodes", "0.13.12", LAST_RESORTS, []],
  ["the label false", "0.15.2", { nodes: nodesWithLabels({ [EXCLUDE_LABEL]: "false" }) }, EXCLUDED],
  [
    "a control plane node beside workers",
    "0.15.2",
    { nodes: [...LAST_RESORTS.nodes.slice(0, 1), ...nodesWithLabels({}).slice(1)] },
    [],
  ],
  ["an ignored label", "0.15.2", IGNORING, ["warning metallb-system NeedsHelmValue"]],
  ["an ignored label", "0.14.3", IGNORING, EXCLUDED],
  ["a shared IP", "0.15.2", sharing("Cluster"), []],
  ["a shared IP with one selector", "0.15.2", sharing("Local", { app: "web" }), []],
  [
    "a shared IP with two selectors",
    "0.15.2",
    sharing("Local"),
    ["error dns CannotShare", "error web CannotShare"],
  ],
  [
    "a sharing key that it ignores",
    "0.14.8",
    sharing("Cluster"),
    ["error web LosesAddress", "warning dns IgnoredAnnotation", "warning web IgnoredAnnotation"],
  ],
  ["a refused request", "0.15.2", REFUSED, ["error web RequestRefused"]],
  ["a cluster without pods", "0.15.2", { ...REFUSED, pods: [] }, ["error web RequestRefused"]],
  [
    "a cluster to which MetalLB has returned",
    "0.15.2",
    { ...BFD, pods: metalLbPods(), configurationStates: [] },
    ["error fast Unsupported"],
  ],
])("judges %s for MetalLB %s", async (_, release, changes, expected) => {
  const effects = await effectsOf(release, changes);
  const found = effects.map(({ severity, subject, reason }) => [severity, subject.name, reason]);
  expect(found.map((each) => each.join(" "))).toEqual(expected);
});

test("prints the commands that repair the cluster", async () => {
  const annotations = { "metallb.io/address-pool": "pool" };
  const effects = await effectsOf("0.14.8", {
    ...LAST_RESORTS,
    ...withPeer({ keepaliveTime: "10s" }),
    services: [balanced("web", "10.0.0.1", { annotations })],
  });
  expect(effects.flatMap((each) => each.command ?? [])).toEqual([
    "kubectl patch bgppeers.metallb.io a --namespace metallb-system --type=merge " +
      `--patch '{"spec":{"keepaliveTime":null}}'`,
    `kubectl label nodes node1 node2 node3 ${EXCLUDE_LABEL}-`,
    "kubectl annotate service web --namespace default --overwrite " +
      "metallb.universe.tf/address-pool=pool",
  ]);
});

test.each<[string, object, string[]]>([
  ["0.15.2", { serviceSelectors: [{ matchLabels: { a: "b" } }] }, ["error"]],
  ["0.16.0", { serviceSelectors: [{ matchLabels: { a: "b" } }] }, []],
  ["0.16.1", { asPathPrepend: 2, weightByPods: true }, ["error", "warning"]],
  ["0.15.2", { serviceSelectors: [], asPathPrepend: 0, weightByPods: false }, []],
])("MetalLB %s ignores fields of %j", async (release, spec, severities) => {
  const effects = await effectsOf(release, { bgpAdvertisements: [resource("all", spec)] });
  const ignored = effects.filter(({ reason }) => reason === "IgnoredField");
  expect(ignored.map(({ severity }) => severity)).toEqual(severities);
});

test.each([
  ["10.0.0.1", ["LosesAddress"]],
  ["10.0.0.1,fd00::1", []],
])("a PreferDualStack Service that requests %s", async (request, reasons) => {
  const web = balanced("web", undefined, {
    annotations: { "metallb.io/loadBalancerIPs": request },
    ipFamilyPolicy: "PreferDualStack",
    clusterIPs: ["10.96.0.10", "fd96::10"],
  });
  const ingress = [{ ip: "10.0.0.1" }, { ip: "fd00::1" }];
  const effects = await effectsOf("0.15.2", {
    services: [{ ...web, status: { loadBalancer: { ingress } } }],
    pools: [resource("pool", { addresses: ["10.0.0.0/24", "fd00::/120"] })],
  });
  expect(effects.map(({ reason }) => reason)).toEqual(reasons);
});
