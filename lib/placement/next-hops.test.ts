import { expect, it } from "vitest";
import type { L2Advertisement } from "../config/config.ts";
import { formatIpAddress, type IpRange, parseIpAddress } from "../net/ip-address.ts";
import { Coverage } from "./eligibility.ts";
import { nextHopKey, nextHopsOf, routedTo } from "./next-hops.ts";

/** The nodes in order for 16 next hops of a cluster. */
function ordersFor(count: number, movedNextHop = ""): string[][] {
  const nextHops = Array.from({ length: 16 }, (_, index) => `192.0.2.${index}`);
  const advertisement: L2Advertisement = {
    name: "a",
    pools: [],
    nodeSelectors: [],
    serviceSelectors: [],
    interfaces: [],
    preferredNodes: [],
    nextHops,
    movedNextHop,
  };
  const config = { pools: new Map(), l2Advertisements: [advertisement] };
  const nodes = Array.from({ length: count }, (_, index) => ({
    name: `node${index}`,
    labels: {},
    networkUnavailable: false,
  }));
  const table = nextHopsOf(
    config,
    new Coverage(config, nodes, {
      node: "node0",
      ignoreExcludeLb: false,
      loadBalancerClass: undefined,
    }),
  );
  return nextHops.map((address) => [...(table.get(nextHopKey(address))?.order ?? [])]);
}

/** How often each node is the first that isn't `dead`, sorted. */
function shares(orders: readonly string[][], dead?: string): number[] {
  return [...Map.groupBy(orders, (order) => order.find((node) => node !== dead)).values()]
    .map(({ length }) => length)
    .sort();
}

it("every node has the same number of next hops, also after one of them died", () => {
  expect(shares(ordersFor(4))).toEqual([4, 4, 4, 4]);
  expect(shares(ordersFor(4), "node2")).toEqual([5, 5, 6]);
  expect(shares(ordersFor(3))).toEqual([5, 5, 6]);
  expect(shares(ordersFor(1))).toEqual([16]);
  expect(ordersFor(0)).toEqual(Array.from({ length: 16 }, () => []));
  for (const order of ordersFor(5)) expect(new Set(order).size).toBe(5);
});

it("a moved next hop has another first node, and the rest stay as they are", () => {
  const [first, ...others] = ordersFor(4);
  expect(ordersFor(4, "192.0.2.0=node3")).toEqual([
    ["node3", ...(first ?? []).filter((node) => node !== "node3")],
    ...others,
  ]);
  expect(ordersFor(4, "192.0.2.0=other")).toEqual(ordersFor(4));
});

it("the key of an IPv6 address can be the value of a label", () => {
  expect(nextHopKey("2001:db8::")).toMatch(/^NextHop\/[0-9a-z][-0-9a-z]*[0-9a-z]$/);
});

it("of several advertisements with the same next hop, the first one with a node counts", () => {
  const advertisement = (name: string, rack: string, movedNextHop: string): L2Advertisement => ({
    name,
    pools: [],
    nodeSelectors: [{ matchLabels: { rack }, matchExpressions: [] }],
    serviceSelectors: [],
    interfaces: [],
    preferredNodes: [],
    nextHops: ["192.0.2.1"],
    movedNextHop,
  });
  const config = {
    pools: new Map(),
    l2Advertisements: [
      advertisement("a", "none", ""),
      advertisement("b", "1", "192.0.2.1=node2"),
      advertisement("c", "1", ""),
      advertisement("d", "none", ""),
    ],
  };
  const nodes = ["node1", "node2"].map((name) => ({
    name,
    labels: { rack: "1" },
    networkUnavailable: false,
  }));
  const table = nextHopsOf(
    config,
    new Coverage(config, nodes, {
      node: "node1",
      ignoreExcludeLb: false,
      loadBalancerClass: undefined,
    }),
  );
  expect(table.get(nextHopKey("192.0.2.1"))?.order).toEqual(["node2", "node1"]);
});

it("the first next hop of a family gets an address that routers send there", () => {
  const range = (first: string, last: string): IpRange => ({
    family: parseIpAddress(first).family,
    first: parseIpAddress(first).value,
    last: parseIpAddress(last).value,
  });
  const pool = {
    name: "a",
    ranges: [range("10.0.0.0", "10.0.0.255"), range("2001:db8:1::", "2001:db8:1::ffff")],
    autoAssign: true,
    avoidBuggyIps: false,
  };
  const advertisement = {
    name: "a",
    pools: ["a"],
    nodeSelectors: [],
    serviceSelectors: [],
    interfaces: [],
    preferredNodes: [],
    nextHops: ["192.0.2.1", "192.0.2.2", "2001:db8::1"],
  };
  const routed = (hop: string, draw: number): string | undefined => {
    const address = routedTo(
      hop,
      { pools: new Map([["a", pool]]), l2Advertisements: [advertisement] },
      draw,
    );
    return address && formatIpAddress(address);
  };
  expect([
    routed("192.0.2.1", 0),
    routed("192.0.2.1", 0.999),
    routed("192.0.2.2", 0),
    routed("2001:db8::1", 0.5),
  ]).toEqual(["10.0.0.0", "10.0.0.255", undefined, "2001:db8:1::8000"]);
});
