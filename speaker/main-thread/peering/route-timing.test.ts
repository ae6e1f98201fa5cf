import { expect, test } from "vitest";
import { type BgpConfig, parseBgp } from "../../../lib/config/bgp/parse-bgp.ts";
import { parseConfig } from "../../../lib/config/parse-config.ts";
import type { OtherNodes } from "../../../lib/placement/aggregates.ts";
import { routesTo, type ServiceWithEndpoints } from "../../../lib/placement/bgp-routes.ts";
import type { Route } from "../../../lib/placement/route.ts";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import { ForwardingWait } from "../../both-threads/forwarding-wait.ts";
import { RouteTiming } from "./route-timing.ts";

const pools = [{ metadata: { name: "pool" }, spec: { addresses: ["10.0.0.0/24"] } }];
const peers = [
  { metadata: { name: "router" }, spec: { myASN: 1, peerASN: 2, peerAddress: "192.0.2.1" } },
];
const NODE2 = { name: "node2", labels: {}, networkUnavailable: false };

/** The speaker of node1, with one BGPAdvertisement. */
class Speaker {
  readonly clock = new FakeClock();
  /** The ports for which kube-proxy has no rule yet. */
  readonly missingRules = new Set<number>();
  changes = 0;
  cannotForward = false;
  readonly #bgp: BgpConfig;
  readonly #timing: RouteTiming;
  readonly #keys = new Set<string>();

  constructor(advertisement: object = {}) {
    const advertisements = [{ metadata: { name: "all" }, spec: advertisement }];
    this.#bgp = parseBgp({ pools, peers, advertisements }, "any").config;
    const forwarding = new ForwardingWait({
      isForwarded: ({ port }) => !this.missingRules.has(port),
    });
    forwarding.apiService = { address: "10.96.0.1", port: 6443 };
    const onChange = (): void => void (this.changes += 1);
    const otherNodes = (): OtherNodes => ({ nodes: [NODE2], bgp: this.#bgp });
    const options = { forwarding, onChange, otherNodes };
    this.#timing = new RouteTiming({ clock: this.clock, log: silentLogger, ...options });
  }

  routes(...services: ServiceWithEndpoints[]): Route[] {
    for (const { info } of services) this.#keys.add(info.key);
    const announcements = this.#timing.choose([...this.#keys], services, {
      config: parseConfig({ pools, l2Advertisements: [] }).config,
      bgp: this.#bgp,
      cannotForward: this.cannotForward,
      node: { name: "node1", labels: {}, networkUnavailable: false },
      options: { node: "node1", ignoreExcludeLb: false, loadBalancerClass: undefined },
    });
    return [...routesTo("router", announcements).values()];
  }
}

/** A Service on 10.0.0.1, with three pods on each of these nodes. A lower port is older. */
function service(
  port: number,
  policy: "Local" | "Cluster",
  ...nodes: string[]
): ServiceWithEndpoints {
  return {
    info: {
      key: `default/port-${port}`,
      type: "LoadBalancer",
      loadBalancerClass: undefined,
      labels: {},
      localTraffic: policy === "Local",
      sharesAddress: true,
      seniorityKey: String(port),
      preferredNode: undefined,
      ingress: ["10.0.0.1"],
      sample: { protocol: "TCP", port, clients: [] },
    },
    serving: { any: true, nodes: new Map(nodes.map((node) => [node, 3])), terminating: new Map() },
  };
}

const GIT = service(22, "Cluster", "node3");
const PREFERRED = { localPref: 0, asPathPrepend: 0 };
const BACKUP = { localPref: 4, asPathPrepend: 20 };

test("doesn't count terminating pods while others on this node are ready", async () => {
  const speaker = new Speaker({ weightByPods: true });
  const { info, serving } = service(80, "Local", "node1");
  const rolling = { info, serving: { ...serving, terminating: new Map([["node1", 1]]) } };
  expect(speaker.routes(rolling)).toMatchObject([{ pods: 3 }]);
  await speaker.clock.advance(60_000);
  expect(speaker.changes).toBe(0);
});

test.each([
  ["serves all Services", [GIT, service(80, "Local", "node1")], PREFERRED],
  ["lacks a pod of a Local one", [GIT, service(80, "Local", "node2")], BACKUP],
  ["lacks such a pod, as all nodes do", [GIT, service(80, "Local")], PREFERRED],
  ["serves the older", [service(25, "Local", "node1"), service(80, "Local", "node2")], PREFERRED],
  ["serves the younger", [service(25, "Local", "node2"), service(80, "Local", "node1")], BACKUP],
  [
    "serves neither",
    [GIT, service(25, "Local", "node2"), service(80, "Local", "node3")],
    { localPref: 2, asPathPrepend: 24 },
  ],
])(
  "sets the preference of the route to a shared IP from a node that %s",
  (_, services, attributes) => {
    expect(new Speaker().routes(...services)).toMatchObject([attributes]);
  },
);

test("while kube-proxy lacks a new Service, the older one's nodes keep the better route", () => {
  const newer = service(80, "Local", "node1", "node2", "node3");
  const slow = new Speaker();
  const older = service(25, "Local", "node1", "node2");
  slow.routes(older);
  slow.missingRules.add(80);
  const [withOlder] = slow.routes(older, newer);
  const [without] = new Speaker().routes(service(25, "Local", "node2", "node3"), newer);
  expect(withOlder?.asPathPrepend).toBeLessThan(without?.asPathPrepend ?? 0);
  expect(withOlder?.localPref).toBeGreaterThan(without?.localPref ?? Infinity);
});

test("the weight of a shared IP doesn't depend on the order of its Services", () => {
  const services = [GIT, service(80, "Local", "node1")];
  for (const order of [services, services.toReversed()]) {
    expect(new Speaker({ weightByPods: true }).routes(...order)).toMatchObject([{ pods: 3 }]);
  }
});

test("a backup route loses to a low local preference too", () => {
  const routes = new Speaker({ localPref: 5 }).routes(GIT, service(80, "Local", "node2"));
  expect(routes).toMatchObject([{ localPref: 1 }]);
});

test("an aggregate stays as it is, because other VIPs depend on it", () => {
  const routes = new Speaker({ aggregationLength: 24 }).routes(GIT, service(80, "Local", "node2"));
  expect(routes).toMatchObject([{ length: 24, ...PREFERRED }]);
});

test("a backup route stays one until kube-proxy forwards to the new pod", async () => {
  const speaker = new Speaker();
  expect(speaker.routes(GIT, service(80, "Local", "node2"))).toMatchObject([BACKUP]);
  speaker.missingRules.add(80);
  const rolling = service(80, "Local", "node1", "node2");
  expect(speaker.routes(GIT, rolling)).toMatchObject([BACKUP]);
  await speaker.clock.advance(500);
  expect(speaker.routes(GIT, rolling)).toMatchObject([BACKUP]);
  speaker.missingRules.clear();
  await speaker.clock.advance(100);
  expect(speaker.changes).toBe(1);
  expect(speaker.routes(GIT, rolling)).toMatchObject([PREFERRED]);
});

test("an unhealthy node sends backup routes, which lose only among equal penalties", () => {
  const speaker = new Speaker({ aggregationLength: 24 });
  speaker.cannotForward = true;
  const noPenalty = { localPref: 9, asPathPrepend: 11 };
  expect(speaker.routes(service(80, "Local", "node1"))).toMatchObject([noPenalty, noPenalty]);
  expect(
    speaker.routes(service(25, "Local", "node2"), service(80, "Local", "node1")),
  ).toMatchObject([
    { length: 32, asPathPrepend: BACKUP.asPathPrepend + 1 },
    { length: 24, ...noPenalty },
  ]);
});
