/** What the election learns about a Service and its nodes, also while pools change. */
import { expect, test } from "vitest";
import type { Pool } from "../config/config.ts";
import { parseIpRange } from "../net/ip-address.ts";
import { advertisement, config, evaluate, label, node, service } from "./eligibility-fake.ts";
import {
  type Candidate,
  AdvertisementCoverage,
  withPreferredNode,
  withoutPreferredNode,
} from "./eligibility.ts";
import { servingEndpointsOf } from "./endpoints.ts";
import { CONTROL_PLANE_LABEL, EXCLUDE_LABEL } from "./exclusion-label.ts";
import { advertisementsFor } from "./service-pool.ts";

const lastResort = { [CONTROL_PLANE_LABEL]: "true", [EXCLUDE_LABEL]: "" };
const cordoned = [node("a", { isCordoned: true }), node("b")];
const controlPlane = (labels: object): typeof cordoned => [
  node("a", { labels: { [CONTROL_PLANE_LABEL]: "", ...labels } }),
  node("b"),
];
const rollingUpdate = [
  { nodeName: "a", replicaSet: "old" },
  { nodeName: "b", replicaSet: "old", ready: false, terminating: true },
  { nodeName: "b", replicaSet: "new" },
  { nodeName: "b", replicaSet: "old" },
  { nodeName: "a", replicaSet: "new", ready: false },
];

test.each<[string, Parameters<typeof evaluate>[0], Partial<Candidate>]>([
  [
    "a cordon counts with connection draining",
    { nodes: cordoned, options: { connectionDraining: true } },
    { isCordoned: true },
  ],
  ["a cordon moves no VIP without it", { nodes: cordoned }, {}],
  [
    "outdated pods count with the policy Local",
    { endpoints: rollingUpdate, service: service({ localTraffic: true }) },
    { isOutdated: true },
  ],
  [
    "a pod that only fails its probe outdates no other",
    {
      endpoints: rollingUpdate.map((each) => ({ ...each, terminating: false })),
      service: service({ localTraffic: true }),
    },
    {},
  ],
  [
    "an endpoint outside of the cluster counts until it stops serving",
    { endpoints: [{ ready: false, serving: true }] },
    {},
  ],
  ["outdated pods don't count with the policy Cluster", { endpoints: rollingUpdate }, {}],
  ["a control plane node without the label is like a worker", { nodes: controlPlane({}) }, {}],
  ["so is one whose label is false", { nodes: controlPlane({ [EXCLUDE_LABEL]: "false" }) }, {}],
  [
    "so is one whose label is ignored",
    { nodes: controlPlane({ [EXCLUDE_LABEL]: "" }), options: { ignoreExcludeLb: true } },
    {},
  ],
  [
    "a preferred node keeps all its drawbacks",
    {
      nodes: [node("a", { labels: lastResort, isCordoned: true }), node("b")],
      options: { connectionDraining: true },
      endpoints: rollingUpdate,
      service: service({ localTraffic: true, preferredNode: "a" }),
    },
    { score: expect.any(Number), isLastResort: true, isCordoned: true, isOutdated: true },
  ],
])("%s", (_, given, ofA) => {
  expect(evaluate({ nodes: [node("a"), node("b")], ...given })).toHaveProperty("candidates", [
    { node: "a", score: 0, ...ofA },
    { node: "b", score: 0 },
  ]);
});

test("a node still serves while its last pod ends, and another node has a ready one", () => {
  const { terminating } = servingEndpointsOf([
    { nodeName: "a", ready: false, serving: true },
    { nodeName: "b" },
  ]);
  expect([...terminating]).toEqual([["a", 1]]);
});

test("the election learns a Service's age and traffic, and whether its address is new", () => {
  const sample = { protocol: "TCP", port: 80, clients: [] } as const;
  const facts = { seniorityKey: "2026", sample, isReplaceable: true };
  expect(evaluate({ service: service(facts) })).toMatchObject(facts);
});

test("Services with different advertisements get different nodes", () => {
  const racks = ["a", "b"];
  const ads = racks.map((name) => advertisement({ name, nodeSelectors: [label("rack", name)] }));
  const nodes = racks.map((rack) => node(rack, { labels: { rack } }));
  const options = { node: "a", ignoreExcludeLb: false, loadBalancerClass: undefined };
  const coverage = new AdvertisementCoverage(config(...ads), nodes, options);
  expect(ads.map((each) => coverage.candidates([each]))).toMatchObject([
    [{ node: "a" }],
    [{ node: "b" }],
  ]);
  expect(coverage.candidates(ads)).toHaveLength(2);
});

test("a control plane node without a network isn't even the last resort", () => {
  const labels = { [CONTROL_PLANE_LABEL]: "", [EXCLUDE_LABEL]: "" };
  expect(evaluate({ nodes: [node("a", { labels, networkUnavailable: true })] })).toMatchObject({
    reason: "noEligibleNode",
  });
});

test.each([
  [["former", "overlapping", "own"], "own"],
  [["former", "overlapping"], "overlapping"],
  [["former"], "former"],
])("of the advertisements for the pools %j, a Service follows that of %s", (names, name) => {
  const ads = names.map((each) => advertisement({ name: each, pools: [each] }));
  const pool = { name: "own", overlapping: ["bare", "overlapping"] };
  expect(advertisementsFor(service({ pool: "former" }), pool, ads)).toMatchObject([{ name }]);
});

test("without its preferred node, a Service has the preferences of its advertisement", () => {
  const candidates = [{ node: "a", score: 5, servingPenalty: 1 }];
  expect(withoutPreferredNode(withPreferredNode(candidates, "a"))).toEqual(candidates);
});

test.each([
  ["web", { reason: "sharedIPWithServiceSelector" }],
  ["mail", { kind: "announce" }],
])("serviceSelectors withdraw a shared IP only if they select its Service: %s", (app, expected) => {
  const selective = advertisement({ name: "web", serviceSelectors: [label("app", "web")] });
  const sharer = service({ sharesAddress: true, labels: { app } });
  expect(evaluate({ config: config(advertisement(), selective), service: sharer })).toMatchObject(
    expected,
  );
});

const V4 = parseIpRange("10.0.0.0/24");
const V6 = parseIpRange("fd00::/64");

// The Service got its addresses from "old". The advertisement of "closed" selects other Services.
test.each<[string, string, Record<string, Partial<Pool>>]>([
  ["announce", "they are in two pools now", { old: { ranges: [V4] }, new: { ranges: [V6] } }],
  ["announce", "their pool has an error", { old: { hasError: true } }],
  ["withdraw", "only another pool has an error", { old: {}, new: { hasError: true } }],
  ["withdraw", "one is in no pool", { old: { ranges: [V4] } }],
  [
    "announce",
    "an advertised pool overlaps both",
    { bare: { ranges: [V4, V6] }, new: { declared: [V4, V6] } },
  ],
  ["withdraw", "it overlaps only one", { bare: { ranges: [V4, V6] }, new: { declared: [V4] } }],
  [
    "withdraw",
    "their own pool's advertisement leaves them out",
    { new: { declared: [V4, V6] }, closed: { ranges: [V4, V6] } },
  ],
])("nodes %s two addresses if %s", (kind, _, given) => {
  const usual = { ranges: [], autoAssign: true, avoidBuggyIps: false };
  const pools = new Map(
    Object.entries(given).map(([name, pool]) => [name, { name, ...usual, ...pool }]),
  );
  const l2Advertisements = [
    advertisement({ pools: ["old", "new"].filter((name) => pools.has(name)) }),
    advertisement({
      name: "closed",
      pools: ["first", "closed"],
      serviceSelectors: [label("a", "b")],
    }),
  ];
  const dual = service({ pool: "old", ingress: ["10.0.0.1", "fd00::1"] });
  expect(evaluate({ config: { pools, l2Advertisements }, service: dual }).kind).toBe(kind);
});
