import { describe, expect, test } from "vitest";
import { endpoints, resource } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import type { ConfigMap, CustomResource } from "../../lib/kube/objects.ts";
import { CONTROL_PLANE_LABEL, EXCLUDE_LABEL } from "../../lib/placement/exclusion-label.ts";
import { herald } from "../command-fake.ts";
import { balanced, metalLbPods, nodesWithLabels, peer } from "../diagnosis/switch/metallb-fake.ts";
import type { SwitchPrediction } from "../diagnosis/switch/simulate-switch.ts";

const namespace = "metallb-system";
const METALLB = {
  pods: metalLbPods(),
  services: [balanced("web", "10.0.0.1")],
  configurationStates: [],
  l2Statuses: [],
};
const BGP = {
  l2Advertisements: [],
  bgpAdvertisements: [resource("all", {})],
  bgpPeers: [peer("router")],
};
const OLDEST = metalLbPods({ tag: ":v0.13.9", isFromManifests: true });
const SHRUNK = { pods: OLDEST, pools: [resource("pool", { addresses: ["10.0.0.128/25"] })] };

/** Objects that aren't part of a snapshot, by "GROUP/VERSION/PLURAL". */
type Others = Record<string, CustomResource & ConfigMap>;

interface Simulated extends SwitchPrediction {
  readonly metalLb: object;
  readonly code: unknown;
  /** The severity, the subject's name, and the reason of each effect. */
  readonly found: readonly string[];
}

async function simulate(
  changes: Partial<Snapshot>,
  others: Others = {},
  flags = "",
): Promise<Simulated> {
  const client = new FakeKubeClient();
  for (const [path, object] of Object.entries(others)) {
    const [group = "", version = "", plural = ""] = path.split("/");
    const namespaced = object.metadata.namespace !== undefined;
    client.put({ group, version, plural, kind: "", namespaced }, object);
  }
  const words = `simulate switch -o json${flags}`;
  const { code, out } = await herald(words, { ...METALLB, ...changes }, { client });
  const result = JSON.parse(out) as Omit<Simulated, "code" | "found">;
  const found = result.effects.map(
    (each) => `${each.severity} ${each.subject.name} ${each.reason}`,
  );
  return { ...result, code, found };
}

function speakers(metadata: object): Others {
  const labels = metalLbPods()[1]?.metadata.labels ?? {};
  return { "apps/v1/daemonsets": { metadata: { namespace, name: "s", labels, ...metadata } } };
}

test("says that all IPs stay, what it couldn't check, and how to go on", async () => {
  const { code, out } = await herald("simulate switch", METALLB);
  expect(code).toBe(0);
  expect(out).toMatch(/MetalLB 0\.15\.2 in native mode.*No errors\. 1 of 1 Service/s);
  expect(out).toMatch(/^Not checked: the firewall, .*migrate-from-metallb/ms);
});

test("doctor runs it in place of a promise, and exits with 2", async () => {
  expect(await herald("doctor", { ...METALLB, ...SHRUNK })).toMatchObject({
    code: 2,
    out: expect.stringMatching(/Service default\/web: ChangesAddress.*0 of 1 Service/s),
  });
  expect(await herald("doctor", METALLB)).toMatchObject({ code: 2 });
});

test("says so if MetalLB doesn't run", async () => {
  expect(await herald("simulate switch")).toMatchObject({
    code: 2,
    err: expect.stringContaining("MetalLB has no pods"),
  });
});

describe("the version", () => {
  test.each([":0.14.9-debian-12-r1", ":v0.14.9@sha256:00"])("is read from %s", async (tag) => {
    const { metalLb } = await simulate({ pods: metalLbPods({ tag, mode: "frr" }) });
    expect(metalLb).toEqual({ namespace, version: "0.14.9", mode: "frr" });
  });

  test.each(["", ":main", "@sha256:00"])("needs the flag with the image %j", async (tag) => {
    const pods = metalLbPods({ tag });
    expect(await herald("simulate switch", { ...METALLB, pods })).toMatchObject({
      code: 2,
      err: expect.stringContaining("--metallb-version"),
    });
    const { metalLb } = await simulate({ pods }, {}, " --metallb-version v0.14.3");
    expect(metalLb).toMatchObject({ version: "0.14.3" });
  });
});

describe("a Service", () => {
  test("loses an IP that MetalLB 0.13 has kept despite an edit of the pool", async () => {
    const { code, found, effects } = await simulate(SHRUNK);
    expect([code, found]).toEqual([1, ["error web ChangesAddress"]]);
    expect(effects[0]?.message).toMatch(
      /lose 10\.0\.0\.1, and have a free IPv4 .* ignores an edit/,
    );
  });

  test("moves because of an annotation that MetalLB has ignored", async () => {
    const annotations = { "metallb.io/loadBalancerIPs": "10.0.0.9" };
    const { found, effects } = await simulate({
      pods: metalLbPods({ tag: ":v0.14.8" }),
      services: [balanced("web", "10.0.0.1", { annotations })],
    });
    expect(found).toEqual(["error web ChangesAddress"]);
    expect(effects[0]?.command).toBe(
      "kubectl annotate service web --namespace default metallb.io/loadBalancerIPs-",
    );
  });

  test("loses a shared IP because of the ignored key of another Service", async () => {
    const former = { "metallb.universe.tf/allow-shared-ip": "a" };
    const annotations = { ...former, "metallb.io/allow-shared-ip": "b" };
    const { found, effects } = await simulate({
      pods: metalLbPods({ tag: ":v0.14.8" }),
      services: [
        balanced("dns", "10.0.0.1", { annotations, ports: [{ port: 53 }] }),
        balanced("web", "10.0.0.1", { annotations: former }),
      ],
    });
    expect(found).toEqual(["error web ChangesAddress"]);
    expect(effects[0]?.command).toMatch(/service dns .* metallb\.io\/allow-shared-ip-$/);
  });

  test("that is pending shares the IP that it requests, and its holder stays served", async () => {
    const annotations = { "metallb.io/allow-shared-ip": "a" };
    const rest = {
      annotations,
      externalTrafficPolicy: "Local",
      loadBalancerIP: "10.0.0.1",
    } as const;
    const { found } = await simulate({
      services: [
        balanced("dns", undefined, { ...rest, ports: [{ port: 53 }] }),
        balanced("web", "10.0.0.1", rest),
      ],
      endpointSlices: [endpoints("dns", "node1", "node3"), endpoints("web", "node2")],
    });
    expect(found).toEqual(["warning dns SharesAddress"]);
  });

  test("is judged with the labels of all Namespaces", async () => {
    const serviceAllocation = { namespaceSelectors: [{ matchLabels: { team: "a" } }] };
    const pools = [resource("pool", { addresses: ["10.0.0.0/24"], serviceAllocation })];
    const labeled = (name: string): Snapshot["namespaces"] => [
      { metadata: { name, labels: { team: "a" } } },
    ];
    expect((await simulate({ pools, namespaces: labeled("default") })).found).toEqual([]);
    expect((await simulate({ pools, namespaces: labeled("other") })).code).toBe(1);
  });

  test("without an advertisement is an error only if MetalLB can be announcing it", async () => {
    const none = { l2Advertisements: [] };
    expect((await simulate(none)).found).toEqual(["warning web NotAnnounced"]);
    const status = { node: "node1", serviceName: "web", serviceNamespace: "default" };
    const l2Statuses = [resource("l2", {}, status)];
    expect((await simulate({ ...none, l2Statuses })).found).toEqual([
      "error web NoLongerAnnounced",
    ]);
    const invalid = [resource("layer2", { nodeSelectors: [{ matchExpressions: [{ key: "a" }] }] })];
    expect((await simulate({ l2Advertisements: invalid })).found).toEqual([
      "error layer2 Invalid",
      "error web NoLongerAnnounced",
    ]);
  });

  test("counts only if it has the class in MetalLB's flags", async () => {
    const pods = metalLbPods({ args: ["--lb-class", "a.org/lb"], isFromManifests: true });
    const own = balanced("own", "10.0.0.2", { loadBalancerClass: "a.org/lb" });
    const { found, services } = await simulate({
      pods,
      services: [own, balanced("b", "10.9.0.1")],
    });
    expect(services).toEqual({ withAddress: 1, keepAddress: 1 });
    expect(found).toEqual([`warning ${namespace} NeedsHelmValue`]);
  });
});

const RELEASE = { annotations: { "meta.helm.sh/release-name": "metallb" } };
const DEFINITIONS = "apiextensions.k8s.io/v1/customresourcedefinitions";
const POOL_CRD = { name: "ipaddresspools.metallb.io" };
const FRR = "frrk8s.metallb.io/v1beta1/frrconfigurations";
const ROUTERS = {
  bgp: { routers: [{ asn: 64512 }] },
  nodeSelector: { matchLabels: { "kubernetes.io/hostname": "node1" } },
};
const CONTROL_PLANE = nodesWithLabels({ [CONTROL_PLANE_LABEL]: "", [EXCLUDE_LABEL]: "" });
const ADDRESS_POOL = { "metallb.io/v1beta1/addresspools": resource("old", {}) };

test.each<[string, Partial<Snapshot>, Others, string[]]>([
  ["an old chart", { pods: metalLbPods({ tag: ":v0.13.12" }) }, {}, ["error MetalLBTooOld"]],
  ["the oldest manifests", { pods: OLDEST }, {}, []],
  [
    "an old Kubernetes",
    { nodes: nodesWithLabels({}, { kubeletVersion: "v1.29.4+k3s1" }) },
    {},
    ["error KubernetesTooOld"],
  ],
  [
    "32-bit ARM",
    { nodes: nodesWithLabels({}, { architecture: "arm" }).slice(0, 1) },
    {},
    ["error UnsupportedArchitecture"],
  ],
  ["an AddressPool", { pods: OLDEST }, ADDRESS_POOL, ["error NotRead"]],
  ["an AddressPool that MetalLB ignores too", {}, ADDRESS_POOL, []],
  [
    "bgpextras",
    {},
    { "/v1/configmaps": { metadata: { namespace, name: "bgpextras" }, data: { extras: "ip" } } },
    ["error NotRead"],
  ],
  ["an FRRConfiguration", {}, { [FRR]: resource("own", ROUTERS) }, ["error NotRead"]],
  ["MetalLB's FRRConfiguration", {}, { [FRR]: resource("metallb-node1", ROUTERS) }, []],
  [
    "the operator",
    {},
    speakers({ ownerReferences: [{ kind: "MetalLB", name: "metallb" }] }),
    ["error MetalLBOperator"],
  ],
  [
    "crds.enabled: false",
    {},
    { [DEFINITIONS]: { metadata: POOL_CRD } },
    ["warning CRDsNotInRelease"],
  ],
  ["the chart's CRDs", {}, { [DEFINITIONS]: { metadata: { ...POOL_CRD, ...RELEASE } } }, []],
  ["control plane nodes in layer 2 mode", { pods: OLDEST, nodes: CONTROL_PLANE }, {}, []],
  [
    "iBGP without localPref",
    { ...BGP, bgpPeers: [peer("router", { peerASN: 64512 })] },
    {},
    ["warning LocalPreference"],
  ],
  [
    "a peer that gets graceful restart",
    { ...BGP, bgpPeers: [peer("router", { enableGracefulRestart: undefined })] },
    {},
    ["note GracefulRestart"],
  ],
  [
    "eBGP with FRR and one family",
    { ...BGP, pods: metalLbPods({ tag: ":v0.14.9", mode: "frr" }) },
    {},
    [],
  ],
])("judges %s", async (_, changes, others, expected) => {
  const { effects } = await simulate(changes, others);
  expect(effects.map(({ severity, reason }) => `${severity} ${reason}`)).toEqual(expected);
});

describe("a step of the switch is a warning that names the Services that need it", () => {
  test("for the exclusion label", async () => {
    expect(await simulate({ ...BGP, pods: OLDEST, nodes: CONTROL_PLANE })).toMatchObject({
      code: 0,
      effects: [{ reason: "ExcludedNodes", services: ["default/web"] }],
    });
  });

  test("for both families over one session", async () => {
    const changes = { ...BGP, bgpPeers: [peer("router", { peerAddress: "fd00::1" })] };
    const pods = metalLbPods({ tag: ":v0.14.9", mode: "frr" });
    expect(await simulate({ ...changes, pods })).toMatchObject({
      code: 0,
      effects: [{ reason: "SecondFamily", services: ["default/web"] }],
    });
  });
});

test.each<[string, Partial<Snapshot>, Others]>([
  ["Helm", {}, speakers(RELEASE)],
  ["StepByStep", BGP, speakers(RELEASE)],
  ["StepByStep", { pods: OLDEST }, {}],
  ["ArgoCD", {}, speakers({})],
  ["k3s", {}, { ...speakers(RELEASE), "helm.cattle.io/v1/helmcharts": resource("metallb", {}) }],
  [
    "Flux",
    {},
    speakers({
      labels: { app: "metallb", component: "speaker", "helm.toolkit.fluxcd.io/name": "a" },
    }),
  ],
])("chooses the procedure %s", async (name, changes, others) => {
  expect((await simulate(changes, others)).procedure.name).toBe(name);
});

test("names what it may not read", async () => {
  const client = new FakeKubeClient();
  const list = client.list.bind(client);
  client.list = async (type, options) => {
    const isClusterWide = type.plural === "pods" && options?.namespace === undefined;
    if (type.plural !== "configmaps" && !isClusterWide) return list(type, options);
    throw new KubeError({ code: 403, reason: "Forbidden", message: "no" });
  };
  expect(await herald("simulate switch", METALLB, { client })).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^Not checked: .*bgpextras \(no RBAC permission\)/m),
  });
});

test("says that it doesn't read the Secret that a BGPPeer names", async () => {
  const bgpPeers = [peer("router", { passwordSecret: { name: "missing" } })];
  const { out } = await herald("simulate switch", { ...METALLB, ...BGP, bgpPeers });
  expect(out).toMatch(/^Not checked: .*the Secrets with BGP passwords/m);
});

describe("host ports", () => {
  const portsIn = ({ effects }: Simulated): string[] =>
    effects.filter(({ reason }) => reason === "HostPorts").map(({ nextStep }) => nextStep);

  test("those of MetalLB 0.16 are Herald's too", async () => {
    const pods = metalLbPods({ tag: ":v0.16.1" });
    const values = "--set prometheus.metricsPort=9121,speaker.livenessProbe.port=17473'";
    expect(portsIn(await simulate({ pods }))).toEqual([
      expect.stringContaining(`--reset-then-reuse-values ${values}`),
    ]);
    expect(portsIn(await simulate({ pods, ...BGP }))).toEqual([
      expect.stringContaining(`'${values}`),
    ]);
    expect(portsIn(await simulate({}))).toEqual([]);
  });

  test("a port in the user's values is inherited, except in the steps", async () => {
    const pods = metalLbPods({ args: ["--port=8000"] });
    expect(portsIn(await simulate({ pods }))).toEqual([
      expect.stringContaining("--set prometheus.metricsPort=8001'"),
    ]);
    expect(portsIn(await simulate({ pods, ...BGP }))).toEqual([]);
  });
});

test("names a release that has another name than the guide assumes", async () => {
  const pods = metalLbPods().map((pod) => {
    const labels = {
      ...pod.metadata.labels,
      "app.kubernetes.io/instance": "metallb-system-metallb",
    };
    return { ...pod, metadata: { ...pod.metadata, labels } };
  });
  const { code, found, effects } = await simulate({ pods });
  expect([code, found]).toEqual([0, ["warning metallb-system ReleaseName"]]);
  expect(effects[0]?.nextStep).toMatch(
    /metallb-system-metallb-speaker for metallb-speaker.* metallb-system-metallb-herald for/,
  );
});
