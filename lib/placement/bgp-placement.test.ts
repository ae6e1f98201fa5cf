/** Which nodes announce a Service over BGP, and which of them a router prefers. */
import { describe, expect, test } from "vitest";
import { MAX_AS_PATH_PREPEND } from "../config/bgp/bgp-advertisement.ts";
import { parseBgp } from "../config/bgp/parse-bgp.ts";
import { parseConfig } from "../config/parse-config.ts";
import { withBackupRoutes } from "./backup-routes.ts";
import { announcementsOf, routesTo, type ServiceWithEndpoints } from "./bgp-routes.ts";
import { label, node, service } from "./eligibility-fake.ts";
import { isUsableForBgp, type NodeInfo, type ServiceInfo } from "./eligibility.ts";
import { servingEndpointsOf } from "./endpoints.ts";
import { CONTROL_PLANE_LABEL, EXCLUDE_LABEL } from "./exclusion-label.ts";
import type { Route } from "./route.ts";

const HOST = "10.0.0.17/32";
const loadBalancerClass = "example.com/herald";
const CLUSTER = { localTraffic: false };

/** A Service with the policy Local that shares HOST. Each letter of `pods` is a pod's node. */
function served(
  name: string,
  pods: string,
  fields: Partial<ServiceInfo> = {},
): ServiceWithEndpoints {
  const usual = {
    localTraffic: true,
    sharesAddress: true,
    loadBalancerClass,
    ingress: ["10.0.0.17"],
  };
  return {
    info: service({ key: name, seniorityKey: name, labels: { name }, ...usual, ...fields }),
    serving: servingEndpointsOf(Array.from(pods, (nodeName) => ({ nodeName }))),
  };
}

/** The routes that a node announces, by their prefix. */
function routesOf(
  from: NodeInfo & { readonly cannotForward?: boolean },
  services: readonly ServiceWithEndpoints[],
  spec: object = {},
  addresses = ["10.0.0.0/24"],
): Record<string, Route> {
  const pools = [{ metadata: { name: "pool" }, spec: { addresses } }];
  const context = {
    config: parseConfig({ pools, l2Advertisements: [] }).config,
    bgp: parseBgp({ pools, advertisements: [{ metadata: { name: "ad" }, spec }] }, [{}]).config,
    node: from,
    cannotForward: from.cannotForward ?? false,
    options: { node: from.name, ignoreExcludeLb: false, loadBalancerClass },
  };
  const all = services.flatMap(({ info, serving }) => announcementsOf(info, serving, context));
  return Object.fromEntries(
    routesTo("router", withBackupRoutes(all, services, context, new Set())),
  );
}

test.each<[string, ServiceWithEndpoints, Partial<NodeInfo>?]>([
  ["the Service has another type", served("1", "a", { type: "NodePort" })],
  ["the Service has another class", served("1", "a", { loadBalancerClass: "other" })],
  ["the Service has no class", served("1", "a", { loadBalancerClass: undefined })],
  ["the Service has no pods", served("1", "", CLUSTER)],
  ["the pods of a Local Service are elsewhere", served("1", "b")],
  ["the address is in no pool", served("1", "a", { ingress: ["10.9.0.1"] })],
  ["its network is unavailable", served("1", "a"), { networkUnavailable: true }],
  ["it's excluded", served("1", "a"), { labels: { [EXCLUDE_LABEL]: "true" } }],
  [
    "it's a control plane node with the empty label",
    served("1", "a"),
    { labels: { [CONTROL_PLANE_LABEL]: "", [EXCLUDE_LABEL]: "" } },
  ],
])("a node announces nothing if %s", (_, given, fields) => {
  expect(routesOf(node("a", fields), [given])).toEqual({});
});

test.each([
  { value: "false", ignoreExcludeLb: false },
  { value: "", ignoreExcludeLb: true },
])("a control plane node announces with %o, even if it's cordoned", ({ value, ...options }) => {
  const labels = { [CONTROL_PLANE_LABEL]: "", [EXCLUDE_LABEL]: value };
  expect(isUsableForBgp(node("a", { labels, isCordoned: true }), options)).toBe(true);
});

test.each([
  ["10.0.0.16-10.0.0.31", "10.0.0.16/28"],
  ["10.0.0.15-10.0.0.31", "10.0.0.16/28"],
  ["10.0.0.16-10.0.0.30", HOST],
  ["10.0.0.17-10.0.0.46", HOST],
])("with aggregationLength 28, the range %s gives the route %s", (range, prefix) => {
  const routes = routesOf(node("a"), [served("1", "b", CLUSTER)], { aggregationLength: 28 }, [
    "10.1.0.0/24",
    range,
  ]);
  expect(Object.keys(routes)).toEqual([prefix]);
});

test("an IPv6 range that is smaller than the aggregate gives a host route", () => {
  const web = served("1", "b", { ...CLUSTER, ingress: ["fd00::1"] });
  const routes = routesOf(node("a"), [web], { aggregationLengthV6: 64 }, ["fd00::/120"]);
  expect(Object.keys(routes)).toEqual(["fd00::1/128"]);
});

test("an IPv6 address of a Local Service gets one route, with a weight", () => {
  const web = served("1", "aa", { ingress: ["fd00::1"] });
  const routes = routesOf(node("a"), [web], { weightByPods: true }, ["fd00::/64"]);
  expect(Object.entries(routes)).toMatchObject([["fd00::1/128", { pods: 2 }]]);
});

test("all routes of a node that can't forward lose, over iBGP and over eBGP", () => {
  const spec = { aggregationLength: 24, localPref: 5, weightByPods: true, communities: ["1:2"] };
  const backup = {
    localPref: 4,
    asPathPrepend: MAX_AS_PATH_PREPEND + 1,
    communities: [expect.anything()],
  };
  expect(routesOf({ ...node("a"), cannotForward: true }, [served("1", "a")], spec)).toMatchObject({
    [HOST]: { ...backup, pods: 1 },
    "10.0.0.0/24": backup,
  });
});

test("a Service keeps its aggregate while its pool has an error", () => {
  const web = served("1", "b", { ...CLUSTER, pool: "pool" });
  const routes = routesOf(node("a"), [web], { aggregationLength: 24 }, ["10.0.0.0/240"]);
  expect(Object.keys(routes)).toEqual(["10.0.0.0/24"]);
});

test("only the host routes of Local Services have a weight, and the highest one counts", () => {
  const services = [
    served("1", "a"),
    served("2", "aaab"),
    served("3", "aa"),
    served("4", "aaaa", CLUSTER),
  ];
  expect(routesOf(node("a"), services, { weightByPods: true })[HOST]?.pods).toBe(3);
  expect(
    routesOf(node("a"), services, { weightByPods: true, aggregationLength: 24 }),
  ).toMatchObject({ [HOST]: { pods: 3 }, "10.0.0.0/24": { pods: undefined } });
});

/** A Service whose pod on "a" is terminating, with ready pods on the nodes in `pods`. */
function ending(
  name: string,
  pods: string,
  fields: Partial<ServiceInfo> = {},
): ServiceWithEndpoints {
  const ready = Array.from(pods, (nodeName) => ({ nodeName }));
  const serving = servingEndpointsOf([{ nodeName: "a", ready: false, serving: true }, ...ready]);
  return { ...served(name, "", fields), serving };
}

test.each([true, false])(
  "a terminating pod loses even to a node that can't forward (shared: %s)",
  (sharesAddress) => {
    const services = [ending("1", "b", { sharesAddress })];
    const ended = routesOf(node("a"), services)[HOST] ?? expect.unreachable();
    const ready =
      routesOf({ ...node("b"), cannotForward: true }, services)[HOST] ?? expect.unreachable();
    expect(ended.localPref).toBeGreaterThan(0);
    expect(ended.localPref).toBeLessThan(ready.localPref);
    expect(ended.asPathPrepend).toBeGreaterThan(ready.asPathPrepend);
  },
);

test("an aggregate keeps the default local preference if one Service's pods terminate", () => {
  const services = [ending("1", "b"), served("2", "a", { ingress: ["10.0.0.18"] })];
  for (const order of [services, services.toReversed()]) {
    const route = routesOf(node("a"), order, { aggregationLength: 24 })["10.0.0.0/24"];
    expect(route).toMatchObject({ localPref: 0, asPathPrepend: 0, isTerminating: undefined });
  }
});

describe("on a shared IP", () => {
  const apart = [served("1", "b"), served("2", "a")];

  test.each([0, 200])(
    "routers prefer the nodes of older Services, with localPref %i",
    (localPref) => {
      const services = [
        served("4", "a"),
        served("3", "abdfh"),
        served("1", "abcde"),
        served("2", "abcfg"),
      ];
      const [best, ...backups] = Array.from(
        "abcdefgh",
        (name) => routesOf(node(name), services, { localPref })[HOST] ?? expect.unreachable(),
      );
      expect(best).toMatchObject({ localPref, asPathPrepend: 0 });

      let better = { localPref: 10, asPathPrepend: MAX_AS_PATH_PREPEND };
      for (const route of backups) {
        expect(route.localPref).toBeLessThan(better.localPref);
        expect(route.asPathPrepend).toBeGreaterThan(better.asPathPrepend);
        better = route;
      }
    },
  );

  test("routers prefer the lower shared IP penalty, and then a node that can forward", () => {
    const services = [served("1", "abc"), served("2", "ab"), served("3", "ac")];
    const paths = ["a", "b", "c"].flatMap((name) =>
      [false, true].map(
        (cannotForward) =>
          routesOf({ ...node(name), cannotForward }, services)[HOST]?.asPathPrepend ?? 0,
      ),
    );
    expect(paths).toEqual([...new Set(paths)].toSorted((x, y) => x - y));
  });

  test("a terminating pod of one Service makes the route of all a backup", () => {
    const routes = routesOf(node("a"), [served("1", "b", CLUSTER), ending("2", "b")]);
    expect(routes[HOST]).toMatchObject({ localPref: 8, isTerminating: true });
  });

  test("a terminating pod beside the other Services beats a ready one without them", () => {
    const services = [ending("1", "b"), served("2", "a")];
    const [a, b] = ["a", "b"].map((name) => routesOf(node(name), services)[HOST]?.localPref);
    expect([a, b]).toEqual([8, 6]);
  });

  test("between equal backups, the origin decides against a terminating pod", () => {
    const services = [ending("1", "bc"), served("2", "c")];
    const [a, b] = ["a", "b"].map((name) => routesOf(node(name), services)[HOST]);
    expect(a).toEqual({ ...b, isTerminating: true });
    expect(b?.isTerminating).toBeUndefined();
  });

  test("of a dual-stack Service, only the shared family gets a backup route", () => {
    const services = [
      served("1", "b", { ingress: ["fd00::1"] }),
      served("2", "a", { ingress: ["10.0.0.17", "fd00::1"] }),
    ];
    const routes = routesOf(node("a"), services, {}, ["10.0.0.0/24", "fd00::/64"]);
    expect(routes[HOST]?.asPathPrepend).toBe(0);
    expect(routes["fd00::1/128"]?.asPathPrepend).toBeGreaterThan(0);
  });

  test("a backup route loses against a low localPref, too", () => {
    expect(routesOf(node("a"), apart, { localPref: 2 })[HOST]?.localPref).toBe(1);
  });

  test("the aggregate is no backup route, because other Services use it", () => {
    expect(routesOf(node("a"), apart, { aggregationLength: 24 })["10.0.0.0/24"]).toMatchObject({
      asPathPrepend: 0,
    });
  });

  test("a node is a backup if it has the pods of a Service, but may not announce it", () => {
    const spec = { serviceSelectors: [label("name", "2")] };
    expect(
      routesOf(node("a"), [served("1", "ab"), served("2", "ab")], spec)[HOST]?.asPathPrepend,
    ).toBeGreaterThan(0);
  });

  test.each<[string, ServiceWithEndpoints]>([
    ["the policy Cluster", served("1", "b", CLUSTER)],
    ["another class", served("1", "b", { loadBalancerClass: "other" })],
    ["another IP", served("1", "b", { ingress: ["10.0.0.18"] })],
    ["no sharing key", served("1", "b", { sharesAddress: false })],
    ["no pods", served("1", "")],
  ])("an older Service with %s makes no node a backup", (_, older) => {
    expect(routesOf(node("a"), [older, served("2", "a")])[HOST]?.asPathPrepend).toBe(0);
  });
});
