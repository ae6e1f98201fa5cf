/** Commands that give a router ECMP routes to the pools, over their next hops. */
import type { Config } from "../../config/config.ts";
import { cidrsOf, parseIpAddress } from "../../net/ip-address.ts";
import type { NextHop } from "./next-hops.ts";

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
