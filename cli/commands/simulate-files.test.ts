import { dump } from "js-yaml";
import { describe, expect, test } from "vitest";
import { LAST_APPLIED_SPEC } from "../../lib/config/annotations.ts";
import { pod, resource, service, session } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { deployments, type KubeObject, type Service } from "../../lib/kube/objects.ts";
import { herald } from "../command-fake.ts";
import {
  CLUSTER,
  FOR_ALL_POOLS,
  IPS,
  judge,
  manifest,
  own,
  PEER,
  pool,
  run,
  stored,
} from "../simulate-change-fake.ts";

const POOL = pool("pool", "10.0.0.0/24");
const WEB = { services: [stored("web", "10.0.0.1")] };
const ENCRYPTED = "ENC[AES256_GCM,data:c2VjcmV0,iv:aXY=,tag:dGFn,type:str]";

function other(apiVersion: string, kind: string, metadata: object, spec: object = {}): object {
  return { apiVersion, kind, metadata, spec };
}

function marked<T extends KubeObject>(object: T, marks: Partial<KubeObject["metadata"]>): T {
  const { labels, annotations } = object.metadata;
  const metadata = {
    labels: { ...labels, ...marks.labels },
    annotations: { ...annotations, ...marks.annotations },
  };
  return { ...object, metadata: { ...object.metadata, ...metadata } };
}

describe("a kustomization", () => {
  test.each([
    ["prod/kustomization.yaml", "resources: [../base]\n"],
    ["prod/overlay.yaml", "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n"],
  ])("in %s gives the command that renders it", async (name, text) => {
    const files = { "patch.yaml": "- op: remove\n", [name]: text };
    const words = `simulate apply -f patch.yaml -f ${name} --prune`;
    expect(await herald(words, CLUSTER, { files })).toMatchObject({
      code: 2,
      err: expect.stringContaining(
        "kubectl kustomize prod | kubectl herald simulate apply -f - --prune",
      ),
    });
  });

  test("of Flux is another kind", async () => {
    const text = dump(other("kustomize.toolkit.fluxcd.io/v1", "Kustomization", { name: "apps" }));
    const files = { "kustomization.yaml": text };
    const { code } = await herald("simulate apply -f kustomization.yaml", CLUSTER, { files });
    expect(code).toBe(0);
  });
});

test("--prune without any of Herald's resources can't tell", async () => {
  expect(await judge("apply -f file --prune", [manifest("web")])).toEqual([
    2,
    "unknown metallb-system NoConfiguration",
  ]);
});

describe("a value that isn't known", () => {
  const unknown = (name: string): unknown[] => [2, `unknown ${name} UnknownValue`];
  const labeled = (labels: object): object => ({
    ...manifest("web"),
    metadata: { name: "web", labels },
  });

  test.each<[string, object[], unknown[]]>([
    ["a range", [pool("pool", "${LB_RANGE}")], unknown("pool")],
    ["an encrypted range", [pool("pool", ENCRYPTED)], unknown("pool")],
    ["a variable without braces", [pool("pool", "$LB_RANGE")], unknown("pool")],
    ["a template", [pool("pool", "{{ .Values.range }}")], unknown("pool")],
    ["a requested IP", [manifest("web", { [IPS]: "${IP:=10.0.0.1}" })], unknown("web")],
    ["a port", [manifest("web", {}, { ports: [{ port: "${PORT}" }] })], unknown("web")],
    ["a type", [manifest("new", {}, { type: "${TYPE}" })], unknown("new")],
    ["another program's annotation", [manifest("web", { hostname: "web.${DOMAIN}" })], [0]],
    ["source ranges", [manifest("web", {}, { loadBalancerSourceRanges: "${LAN}" })], [0]],
    ["a label that nothing selects", [labeled({ team: "${TEAM}" })], [0]],
    [
      "a port of an internal Service",
      [manifest("new", {}, { type: "ClusterIP", ports: [{ port: "${PORT}" }] })],
      [0],
    ],
    [
      "a label that an advertisement selects",
      [
        labeled({ team: "${TEAM}" }),
        own("L2Advertisement", "team", { serviceSelectors: [{ matchLabels: { team: "a" } }] }),
      ],
      unknown("web"),
    ],
    [
      "harm beside it",
      [manifest("web", { [IPS]: "${IP}" }), pool("pool", "10.0.0.0/25")],
      [1, "error db ChangesAddress", "unknown web UnknownValue"],
    ],
    [
      "harm that it can prevent",
      [pool("pool", "10.0.0.0/25"), pool("upper", "${UPPER}")],
      [2, "unknown upper UnknownValue", "unknown db ChangesAddress"],
    ],
  ])("%s", async (_, objects, expected) => {
    expect(await judge("apply -f file", objects)).toEqual(expected);
  });

  test("keeps its object from being pruned, and isn't accepted with the assumptions", async () => {
    const objects = [pool("pool", "${LB_RANGE}"), FOR_ALL_POOLS];
    expect(await judge("apply -f file --prune --accept-assumptions", objects)).toEqual(
      unknown("pool"),
    );
  });

  test("an encrypted password counts as the stored one", async () => {
    const peer = (spec: object): object[] => [
      own("BGPPeer", "router", { ...PEER, password: ENCRYPTED, ...spec }),
    ];
    const routed = (password: string): Partial<Snapshot> => ({
      ...WEB,
      l2Advertisements: [],
      bgpAdvertisements: [resource("bgp", {})],
      bgpPeers: [resource("router", { ...PEER, password })],
    });
    const assumed = [2, "unknown web Assumption"];
    const { code, out } = await run("apply -f file", peer({}), routed("s3cret"));
    expect([code, out]).toEqual([0, expect.stringContaining("the password of BGPPeer router")]);
    expect(await judge("apply -f file", peer({ peerASN: 1 }), routed("s3cret"))).toEqual(assumed);
    expect(await judge("apply -f file", peer({}), routed(""))).toEqual(assumed);
    expect(await judge("apply -f file", peer({ password: "a${b}" }), routed("a${b}"))).toEqual([0]);
  });

  test("a file that is encrypted as a whole can't be judged", async () => {
    const { code, err } = await run("apply -f file", [{ apiVersion: ENCRYPTED, kind: ENCRYPTED }]);
    expect([code, err]).toEqual([2, expect.stringContaining("sops decrypt")]);
  });
});

describe("an object without a namespace", () => {
  const inShop = (object: Service): Service => ({
    ...object,
    metadata: { ...object.metadata, namespace: "shop" },
  });
  const internal = { type: "ClusterIP" } as const;
  const cluster = {
    services: [inShop(stored("web", "10.0.0.1")), inShop(service("redis", undefined, internal))],
  };

  test("can't be judged if its name exists only in another one", async () => {
    const { code, out } = await run(
      "apply -f file",
      [manifest("web", { [IPS]: "10.0.0.1" })],
      cluster,
    );
    expect([code, out]).toEqual([
      2,
      expect.stringMatching(/in shop, but not in default.*--namespace/s),
    ]);
    const bare = { ...POOL, metadata: { name: "pool" } };
    expect(await judge("apply -f file --prune", [bare, FOR_ALL_POOLS])).toEqual([
      2,
      "unknown pool UnknownNamespace",
    ]);
  });

  test("can with --namespace, or if Herald has nothing to do with it", async () => {
    expect(await judge("apply -f file -n shop", [manifest("web")], cluster)).toEqual([0]);
    expect(await judge("apply -f file", [manifest("redis", {}, internal)], cluster)).toEqual([0]);
  });
});

describe("Herald's release", () => {
  const VALUE = ["10.0.0.0/25"];
  const OWN = { namespace: "metallb-system" };
  const instance = { labels: { "app.kubernetes.io/instance": "lb" } };
  const lastApplied = {
    annotations: { [LAST_APPLIED_SPEC]: JSON.stringify({ addresses: VALUE }) },
  };
  const cluster: Partial<Snapshot> = {
    // The user has added the second range, which has the IP of the Service.
    pools: [marked(resource("herald", { addresses: [...VALUE, "10.0.0.128/25"] }), lastApplied)],
    l2Advertisements: [marked(resource("herald", { ipAddressPools: ["herald"] }), lastApplied)],
    services: [stored("db", "10.0.0.200", { "metallb.io/ip-allocated-from-pool": "herald" })],
    pods: [marked(pod("controller", "node1"), instance), pod("speaker", "node1")],
  };
  const flux = (
    spec: object,
    metadata: object = { name: "lb", ...OWN },
    chart = "herald",
  ): object =>
    other("helm.toolkit.fluxcd.io/v2", "HelmRelease", metadata, {
      chart: { spec: { chart } },
      ...spec,
    });
  const argo = (helm: object): object =>
    other(
      "argoproj.io/v1alpha1",
      "Application",
      { name: "lb" },
      { destination: OWN, sources: [{ ref: "values" }, { chart: "herald", helm }] },
    );
  type Values = { layer2Addresses: string[]; loadBalancerClass: string };
  const FORMS = Object.entries<(values: Values) => object>({
    HelmRelease: (values) => flux({ values }),
    "targetNamespace and another chart name": (values) =>
      flux(
        { values, releaseName: "lb", targetNamespace: OWN.namespace },
        { name: "x", namespace: "flux" },
        "metallb",
      ),
    "a chart around Herald's": (values) =>
      flux({ values: { herald: values } }, undefined, "network"),
    valuesObject: (valuesObject) => argo({ valuesObject }),
    "values as text": (values) => argo({ values: dump(values) }),
    "values as text, and an empty valuesObject": (values) =>
      argo({ values: dump(values), valuesObject: null }),
    parameters: ({ layer2Addresses: [first], loadBalancerClass }) =>
      argo({
        parameters: [
          { name: "layer2Addresses[0]", value: first },
          { name: "loadBalancerClass", value: loadBalancerClass },
        ],
      }),
    HelmChart: (values) =>
      other(
        "helm.cattle.io/v1",
        "HelmChart",
        { name: "lb" },
        { targetNamespace: OWN.namespace, valuesContent: dump(values) },
      ),
    rendered: ({ layer2Addresses, loadBalancerClass }) => {
      const args = [
        `--layer2-addresses=${layer2Addresses.join()}`,
        `--lb-class=${loadBalancerClass}`,
      ];
      const template = { ...pod("controller", ""), spec: { containers: [{ args }] } };
      return other("apps/v1", "Deployment", { name: "lb-herald-controller", ...OWN }, { template });
    },
  });

  test.each(FORMS)("%s", async (_, form) => {
    const apply = (values: Partial<Values>): Promise<unknown[]> =>
      judge(
        "apply -f file --prune",
        [form({ layer2Addresses: VALUE, loadBalancerClass: "", ...values })],
        cluster,
      );
    expect(await apply({})).toEqual([0]);
    expect(await apply({ layer2Addresses: ["10.0.0.0/24"] })).toEqual([0]);
    expect(await apply({ layer2Addresses: ["10.0.1.0/24"] })).toEqual([
      1,
      "error db ChangesAddress",
    ]);
    expect(await apply({ loadBalancerClass: "herald" })).toEqual([
      1,
      "error db OtherLoadBalancerClass",
    ]);
    expect((await apply({ layer2Addresses: ["${LB_RANGE}"] }))[0]).toBe(2);
    const removal = await judge(
      "delete -f file",
      [form({ layer2Addresses: VALUE, loadBalancerClass: "" })],
      cluster,
    );
    expect(removal).toEqual([1, expect.stringMatching(/^error .* RemovesHerald$/)]);
  });

  test("is no other chart, and no Herald in another namespace", async () => {
    const values = { layer2Addresses: ["10.0.1.0/24"], loadBalancerClass: "other" };
    const others = [
      flux({ values }, { name: "ingress", ...OWN }, "nginx"),
      flux({ values }, { name: "lb", namespace: "second" }),
    ];
    expect(await judge("apply -f file", others, cluster)).toEqual([0]);
    expect(await judge("delete -f file", others, cluster)).toEqual([0]);
  });

  test.each([
    argo({ values: ENCRYPTED }),
    argo({ values: "layer2Addresses: [${LB_RANGE}]" }),
    flux({ values: "${VALUES}" }),
  ])("has unknown values if a placeholder hides them all", async (object) => {
    expect(await judge("apply -f file", [object], cluster)).toEqual([2, "unknown lb UnknownValue"]);
  });

  test("is told from the release of another cluster by its name, or not at all", async () => {
    const here = argo({ valuesObject: { layer2Addresses: VALUE } });
    const values = { layer2Addresses: ["10.0.1.0/24"] };
    const staging = (releaseName: string): object =>
      flux({ values, releaseName }, { name: "staging", ...OWN });
    expect(await judge("apply -f file", [here, staging("staging")], cluster)).toEqual([0]);
    expect(await judge("apply -f file", [staging("lb"), here], cluster)).toEqual([
      2,
      "unknown lb UnknownValue",
    ]);
  });

  test("is its rendered controller, also beside the Application that syncs it", async () => {
    const spec = { containers: [{ args: ["--layer2-addresses=10.0.1.0/24"] }] };
    const template = { ...pod("controller", ""), spec };
    const objects = [
      other("apps/v1", "Deployment", { name: "controller", ...OWN }, { template }),
      other("argoproj.io/v1alpha1", "Application", { name: "lb" }, { source: { path: "out" } }),
    ];
    expect(await judge("apply -f file", objects, cluster)).toEqual([1, "error db ChangesAddress"]);
  });

  test("is found by the name of a HelmRelease with a targetNamespace", async () => {
    const labels = { "app.kubernetes.io/instance": "metallb-system-metallb" };
    const pods = [marked(pod("controller", "node1"), { labels })];
    expect(await run("delete hr/metallb", [], { ...cluster, pods })).toMatchObject({ code: 1 });
  });

  test("loses its class only if no other source can have the value", async () => {
    const withClass = {
      ...cluster,
      configurationStates: [
        resource("controller", {}, { settings: { loadBalancerClass: "herald" } }),
      ],
      services: (cluster.services ?? []).map((each) => ({
        ...each,
        spec: { ...each.spec, loadBalancerClass: "herald" },
      })),
    };
    const valuesFrom = [{ kind: "ConfigMap", name: "values" }];
    expect(await judge("apply -f file", [flux({ valuesFrom })], withClass)).toEqual([0]);
    const source = { chart: "herald", plugin: { name: "vault" } };
    const withPlugin = other("argoproj.io/v1alpha1", "Application", { name: "lb" }, { source });
    expect(await judge("apply -f file", [withPlugin], withClass)).toEqual([0]);
    expect(await judge("apply -f file", [flux({})], withClass)).toEqual([
      1,
      "error db OtherLoadBalancerClass",
    ]);
  });

  test("takes the IP of another load balancer's Service with its new class", async () => {
    const services = [
      service("web", "192.0.2.1", { loadBalancerClass: "other", clusterIPs: ["10.96.0.1"] }),
    ];
    const objects = [flux({ values: { loadBalancerClass: "other" } })];
    expect(await judge("apply -f file", objects, { ...cluster, services })).toEqual([
      1,
      "error web LosesAddress",
    ]);
  });

  test.each([
    ["crd/ipaddresspools.metallb.io", 1],
    ["crd/certificates.cert-manager.io", 0],
    ["helmrelease/lb", 1],
    ["application/herald", 1],
    ["helmrelease/ingress", 0],
  ])("simulate delete %s exits with %i", async (argument, code) => {
    expect(await run(`delete ${argument}`, [], cluster)).toMatchObject({ code });
  });
});

describe("--prune and a renamed Service", () => {
  const REQUEST = { [IPS]: "10.0.0.1" };
  const FLUX = {
    labels: {
      "kustomize.toolkit.fluxcd.io/name": "apps",
      "kustomize.toolkit.fluxcd.io/namespace": "flux",
    },
  };
  const site = (annotations: object, spec: object = {}): object =>
    manifest("site", annotations, { selector: { app: "web" }, ...spec });
  const KEPT = [0, "note site GetsAddress", "note web ReleasesAddress"];

  test("without the flag, the error names it", async () => {
    const cluster = { services: [marked(stored("web", "10.0.0.1"), FLUX)] };
    const { code, out } = await run("apply -f file", [site(REQUEST)], cluster);
    expect([code, out]).toEqual([1, expect.stringContaining("--prune")]);
  });

  describe.each([
    ["Flux", FLUX],
    [
      "Helm",
      {
        annotations: {
          "meta.helm.sh/release-name": "apps",
          "meta.helm.sh/release-namespace": "default",
        },
      },
    ],
    ["Argo CD", { annotations: { "argocd.argoproj.io/tracking-id": "apps:/Service:default/web" } }],
    ["Argo CD with a label", { labels: { "app.kubernetes.io/instance": "apps" } }],
  ])("with %s", (_, marks) => {
    const cluster = {
      services: [marked(stored("web", "10.0.0.1"), marks)],
      pools: [marked(resource("pool", { addresses: ["10.0.0.0/24"] }), marks)],
    };

    test.each<[string, object[], unknown[]]>([
      ["a rename that requests the IP", [site(REQUEST)], KEPT],
      ["one that doesn't", [site({})], [1, "error web ChangesAddress", "note site GetsAddress"]],
      [
        "one that requests another",
        [site({ [IPS]: "10.0.0.9" })],
        [1, "error web ChangesAddress", "note site GetsAddress"],
      ],
      [
        "one with another target port",
        [site(REQUEST, { ports: [{ port: 80, targetPort: 81 }] })],
        [2, "unknown site Assumption", ...KEPT.slice(1)],
      ],
      ["a Service that is only missing", [], [0]],
      ["an internal Service for the same pods", [site({}, { type: "ClusterIP" })], [0]],
      [
        "a request by another application",
        [manifest("mail", REQUEST)],
        [1, "error mail StaysPending"],
      ],
    ])("%s", async (_name, objects, expected) => {
      expect(
        await judge("apply -f file --prune", [POOL, FOR_ALL_POOLS, ...objects], cluster),
      ).toEqual(expected);
    });
  });

  test("is harm if the IP then depends on a session that is down", async () => {
    const cluster = {
      services: [marked(stored("web", "10.0.0.1"), FLUX)],
      l2Advertisements: [],
      bgpAdvertisements: [marked(resource("bgp", {}), FLUX)],
      bgpPeers: [resource("router", PEER)],
      bgpSessions: [session("node1", "Connect"), session("node2", "Established")],
    };
    const rest = [POOL, own("BGPAdvertisement", "bgp", {}), own("BGPPeer", "router", PEER)];
    const apply = (spec: object): Promise<unknown[]> =>
      judge("apply -f file --prune", [...rest, site(REQUEST, spec)], cluster);
    expect(await apply({})).toEqual(KEPT);
    expect(await apply({ externalTrafficPolicy: "Local" })).toEqual([
      1,
      "error site NotAnnounced",
      ...KEPT.slice(1),
    ]);
  });

  test.each([
    [FLUX, 2],
    [{}, 0],
  ])("can't tell if it may not read what shows the owner", async (marks, code) => {
    const client = new FakeKubeClient();
    client.get = () =>
      Promise.reject(new KubeError({ code: 403, reason: "Forbidden", message: "can't get it" }));
    const objects = [
      POOL,
      FOR_ALL_POOLS,
      site({}),
      other("apps/v1", "Deployment", { name: "web" }),
    ];
    const files = { file: objects.map((each) => dump(each)).join("---\n") };
    const cluster = { ...CLUSTER, services: [marked(stored("web", "10.0.0.1"), marks)] };
    const result = await herald("simulate apply -f file --prune", cluster, { client, files });
    expect(result).toMatchObject({ code });
  });

  test("needs an object of the same owner, which can be a Deployment", async () => {
    const cluster = { ...CLUSTER, services: [marked(stored("web", "10.0.0.1"), FLUX)] };
    const objects = [
      POOL,
      FOR_ALL_POOLS,
      site(REQUEST),
      other("apps/v1", "Deployment", { name: "web" }),
    ];
    expect(await judge("apply -f file --prune", objects, cluster)).toEqual([
      1,
      "error site StaysPending",
    ]);
    const client = new FakeKubeClient();
    client.put<KubeObject>(deployments, {
      metadata: { name: "web", namespace: "default", ...FLUX },
    });
    const files = { file: objects.map((each) => dump(each)).join("---\n") };
    expect(
      await herald("simulate apply -f file --prune", cluster, { client, files }),
    ).toMatchObject({
      code: 0,
      out: expect.stringContaining("Counted as deleted: Service default/web."),
    });
  });
});
