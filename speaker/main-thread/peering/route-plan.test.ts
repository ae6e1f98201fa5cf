import fc from "fast-check";
import { expect, test } from "vitest";
import { parseBgp } from "../../../lib/config/bgp/parse-bgp.ts";
import { parseConfig } from "../../../lib/config/parse-config.ts";
import type { BgpContext, ServiceWithEndpoints } from "../../../lib/placement/bgp-routes.ts";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import { ForwardingWait } from "../../both-threads/forwarding-wait.ts";
import { RoutePlan } from "./route-plan.ts";
import { RouteTiming } from "./route-timing.ts";

const addresses = ["10.0.0.0/16", "fd00::/112"];
const pools = [{ metadata: { name: "pool" }, spec: { addresses } }];
const peers = [
  { metadata: { name: "router" }, spec: { myASN: 1, peerASN: 2, peerAddress: "192.0.2.1" } },
];
const nodeNamed = (name: string): BgpContext["node"] => ({
  name,
  labels: {},
  networkUnavailable: false,
});

/** The plan of node1 for these Services, and a function that tells it of a change. */
function planOf(
  specs: readonly object[],
  services: ReadonlyMap<string, ServiceWithEndpoints>,
): { plan: RoutePlan; update: (key: string) => unknown } {
  const advertisements = specs.map((spec, index) => ({ metadata: { name: `a${index}` }, spec }));
  const bgp = parseBgp({ pools, peers, advertisements }, "any").config;
  const plan = new RoutePlan(
    new RouteTiming({
      clock: new FakeClock(),
      log: silentLogger,
      forwarding: new ForwardingWait({ isForwarded: () => true }),
      otherNodes: () => ({ nodes: [nodeNamed("node2")], bgp }),
      onChange: () => undefined,
    }),
  );
  const view = {
    serviceKeys: () => [...services.keys()],
    service: (key: string) => services.get(key),
  };
  const config = parseConfig({ pools, l2Advertisements: [] }).config;
  const options = { node: "node1", ignoreExcludeLb: false, loadBalancerClass: undefined };
  plan.reset({ config, bgp, node: nodeNamed("node1"), options }, ["router"], view);
  return { plan, update: (key: string) => plan.update([key], view) };
}

interface Shape {
  readonly ingress: readonly string[];
  readonly localTraffic: boolean;
  readonly podsKey: string;
  readonly ready: readonly string[];
  readonly terminating: readonly string[];
}

function service(key: string, { ready, terminating, ...info }: Shape): ServiceWithEndpoints {
  const pods = (nodes: readonly string[]): Map<string, number> =>
    new Map(nodes.map((node) => [node, 1]));
  return {
    info: {
      ...info,
      key,
      type: "LoadBalancer",
      loadBalancerClass: undefined,
      labels: {},
      sharesAddress: true,
      seniorityKey: key,
      preferredNode: undefined,
      sample: { protocol: "TCP", port: 80, clients: [] },
    },
    serving: {
      any: ready.length + terminating.length > 0,
      nodes: pods(ready),
      terminating: pods(terminating),
    },
  };
}

test("after any changes, has the routes that a new plan has", () => {
  const lasts = fc.option(fc.constantFrom(0, 1, 2, 4, 9));
  const nodes = fc.subarray(["node1", "node2"]);
  const shape = fc.record({
    ingress: fc
      .tuple(lasts, lasts)
      .map(([v4, v6]) => [v4 !== null && `10.0.0.${v4}`, v6 !== null && `fd00::${v6}`])
      .map((ips) => ips.filter((ip) => ip !== false)),
    localTraffic: fc.boolean(),
    podsKey: fc.constantFrom("web", "mail"),
    ready: nodes,
    terminating: nodes,
  });
  const advertisement = fc.record({
    aggregationLength: fc.constantFrom(29, 30, 31, 32),
    aggregationLengthV6: fc.constantFrom(126, 128),
  });
  const change = fc.tuple(fc.constantFrom("a/1", "a/2", "a/3", "a/4"), fc.option(shape));
  fc.assert(
    fc.property(
      fc.array(advertisement, { minLength: 1, maxLength: 2 }),
      fc.array(change, { minLength: 8 }),
      (specs, changes) => {
        const services = new Map<string, ServiceWithEndpoints>();
        const { plan, update } = planOf(specs, services);
        for (const [key, next] of changes) {
          if (next === null) services.delete(key);
          else services.set(key, service(key, next));
          update(key);
          expect(plan.routesTo("router")).toEqual(planOf(specs, services).plan.routesTo("router"));
        }
      },
    ),
  );
});

test.each([
  [32, 1],
  [28, 16],
])("with prefixes of /%i, a change plans %i of 200 Services", (aggregationLength, count) => {
  const shape = { localTraffic: true, podsKey: "web", ready: ["node1"], terminating: [] };
  const all = Array.from({ length: 200 }, (_, index) =>
    service(`a/${index}`, { ...shape, ingress: [`10.0.0.${index}`] }),
  );
  const services = new Map(all.map((each) => [each.info.key, each]));
  expect(planOf([{ aggregationLength }], services).update("a/20")).toHaveLength(count);
});
