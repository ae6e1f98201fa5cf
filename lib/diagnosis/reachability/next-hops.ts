/** How a router reaches a Service whose pool has next hops. */
import type { Config, Pool } from "../../config/config.ts";
import { cidrsOf, formatIpAddress, parseIpAddress } from "../../net/ip-address.ts";
import {
  type ServiceInfo,
  advertisementsFor,
  parseIngress,
  type Serving,
} from "../../placement/eligibility.ts";
import { nextHopKey } from "../../placement/next-hops.ts";
import type { LeaderStatus } from "../cluster/speaker-statuses.ts";
import type { Explanation } from "../explanation.ts";
import { countOf, listOf } from "../wording.ts";

/** A next hop, and the node that answers for it. */
export interface NextHop {
  readonly address: string;
  readonly node: string | undefined;
  /** Names of the pools whose traffic it receives. */
  readonly pools: readonly string[];
  /**
   * The result of the latest test from another node: "NoHost", "OtherHost", "Circle", or one that
   * proves nothing.
   */
  readonly result?: string | undefined;
}

/**
 * All next hops, in the order of the advertisements.
 *
 * @param leaderOf finds the leader by the key in its ServiceL2Status
 */
export function nextHopsIn(
  { l2Advertisements }: Config,
  leaderOf: (key: string) => LeaderStatus | undefined,
): NextHop[] {
  const found = new Map<string, readonly string[]>();
  // Two advertisements can have the same next hops.
  for (const { nextHops = [], pools } of l2Advertisements) {
    for (const address of nextHops) {
      found.set(address, [...new Set([...(found.get(address) ?? []), ...pools])]);
    }
  }
  return [...found].map(([address, pools]) => {
    const { node, test } = leaderOf(nextHopKey(address)) ?? {};
    return { address, node, pools, result: test?.result };
  });
}

/** The routers whose commands are known. The FRR of pfSense and OPNsense takes those of `frr`. */
export const ROUTERS = ["linux", "frr", "vyos", "mikrotik"] as const;

/**
 * Commands for the router: a route to each pool over its next hops. On Linux, also a rule against
 * loops: a node returns packets that no Service wants, and the router would send them to a node
 * again.
 */
export function routerCommands(
  router: (typeof ROUTERS)[number],
  { pools }: Config,
  hops: readonly NextHop[],
): string[] {
  const routes = [...new Set(hops.flatMap((hop) => hop.pools))].flatMap((name) =>
    (pools.get(name)?.ranges ?? []).flatMap((range) => {
      const ways = hops
        .filter(
          (hop) => hop.pools.includes(name) && parseIpAddress(hop.address).family === range.family,
        )
        .map(({ address }) => address);
      return ways.length === 0
        ? []
        : cidrsOf(range).map((pool) => ({ pool, ways, isIpv6: range.family === "IPv6" }));
    }),
  );
  const each = (command: (pool: string, way: string, isIpv6: boolean) => string): string[] =>
    routes.flatMap(({ pool, ways, isIpv6 }) => ways.map((way) => command(pool, way, isIpv6)));
  switch (router) {
    case "frr":
      return each((pool, way, isIpv6) => `${isIpv6 ? "ipv6" : "ip"} route ${pool} ${way}`);
    case "vyos":
      return each(
        (pool, way, isIpv6) =>
          `set protocols static route${isIpv6 ? "6" : ""} ${pool} next-hop ${way}`,
      );
    case "mikrotik":
      return [
        "/ip/settings/set ipv4-multipath-hash-policy=l4",
        ...each(
          (pool, way, isIpv6) =>
            `/${isIpv6 ? "ipv6" : "ip"}/route/add dst-address=${pool} gateway=${way}`,
        ),
      ];
    case "linux":
      return [
        "sysctl -w net.ipv4.fib_multipath_hash_policy=1 net.ipv6.fib_multipath_hash_policy=1",
        ...routes.map(
          ({ pool, ways }) =>
            `ip route replace ${pool}${ways.map((way) => ` nexthop via ${way}`).join("")}`,
        ),
        ...loopRules(routes),
      ];
  }
}

/**
 * A packet that enters and leaves by the interface of the nodes, and that another router has
 * already forwarded. Clients send with a TTL of 64, 128, or 255.
 */
function loopRules(
  routes: readonly {
    readonly pool: string;
    readonly ways: readonly string[];
    readonly isIpv6: boolean;
  }[],
): string[] {
  const [first] = routes;
  if (first === undefined) return [];
  return [
    `LAN=$(ip -o route get ${first.ways[0]} | sed 's/.* dev \\([^ ]*\\).*/\\1/')`,
    "nft add table inet herald",
    "nft add chain inet herald forward '{ type filter hook forward priority 0; }'",
    ...routes.map(
      ({ pool, isIpv6 }) =>
        `nft add rule inet herald forward iifname $LAN oifname $LAN ${isIpv6 ? `ip6 daddr ${pool} ip6 hoplimit` : `ip daddr ${pool} ip ttl`} != '{ 63, 127, 254 }' drop`,
    ),
  ];
}

interface Routed {
  readonly info: ServiceInfo;
  readonly serving: Serving;
  /** For a sentence. */
  readonly address: string;
  readonly pool: Pool;
}

/** @param hops those with a live leader */
export function explainNextHops(
  { info, serving, address, pool }: Routed,
  hops: readonly NextHop[],
  config: Config,
): string | (Explanation & { readonly reason: "NoNextHop" | "NextHopWithoutPods" }) {
  const able = new Set(
    advertisementsFor(info, pool, config.l2Advertisements).flatMap(({ nextHops = [] }) => nextHops),
  );
  const own = hops.filter((hop) => able.has(hop.address));
  const nodes = [...new Set(own.flatMap(({ node }) => node ?? []))].sort();
  const unserved = (parseIngress(info.ingress) ?? []).filter(
    ({ family }) => !own.some((hop) => parseIpAddress(hop.address).family === family),
  );
  if (unserved.length > 0) {
    return {
      reason: "NoNextHop",
      message: `No node announces an ${unserved[0]?.family} next hop, so routers can't reach ${listOf(unserved.map(formatIpAddress))}.`,
      nextStep:
        "Check the nextHops and the nodeSelectors of the L2Advertisement, and the speaker pods.",
      command: "kubectl herald next-hops",
    };
  }
  const without = info.localTraffic ? nodes.filter((node) => !serving.nodes.has(node)) : [];
  if (without.length > 0) {
    return {
      reason: "NextHopWithoutPods",
      message: `The router also sends the traffic of ${address} to ${listOf(without)}, which ${without.length === 1 ? "has" : "have"} no ready pod and ${without.length === 1 ? "drops" : "drop"} it, because of externalTrafficPolicy: Local.`,
      nextStep:
        "Run a pod on each of these nodes, for example with a DaemonSet. Or remove externalTrafficPolicy: Local from the Service.",
    };
  }
  return `A router sends the traffic of ${address} to ${countOf(own.length, "next hop")} on ${listOf(nodes)}.`;
}
