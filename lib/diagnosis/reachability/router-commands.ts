/** Commands that give a router ECMP routes to the pools, over their next hops. */
import type { Config } from "../../config/config.ts";
import { cidrsOf, parseIpAddress } from "../../net/ip-address.ts";
import type { NextHop } from "./next-hops.ts";

/** The routers whose commands are known. The FRR of pfSense and OPNsense takes those of `frr`. */
export const ROUTERS = ["linux", "frr", "vyos", "mikrotik"] as const;

interface PoolRoute {
  /** A CIDR of a pool. */
  readonly prefix: string;
  readonly nextHops: readonly string[];
  readonly isIpv6: boolean;
}

/**
 * A route to each pool over its next hops. On Linux, also a rule against routing loops: a node
 * returns packets for unassigned addresses, and the router would send them to a node again.
 */
export function routerCommands(
  router: (typeof ROUTERS)[number],
  config: Config,
  hops: readonly NextHop[],
): string[] {
  const routes = routesOf(config, hops);
  const perNextHop = (command: (route: PoolRoute, hop: string) => string): string[] =>
    routes.flatMap((route) => route.nextHops.map((hop) => command(route, hop)));
  switch (router) {
    case "frr":
      return perNextHop(
        ({ prefix, isIpv6 }, hop) => `${isIpv6 ? "ipv6" : "ip"} route ${prefix} ${hop}`,
      );
    case "vyos":
      return perNextHop(
        ({ prefix, isIpv6 }, hop) =>
          `set protocols static route${isIpv6 ? "6" : ""} ${prefix} next-hop ${hop}`,
      );
    case "mikrotik":
      return [
        "/ip/settings/set ipv4-multipath-hash-policy=l4",
        ...perNextHop(
          ({ prefix, isIpv6 }, hop) =>
            `/${isIpv6 ? "ipv6" : "ip"}/route/add dst-address=${prefix} gateway=${hop}`,
        ),
      ];
    case "linux":
      return [
        "sysctl -w net.ipv4.fib_multipath_hash_policy=1 net.ipv6.fib_multipath_hash_policy=1",
        ...routes.map(linuxRoute),
        ...loopRules(routes),
      ];
  }
}

function routesOf({ pools }: Config, hops: readonly NextHop[]): PoolRoute[] {
  const routes: PoolRoute[] = [];
  for (const name of new Set(hops.flatMap((hop) => hop.pools))) {
    for (const range of pools.get(name)?.ranges ?? []) {
      const nextHops = hops
        .filter((hop) => hop.pools.includes(name))
        .map(({ address }) => address)
        .filter((address) => parseIpAddress(address).family === range.family);
      if (nextHops.length === 0) continue;
      const isIpv6 = range.family === "IPv6";
      for (const prefix of cidrsOf(range)) routes.push({ prefix, nextHops, isIpv6 });
    }
  }
  return routes;
}

function linuxRoute({ prefix, nextHops }: PoolRoute): string {
  const paths = nextHops.map((hop) => `nexthop via ${hop}`);
  return `ip route replace ${prefix} ${paths.join(" ")}`;
}

/**
 * Drops packets that enter and leave by the nodes' interface, and that were forwarded before.
 * Clients send with a TTL of 64, 128, or 255.
 */
function loopRules(routes: readonly PoolRoute[]): string[] {
  const [first] = routes;
  if (first === undefined) return [];
  const rule = "nft add rule inet herald forward iifname $LAN oifname $LAN";
  return [
    `LAN=$(ip -o route get ${first.nextHops[0]} | sed 's/.* dev \\([^ ]*\\).*/\\1/')`,
    "nft add table inet herald",
    "nft add chain inet herald forward '{ type filter hook forward priority 0; }'",
    ...routes.map(({ prefix, isIpv6 }) => {
      const match = isIpv6 ? `ip6 daddr ${prefix} ip6 hoplimit` : `ip daddr ${prefix} ip ttl`;
      return `${rule} ${match} != '{ 63, 127, 254 }' drop`;
    }),
  ];
}
