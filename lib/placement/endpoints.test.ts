/** Which endpoints make a node count for a Service with the policy Local, in both modes. */
import { expect, test } from "vitest";
import { parseBgp } from "../config/bgp/parse-bgp.ts";
import { type EndpointSlice, endpointSlices, type Service } from "../kube/objects.ts";
import { stripFor, stripServiceForSpeaker } from "../kube/strip.ts";
import { AddressTable } from "./address-table.ts";
import { withoutNeedlessHostRoutes } from "./aggregates.ts";
import { announcementsOf, type ServiceWithEndpoints } from "./bgp-routes.ts";
import { advertisement, config, node } from "./eligibility-fake.ts";
import { AdvertisementCoverage, eligibilityOf } from "./eligibility.ts";
import { endpointsOfService } from "./endpoints.ts";
import { serviceInfo } from "./object-info.ts";

const [IPV4, IPV6] = ["172.20.255.200", "fd00:20::1"];
const NODES = ["a", "b", "c"];
const HTTP = { name: "http", port: 80 };
const DNS = { name: "dns", port: 53, protocol: "UDP" } as const;
const TERMINATING = { ready: false, serving: true, terminating: true };

/** A slice with a pod on each node whose letter is in `pods`. A capital means terminating. */
function slice(pods: string, ports: EndpointSlice["ports"], more: object = {}): EndpointSlice {
  const endpoints = Array.from(pods, (letter) => ({
    addresses: [],
    nodeName: letter.toLowerCase(),
    conditions: NODES.includes(letter) ? {} : TERMINATING,
  }));
  return {
    metadata: { name: "web" },
    addressType: "IPv4",
    endpoints,
    ports: ports ?? null,
    ...more,
  };
}

function sliceV6(pods: string): EndpointSlice {
  return slice(pods, [HTTP, DNS], { addressType: "IPv6" });
}

/** A Service with the ports HTTP and DNS, as a speaker sees it. */
function served(slices: EndpointSlice[], ips = [IPV4], name = "web"): ServiceWithEndpoints {
  const service: Service = stripServiceForSpeaker({
    metadata: { name, annotations: { "metallb.io/allow-shared-ip": "key" } },
    spec: { type: "LoadBalancer", externalTrafficPolicy: "Local", ports: [HTTP, DNS] },
    status: { loadBalancer: { ingress: ips.map((ip) => ({ ip })) } },
  });
  const serving = endpointsOfService(service, slices.map(stripFor(endpointSlices)));
  return { info: serviceInfo(service), serving };
}

function optionsOf(name: string): AdvertisementCoverage["options"] {
  return { node: name, ignoreExcludeLb: false, loadBalancerClass: undefined };
}

function tableOf(services: ServiceWithEndpoints[], own = "a"): AddressTable {
  const nodes = NODES.map((name) => node(name));
  const coverage = new AdvertisementCoverage(config(advertisement()), nodes, optionsOf(own));
  const table = new AddressTable(own);
  table.apply(
    services.map(({ info, serving }) => {
      const eligibility = eligibilityOf(info, serving, coverage);
      return [info.key, eligibility.kind === "announce" ? eligibility : undefined];
    }),
  );
  return table;
}

/** Each candidate's name, in capitals if it's terminating, and its penalty. */
function candidatesOf(...services: ServiceWithEndpoints[]): string {
  return (tableOf(services).row(IPV4)?.candidates ?? [])
    .map(({ node: name, isTerminating, servingPenalty = "" }) => {
      return `${isTerminating === true ? name.toUpperCase() : name}${servingPenalty}`;
    })
    .join(" ");
}

/** The nodes that have a route to the address, in capitals if it leads to terminating pods. */
function advertisersOf({ info, serving }: ServiceWithEndpoints, address = IPV4): string {
  const pools = [{ metadata: { name: "pool" }, spec: { addresses: [] } }];
  const bgp = parseBgp({ pools, advertisements: [{ metadata: { name: "all" } }] }, "any").config;
  return NODES.flatMap((name) =>
    announcementsOf(info, serving, {
      config: config(),
      bgp,
      node: node(name),
      options: optionsOf(name),
    })
      .filter(({ ip }) => ip === address)
      .map(({ route }) => (route.isTerminating === true ? name.toUpperCase() : name)),
  ).join(" ");
}

const ALL = slice("a", [HTTP, DNS]);

function withConditions(conditions: object): EndpointSlice {
  return slice("", [HTTP, DNS], { endpoints: [{ addresses: [], nodeName: "b", conditions }] });
}

test.each<[string, EndpointSlice[], string, string]>([
  ["has none of the ports", [ALL, slice("b", null)], "a", "a"],
  ["has only another port", [ALL, slice("b", [{ name: "metrics" }])], "a", "a"],
  ["has the port with another protocol", [ALL, slice("b", [{ name: "dns" }])], "a", "a"],
  ["has only the other IP family", [ALL, sliceV6("b")], "a", "a"],
  ["is a host name", [ALL, slice("b", [HTTP, DNS], { addressType: "FQDN" })], "a", "a"],
  [
    "isn't ready, and isn't terminating",
    [ALL, withConditions({ ready: false, serving: true })],
    "a",
    "a",
  ],
  ["is terminating", [ALL, slice("B", [HTTP, DNS])], "a B", "a B"],
  [
    "is terminating, and doesn't say if it serves",
    [ALL, withConditions({ ready: false, terminating: true })],
    "a B",
    "a B",
  ],
  ["has stopped serving", [ALL, withConditions({ ...TERMINATING, serving: false })], "a", "a"],
  ["has one of two ports", [ALL, slice("b", [HTTP])], "a b1", "a b"],
  ["has the only port that any pod has", [slice("ab", [HTTP])], "a b", "a b"],
  [
    "has one port, and a terminating one the other",
    [ALL, slice("b", [HTTP]), slice("B", [DNS])],
    "a B",
    "a b",
  ],
  [
    "is ready without the ports, and the other is terminating",
    [slice("A", [HTTP, DNS]), slice("b", null)],
    "a",
    "a",
  ],
  [
    "has the ports under their former names, as all pods do",
    [slice("ab", [{ name: "web" }])],
    "a b",
    "a b",
  ],
])("the nodes of a Service whose pod on b %s", (_, slices, layer2, bgp) => {
  expect([candidatesOf(served(slices)), advertisersOf(served(slices))]).toEqual([layer2, bgp]);
});

test("a node with both IP families leads, and each family has its own routes", () => {
  const web = served([slice("ab", [HTTP, DNS]), sliceV6("bc")], [IPV4, IPV6]);
  expect(candidatesOf(web)).toBe("a2 b c2");
  expect([advertisersOf(web), advertisersOf(web, IPV6)]).toEqual(["a b", "b c"]);
});

test("an IP family without any endpoint keeps its routes", () => {
  const web = served([ALL], [IPV4, IPV6]);
  expect([candidatesOf(web), advertisersOf(web, IPV6)]).toEqual(["a", "a"]);
});

test("a Service that joins an IP doesn't draw it to a node with fewer ports of the first", () => {
  const first = served([ALL, slice("b", [HTTP])], [IPV4], "first");
  expect(candidatesOf(first, served([slice("b", [HTTP, DNS])], [IPV4], "second"))).toBe("a b1");
});

test("a shared IP leaves a terminating pod for a node that serves all Services", () => {
  const first = served([slice("Abc", [HTTP, DNS])], [IPV4], "first");
  expect(candidatesOf(first, served([slice("ab", [HTTP, DNS])], [IPV4], "second"))).toBe("A b c1");
});

test("a node waits for kube-proxy's rule of a port that it serves", () => {
  const web = served([ALL, slice("b", [DNS])]);
  const ports = ["a", "b"].map((own) => tableOf([web], own).row(IPV4)?.sample?.port);
  expect(ports).toEqual([HTTP.port, DNS.port]);
});

test.each<[string, EndpointSlice[], EndpointSlice[], boolean]>([
  [
    "each has its ports on another node",
    [ALL, slice("b", null)],
    [slice("a", null), slice("b", [DNS])],
    true,
  ],
  ["one pod lacks the ports of one", [slice("ab", [HTTP])], [ALL, slice("b", null)], true],
  ["one pod lacks the ports of both", [ALL, slice("b", null)], [ALL, slice("b", null)], false],
  ["a node has a pod with the ports, and one without", [ALL], [ALL, slice("a", null)], false],
  ["one's slice lists a new pod first", [slice("ab", [HTTP])], [ALL], false],
  ["one has no slice yet", [slice("ab", [HTTP])], [], false],
  [
    "one's port is being renamed",
    [slice("ab", [HTTP])],
    [ALL, slice("b", [{ name: "old" }])],
    false,
  ],
])("two Services with one selector in an aggregate, if %s", (_, first, second, hasHostRoute) => {
  const pools = [{ metadata: { name: "pool" }, spec: { addresses: ["172.20.255.0/24"] } }];
  const advertisements = [{ metadata: { name: "all" }, spec: { aggregationLength: 29 } }];
  const peers = [
    { metadata: { name: "router" }, spec: { myASN: 1, peerASN: 2, peerAddress: "10.0.0.1" } },
  ];
  const bgp = parseBgp({ pools, advertisements, peers }, "any").config;
  const context = { config: config(), bgp, node: node("a"), options: optionsOf("a") };
  const services = [served(first), served(second, ["172.20.255.201"], "dns")].map(
    ({ info, serving }) => ({ info: { ...info, podsKey: "same" }, serving }),
  );
  const possible = services.flatMap(({ info, serving }) => announcementsOf(info, serving, context));
  const sent = withoutNeedlessHostRoutes(possible, services, context, () => ({
    nodes: [node("b")],
    bgp,
  }));
  expect(possible.some(({ route }) => route.length === 32)).toBe(true);
  expect(sent.some(({ route }) => route.length === 32)).toBe(hasHostRoute);
});
