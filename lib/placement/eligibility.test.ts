import { describe, expect, test } from "vitest";
import type { Config, L2Advertisement } from "../config/config.ts";
import { parseConfig } from "../config/parse-config.ts";
import {
  advertisement,
  config,
  evaluate,
  label,
  node,
  ready,
  service,
} from "./eligibility-fake.ts";
import type { Eligibility } from "./eligibility.ts";
import { CONTROL_PLANE_LABEL, EXCLUDE_LABEL } from "./exclusion-label.ts";

function names(eligibility: Eligibility): string[] | string {
  return eligibility.kind === "announce"
    ? eligibility.candidates.map((candidate) => candidate.node)
    : eligibility.reason;
}

test("Services keep their addresses from a pool with an error, even after a restart", () => {
  const resources = {
    pools: [{ metadata: { name: "pool" }, spec: { addresses: ["172.20.255.200-172.20.255.x"] } }],
    l2Advertisements: [{ metadata: { name: "l2" }, spec: {} }],
  };
  const { config: read } = parseConfig(resources);
  expect([
    evaluate({ config: read, service: service({ pool: "pool" }) }).kind,
    evaluate({ config: read }).kind,
  ]).toEqual(["announce", "withdraw"]);
});

describe("a Service stays announced while its pool", () => {
  const whole = "172.20.255.200-172.20.255.203";
  const rest = "172.20.255.201-172.20.255.203";
  const single = "172.20.255.200/32";
  const cases: [title: string, steps: { pools: Record<string, string>; announced: string[] }[]][] =
    [
      [
        "is renamed, and the old one goes last",
        [
          { pools: { old: whole, new: whole }, announced: ["old"] },
          { pools: { old: whole, new: whole }, announced: ["new"] },
          { pools: { new: whole }, announced: ["new"] },
        ],
      ],
      [
        "is renamed, and the advertisement follows last",
        [
          { pools: { old: whole, new: whole }, announced: ["old"] },
          { pools: { new: whole }, announced: ["old"] },
          { pools: { new: whole }, announced: ["new"] },
        ],
      ],
      [
        "is split, and the advertisement of the new one comes last",
        [
          { pools: { old: whole, new: single }, announced: ["old"] },
          { pools: { old: rest, new: single }, announced: ["old"] },
          { pools: { old: rest, new: single }, announced: ["old", "new"] },
        ],
      ],
    ];
  test.each(cases)("%s", (_title, steps) => {
    let running: Config | undefined;
    for (const { pools, announced } of [{ pools: { old: whole }, announced: ["old"] }, ...steps]) {
      const resources = Object.entries(pools).map(([name, range]) => ({
        metadata: { name },
        spec: { addresses: [range] },
      }));
      running = parseConfig(
        {
          pools: resources,
          l2Advertisements: [{ metadata: { name: "l2" }, spec: { ipAddressPools: announced } }],
        },
        running,
      ).config;
      expect(evaluate({ config: running, service: service({ pool: "old" }) }).kind).toBe(
        "announce",
      );
    }
  });
});

describe("why a Service is not announced", () => {
  const cases: [title: string, parts: Parameters<typeof evaluate>[0], reason: string][] = [
    [
      "another class",
      { service: service({ loadBalancerClass: "example.com/lb" }) },
      "otherLoadBalancerClass",
    ],
    [
      "no class while one is asked for",
      { options: { loadBalancerClass: "mine" } },
      "otherLoadBalancerClass",
    ],
    ["another type", { service: service({ type: "ClusterIP" }) }, "notLoadBalancer"],
    ["no address yet", { service: service({ ingress: [] }) }, "noIPAllocated"],
    [
      "a hostname among the entries",
      { service: service({ ingress: ["172.20.255.200", undefined] }) },
      "invalidIP",
    ],
    [
      "text that isn't an address",
      { service: service({ ingress: ["172.20.255.300"] }) },
      "invalidIP",
    ],
    [
      "an address outside every pool",
      { service: service({ ingress: ["172.20.255.251"] }) },
      "ipNotAllowed",
    ],
    [
      "addresses of two pools",
      { service: service({ ingress: ["172.20.255.200", "10.0.0.1"] }) },
      "ipNotAllowed",
    ],
    ["no endpoints", { endpoints: [] }, "noEndpoints"],
    [
      "endpoints that cannot serve",
      {
        endpoints: [
          { nodeName: "node1", ready: false },
          { nodeName: "node1", ready: false, serving: false },
        ],
      },
      "noEndpoints",
    ],
    ["no advertisement", { config: config() }, "noMatchingAdvertisement"],
    [
      "an advertisement of another pool only",
      { config: config(advertisement({ pools: ["other"] })) },
      "noMatchingAdvertisement",
    ],
    [
      "an advertisement of other Services only",
      { config: config(advertisement({ serviceSelectors: [label("app", "web")] })) },
      "noMatchingAdvertisement",
    ],
    [
      "a shared address under an advertisement that picks Services",
      {
        service: service({ labels: { app: "web" }, sharesAddress: true }),
        config: config(advertisement({ serviceSelectors: [label("app", "web")] })),
      },
      "sharedIPWithServiceSelector",
    ],
    [
      "no node selected",
      { config: config(advertisement({ nodeSelectors: [label("rack", "a")] })) },
      "noEligibleNode",
    ],
    [
      "every node without network",
      { nodes: [node("node1", { networkUnavailable: true })] },
      "noEligibleNode",
    ],
    [
      "every node excluded",
      { nodes: [node("node1", { labels: { [EXCLUDE_LABEL]: "" } })] },
      "noEligibleNode",
    ],
    [
      "local traffic and no node known for the endpoint",
      { service: service({ localTraffic: true }), endpoints: [{ ready: true }] },
      "noEligibleNode",
    ],
    [
      "local traffic and endpoints on nodes that no advertisement covers",
      {
        service: service({ localTraffic: true }),
        config: config(advertisement({ nodeSelectors: [label("rack", "a")] })),
        nodes: [node("node1", { labels: { rack: "a" } }), node("node2")],
      },
      "noEligibleNode",
    ],
  ];
  test.each(cases)("%s", (_title, parts, reason) => {
    expect(evaluate(parts)).toEqual({ kind: "withdraw", reason });
  });
});

describe("who may announce", () => {
  test("includes a node whose pod terminates, as long as it serves", () => {
    const endpoints = [
      { nodeName: "node2", ready: true },
      { nodeName: "node1", ready: false, serving: true },
      { nodeName: "node3", ready: false, serving: false },
    ];
    expect(evaluate({ service: service({ localTraffic: true }), endpoints })).toMatchObject({
      candidates: [{ node: "node1", isTerminating: true }, { node: "node2" }],
    });
  });

  test("is every node, sorted by name, when nothing restricts it", () => {
    expect(evaluate({ nodes: [node("node3"), node("node1"), node("node2")] })).toEqual({
      kind: "announce",
      addresses: ["172.20.255.200"],
      candidates: [
        { node: "node1", score: 0 },
        { node: "node2", score: 0 },
        { node: "node3", score: 0 },
      ],
    });
  });

  const cases: [title: string, parts: Parameters<typeof evaluate>[0], candidates: string[]][] = [
    [
      "an endpoint without conditions counts as ready",
      { endpoints: [{ nodeName: "node1" }] },
      ["node1", "node2", "node3"],
    ],
    [
      "an endpoint that is not ready but serves while it ends",
      { endpoints: [{ nodeName: "node1", ready: false, serving: true }] },
      ["node1", "node2", "node3"],
    ],
    [
      "a pod that ends keeps its node while only an unselected node has a ready one",
      {
        service: service({ localTraffic: true }),
        endpoints: [{ nodeName: "node1", ready: false, serving: true }, ...ready],
        config: config(advertisement({ nodeSelectors: [label("rack", "a")] })),
        nodes: [node("node1", { labels: { rack: "a" } }), node("node2")],
      },
      ["node1"],
    ],
    [
      "without a ready pod, those that end and still serve are used",
      {
        service: service({ localTraffic: true }),
        endpoints: [{ nodeName: "node1", ready: false, serving: true }],
      },
      ["node1"],
    ],
    [
      "local traffic keeps the nodes with an endpoint, whichever node the Service prefers",
      { service: service({ localTraffic: true, preferredNode: "node1" }) },
      ["node2"],
    ],
    [
      "NetworkUnavailable takes a node out",
      { nodes: [node("node1"), node("node2", { networkUnavailable: true })] },
      ["node1"],
    ],
    [
      "the exclude label takes a node out",
      { nodes: [node("node1"), node("node2", { labels: { [EXCLUDE_LABEL]: "true" } })] },
      ["node1"],
    ],
    [
      "the empty exclude label takes out only nodes outside the control plane",
      {
        nodes: [
          node("node1", { labels: { [EXCLUDE_LABEL]: "", [CONTROL_PLANE_LABEL]: "" } }),
          node("node2", { labels: { [EXCLUDE_LABEL]: "" } }),
          node("node3"),
        ],
      },
      ["node1", "node3"],
    ],
    [
      "the exclude label is ignored on request",
      {
        nodes: [
          node("node1", { labels: { [EXCLUDE_LABEL]: "true" } }),
          node("node2", { labels: { [EXCLUDE_LABEL]: "" } }),
        ],
        options: { ignoreExcludeLb: true },
      },
      ["node1", "node2"],
    ],
    [
      "node selectors are ORed",
      {
        config: config(advertisement({ nodeSelectors: [label("rack", "a"), label("rack", "b")] })),
        nodes: [
          node("node1", { labels: { rack: "b" } }),
          node("node2", { labels: { rack: "a" } }),
          node("node3", { labels: { rack: "c" } }),
        ],
      },
      ["node1", "node2"],
    ],
    [
      "advertisements add up",
      {
        config: config(
          advertisement({ name: "a", nodeSelectors: [label("rack", "a")] }),
          advertisement({ name: "b", nodeSelectors: [label("rack", "b")] }),
        ),
        nodes: [
          node("node1", { labels: { rack: "b" } }),
          node("node2", { labels: { rack: "a" } }),
          node("node3"),
        ],
      },
      ["node1", "node2"],
    ],
    [
      "only the advertisements that match the Service bring nodes",
      {
        config: config(
          advertisement({ name: "a", nodeSelectors: [label("rack", "a")] }),
          advertisement({ name: "b", serviceSelectors: [label("app", "web")] }),
        ),
        nodes: [node("node1", { labels: { rack: "a" } }), node("node2")],
      },
      ["node1"],
    ],
    [
      "a class asked for and carried",
      { service: service({ loadBalancerClass: "mine" }), options: { loadBalancerClass: "mine" } },
      ["node1", "node2", "node3"],
    ],
    [
      "a shared address doesn't matter without service selectors",
      { service: service({ sharesAddress: true }) },
      ["node1", "node2", "node3"],
    ],
  ];
  test.each(cases)("%s", (_title, parts, candidates) => {
    expect(names(evaluate(parts))).toEqual(candidates);
  });

  test("includes a last resort that has the only ready pod of a Service with Local", () => {
    const labels = { [EXCLUDE_LABEL]: "", [CONTROL_PLANE_LABEL]: "" };
    const eligibility = evaluate({
      service: service({ localTraffic: true }),
      endpoints: [
        { nodeName: "node1", ready: true },
        { nodeName: "node2", ready: false, serving: true },
      ],
      nodes: [node("node1", { labels }), node("node2")],
    });
    expect(eligibility).toMatchObject({
      candidates: [
        { node: "node1", isLastResort: true },
        { node: "node2", isTerminating: true },
      ],
    });
  });

  test("adds up the weights of all advertisements that cover a node", () => {
    const ssd = { weight: 40, preference: label("disk", "ssd") };
    const rackA = { weight: 2, preference: label("rack", "a") };
    const eligibility = evaluate({
      config: config(
        advertisement({ name: "a", preferredNodes: [ssd, rackA] }),
        advertisement({ name: "b", preferredNodes: [ssd], nodeSelectors: [label("rack", "a")] }),
      ),
      nodes: [
        node("node1", { labels: { disk: "ssd", rack: "a" } }),
        node("node2", { labels: { disk: "ssd" } }),
        node("node3"),
      ],
    });
    expect(eligibility).toMatchObject({
      candidates: [
        { node: "node1", score: 82 },
        { node: "node2", score: 40 },
        { node: "node3", score: 0 },
      ],
    });
  });

  test("puts the node that the Service prefers before all others, if it is a candidate", () => {
    const preferring = config(
      advertisement({ preferredNodes: [{ weight: 100, preference: label("rack", "a") }] }),
    );
    const nodes = [node("node1", { labels: { rack: "a" } }), node("node2")];
    const order = (preferredNode: string): string[] | undefined => {
      const eligibility = evaluate({
        config: preferring,
        nodes,
        service: service({ preferredNode }),
      });
      return eligibility.kind === "announce"
        ? eligibility.candidates
            .toSorted((a, b) => b.score - a.score)
            .map((candidate) => candidate.node)
        : undefined;
    };
    expect(order("node2")).toEqual(["node2", "node1"]);
    expect(order("node3")).toEqual(["node1", "node2"]);
  });

  test("puts the IPv4 address first, whatever the order of the status, and drops doubles", () => {
    const eligibility = evaluate({
      service: service({ ingress: ["fd00:20::0:1", "172.20.255.201", "fd00:20::1"] }),
    });
    expect(eligibility).toMatchObject({ addresses: ["172.20.255.201", "fd00:20::1"] });
  });
});

describe("interfaces", () => {
  const rackA = [label("rack", "a")];
  const nodes = [node("node1", { labels: { rack: "a" } }), node("node2")];
  const cases: [title: string, ads: L2Advertisement[], interfaces: string[] | undefined][] = [
    [
      "those of the advertisement",
      [advertisement({ interfaces: ["eth1", "eth0"] })],
      ["eth0", "eth1"],
    ],
    [
      "the union of several",
      [
        advertisement({ name: "a", interfaces: ["eth1"] }),
        advertisement({ name: "b", interfaces: ["eth0", "eth1"] }),
      ],
      ["eth0", "eth1"],
    ],
    [
      "all as soon as one names none",
      [["eth1"], [], ["eth2"]].map((interfaces, index) =>
        advertisement({ name: `l2-${index}`, interfaces }),
      ),
      undefined,
    ],
    [
      "an advertisement for other nodes only does not count",
      [
        advertisement({ name: "a", interfaces: ["eth1"] }),
        advertisement({ name: "b", nodeSelectors: [label("rack", "b")] }),
      ],
      ["eth1"],
    ],
    [
      "an advertisement for the node counts",
      [
        advertisement({ name: "a", interfaces: ["eth1"] }),
        advertisement({ name: "b", nodeSelectors: rackA, interfaces: ["eth2"] }),
      ],
      ["eth1", "eth2"],
    ],
  ];
  test.each(cases)("%s", (_title, ads, interfaces) => {
    // Each speaker must know the interfaces of the others, to know who is eligible.
    const eligibility = evaluate({ config: config(...ads), nodes, options: { node: "node2" } });
    const [first] = eligibility.kind === "announce" ? eligibility.candidates : [];
    expect(first).toEqual({ node: "node1", score: 0, interfaces });
  });
});
