import { expect, test } from "vitest";
import { formatCommunity } from "../config/bgp/community.ts";
import { parseBgp } from "../config/bgp/parse-bgp.ts";
import { parseConfig } from "../config/parse-config.ts";
import type { CustomResource } from "../kube/objects.ts";
import { announcementsOf, routesTo } from "./bgp-routes.ts";
import type { ServiceInfo } from "./eligibility.ts";

const object = (name: string, spec: object): CustomResource => ({
  metadata: { name, labels: { pool: name } },
  spec,
});
const pools = [
  object("v4", { addresses: ["10.0.0.0/24"] }),
  object("v6", { addresses: ["fd00::/64"] }),
];
const communities = [object("names", { communities: [{ name: "blue", value: "64512:7" }] })];
const web = { matchLabels: { app: "web" } };
const sample = { protocol: "TCP", port: 80, clients: [] } as const;

function service(name: string, ingress: readonly string[]): ServiceInfo {
  return {
    key: `default/${name}`,
    type: "LoadBalancer",
    loadBalancerClass: undefined,
    labels: { app: name },
    localTraffic: false,
    sharesAddress: false,
    preferredNode: undefined,
    ingress,
    sample,
  };
}

/**
 * What a node in rack "a" announces to the peer "router" with these BGPAdvertisements: prefix,
 * attributes, and communities.
 */
function routes(...specs: readonly object[]): string[] {
  return routesOf(
    [service("web", ["10.0.0.1"]), service("mail", ["10.0.0.2"]), service("six", ["fd00::1"])],
    specs,
  );
}

function routesOf(services: readonly ServiceInfo[], specs: readonly object[]): string[] {
  const config = parseConfig({ pools, l2Advertisements: [] });
  const bgp = parseBgp(
    { pools, communities, advertisements: specs.map((spec, index) => object(`ad${index}`, spec)) },
    [{ rack: "a" }],
  );
  expect([...config.errors, ...bgp.errors]).toStrictEqual([]);
  const node = { name: "node1", labels: { rack: "a" }, networkUnavailable: false };
  const context = {
    config: config.config,
    bgp: bgp.config,
    node,
    options: { node: "node1", ignoreExcludeLb: false, loadBalancerClass: undefined },
  };
  const announcements = services.flatMap((each) =>
    announcementsOf(
      each,
      { any: true, nodes: new Map([["node1", 3]]), terminating: new Map() },
      context,
    ),
  );
  return [...routesTo("router", announcements)].map(
    ([prefix, { localPref, asPathPrepend, pods, communities: own }]) =>
      [
        prefix,
        localPref,
        asPathPrepend,
        ...(pods === undefined ? [] : [`${pods} pods`]),
        ...own.map(formatCommunity),
      ].join(" "),
  );
}

test.each([
  ["every address by default", [{}], ["10.0.0.1/32 0 0", "10.0.0.2/32 0 0", "fd00::1/128 0 0"]],
  [
    "one route for all addresses of an aggregate",
    [{ aggregationLength: 24, aggregationLengthV6: 64 }],
    ["10.0.0.0/24 0 0", "fd00::/64 0 0"],
  ],
  [
    "the attributes",
    [
      {
        ipAddressPools: ["v6"],
        localPref: 200,
        asPathPrepend: 2,
        communities: ["large:1:2:3", "blue"],
      },
    ],
    ["fd00::1/128 200 2 64512:7 large:1:2:3"],
  ],
  [
    "the pools with a label",
    [{ ipAddressPoolSelectors: [{ matchLabels: { pool: "v6" } }] }],
    ["fd00::1/128 0 0"],
  ],
  ["the Services with a label", [{ serviceSelectors: [web] }], ["10.0.0.1/32 0 0"]],
  ["nothing from other nodes", [{ nodeSelectors: [{ matchLabels: { rack: "b" } }] }], []],
  ["nothing for other peers", [{ peers: ["other"] }], []],
  [
    "its own advertisement, after those for other nodes and peers",
    [
      { nodeSelectors: [{ matchLabels: { rack: "b" } }] },
      { peers: ["other"] },
      { ipAddressPools: ["v6"] },
    ],
    ["fd00::1/128 0 0"],
  ],
  [
    "what is for this peer",
    [{ peers: ["other", "router"], ipAddressPools: ["v6"] }],
    ["fd00::1/128 0 0"],
  ],
  [
    "one route with the communities of two advertisements",
    [
      { ipAddressPools: ["v6"], communities: ["1:2", "1:3"] },
      { ipAddressPools: ["v6"], communities: ["1:1", "1:2"] },
    ],
    ["fd00::1/128 0 0 1:1 1:2 1:3"],
  ],
  [
    "the highest preference and the shortest path, if they differ for a Service",
    [
      { localPref: 100, asPathPrepend: 1 },
      { serviceSelectors: [web], localPref: 200, asPathPrepend: 0 },
      { localPref: 100, asPathPrepend: 1 },
    ],
    ["10.0.0.1/32 200 0", "10.0.0.2/32 100 1", "fd00::1/128 100 1"],
  ],
])("a node announces %s", (_what, specs, expected) => {
  expect(routes(...specs)).toEqual(expected);
});

test.each([
  [
    "the address itself too, because nodes without its pods can announce the aggregate",
    [{ aggregationLength: 24 }],
    ["10.0.0.1/32 0 0", "10.0.0.0/24 0 0"],
  ],
  [
    "the address as another advertisement says",
    [{ aggregationLength: 24, communities: ["1:2"] }, { communities: ["blue"] }],
    ["10.0.0.1/32 0 0 64512:7", "10.0.0.0/24 0 0 1:2"],
  ],
  ["nothing for other peers", [{ aggregationLength: 24, peers: ["other"] }], []],
  ["the number of pods", [{ weightByPods: true }], ["10.0.0.1/32 0 0 3 pods"]],
])(
  "a node with pods of a Service with externalTrafficPolicy Local announces %s",
  (_what, specs, expected) => {
    expect(routesOf([{ ...service("web", ["10.0.0.1"]), localTraffic: true }], specs)).toEqual(
      expected,
    );
  },
);

test("only a pool that is smaller than the aggregate falls back to host routes", () => {
  const all = [...pools, object("small", { addresses: ["10.0.1.0/28"] })];
  const { config: bgp } = parseBgp(
    { pools: all, advertisements: [object("ad", { aggregationLength: 24 })] },
    [{}],
  );
  const node = { name: "node1", labels: {}, networkUnavailable: false };
  const context = {
    config: parseConfig({ pools: all, l2Advertisements: [] }).config,
    bgp,
    node,
    options: { node: "node1", ignoreExcludeLb: false, loadBalancerClass: undefined },
  };
  const lengthOf = (address: string): number[] =>
    announcementsOf(
      service("web", [address]),
      { any: true, nodes: new Map(), terminating: new Map() },
      context,
    ).map(({ route }) => route.length);
  expect([lengthOf("10.0.0.1"), lengthOf("10.0.1.1")]).toEqual([[24], [32]]);
});

test.each([[[]], [[object("l2", {})]]])(
  "a Service keeps its route while its pool is renamed, whatever L2Advertisements there are: %j",
  (l2Advertisements) => {
    const renamed = ["old", "new"].map((name) => object(name, { addresses: ["10.0.0.0/24"] }));
    const before = parseConfig({ pools: renamed.slice(0, 1), l2Advertisements }).config;
    const { config } = parseConfig({ pools: renamed, l2Advertisements }, before);
    const { config: bgp } = parseBgp(
      { pools: renamed, advertisements: [object("ad", { ipAddressPools: ["new"] })] },
      [{}],
    );
    const node = { name: "node1", labels: {}, networkUnavailable: false };
    const context = {
      config,
      bgp,
      node,
      options: { node: "node1", ignoreExcludeLb: false, loadBalancerClass: undefined },
    };
    expect(
      announcementsOf(
        { ...service("web", ["10.0.0.1"]), pool: "old" },
        { any: true, nodes: new Map(), terminating: new Map() },
        context,
      ),
    ).toMatchObject([{ ip: "10.0.0.1", sample }]);
  },
);
