/**
 * Herald's nftables rules, as scripts for `nft -f`. Each script is one transaction that creates
 * what is missing, and replaces the content of its own chains and sets. Without the elements, which
 * expire, the rules match no packet. docs/contributing/decisions/0019-connection-draining.md
 * explains the design.
 *
 * Sets are declared with `typeof`. If a newer `nft` saves and restores a set that has `type`, older
 * ones crash on it.
 */
import type { IpFamily } from "../../../lib/net/ip-address.ts";

/** The name of Herald's table in each family. */
export const TABLE = "herald";
/** The name of the nftables counter for the packets that connection draining forwards. */
export const COUNTER = "drained";
/**
 * An element of a set or map expires this long after its last write. So the rules keep working
 * while an upgrade replaces the speaker, and stop matching if no speaker follows.
 */
export const ELEMENT_LIFETIME_SECONDS = 120;

/** The nftables keywords and expressions that differ between IPv4 and IPv6. */
export const SYNTAX = {
  IPv4: {
    ip: "ip",
    ttl: "ip ttl",
    echo: "icmp type echo-request",
    errors: "icmp type destination-unreachable",
  },
  IPv6: {
    ip: "ip6",
    ttl: "ip6 hoplimit",
    echo: "icmpv6 type echo-request",
    errors: "icmpv6 type { destination-unreachable, packet-too-big }",
  },
} as const;

/**
 * The TTL that a packet gets when it's forwarded for the first, second, and third time. The kernel
 * then lowers the TTL by one. Each rule only matches a TTL above the one that it sets, so no packet
 * can loop, whatever the maps of the nodes say. The last TTL still reaches a pod on another node.
 */
const TTL = { first: 12, second: 10, third: 8 } as const;

/** The conntrack zone for echo requests. The number is arbitrary, but no CNI plugin may use it. */
const PING_ZONE = 18_501;

/**
 * Where to forward the packets for a VIP that arrive on one interface. Addresses are canonical
 * text.
 */
export interface NextHop {
  readonly vip: string;
  readonly interfaceIndex: number;
  /** The address of the other node in the network of that interface. */
  readonly address: string;
}

/**
 * The content of the two nftables maps of connection draining. For each VIP, `latest` leads to the
 * last leader other than this node, and `predecessor` to the node from which this node last got the
 * VIP.
 */
export interface DrainingMaps {
  readonly latest: readonly NextHop[];
  readonly predecessor: readonly NextHop[];
}

/**
 * Returns the script for connection draining. Its rules forward the packets of TCP connections that
 * this node doesn't know, and would otherwise reset. A packet visits the former leader, then the
 * former leader's predecessor, and then returns to the leader. The packet stops at the first node
 * that knows its connection.
 *
 * The chain runs after conntrack (priority -200), and before kube-proxy's DNAT (-100) and IPVS.
 */
export function drainingRules(
  family: IpFamily,
  maps: DrainingMaps,
  lifetimeSeconds = ELEMENT_LIFETIME_SECONDS,
): string {
  const { ip, ttl, errors } = SYNTAX[family];
  const key = `${ip} daddr . iif`;
  // In this hook, `dup` and `drop` are the only way to choose the next hop of a packet.
  const forward = (map: keyof DrainingMaps, newTtl: number): string =>
    `${ttl} > ${newTtl} ${key} @${map}_vips ${ttl} set ${newTtl} counter name ${COUNTER} ` +
    `dup to ${key} map @${map} drop`;
  const isUnknown = `${key} @latest_vips ct state new,invalid`;
  return `table ${ip} ${TABLE} {
  counter ${COUNTER} {}
  chain unknown {}
  chain draining { type filter hook prerouting priority -150; }
}
flush chain ${ip} ${TABLE} draining
flush chain ${ip} ${TABLE} unknown
${nextHopMap(family, "latest", maps.latest, lifetimeSeconds)}
${nextHopMap(family, "predecessor", maps.predecessor, lifetimeSeconds)}
table ${ip} ${TABLE} {
  chain unknown {
    ${forward("latest", TTL.first)}
    ${forward("predecessor", TTL.second)}
    ${forward("latest", TTL.third)}
  }
  chain draining {
    ${isUnknown} tcp flags & (syn | ack) != syn goto unknown
    ${isUnknown} ${errors} goto unknown
  }
}
`;
}

/**
 * Returns the part of a script that writes a map, and a set NAME_vips with the same keys. The rules
 * need the set, because older kernels, such as 6.1, can't test whether a map has a key.
 */
function nextHopMap(
  family: IpFamily,
  name: keyof DrainingMaps,
  hops: readonly NextHop[],
  lifetimeSeconds: number,
): string {
  const { ip } = SYNTAX[family];
  const key = ({ vip, interfaceIndex }: NextHop): string =>
    `${vip} . ${interfaceIndex} timeout ${lifetimeSeconds}s`;
  const entries = hops.map((hop) => `${key(hop)} : ${hop.address}`);
  return `table ${ip} ${TABLE} {
  map ${name} { typeof ${ip} daddr . iif : ${ip} daddr; flags timeout; }
  set ${name}_vips { typeof ${ip} daddr . iif; flags timeout; }
}
flush map ${ip} ${TABLE} ${name}
flush set ${ip} ${TABLE} ${name}_vips
${addElements(family, name, entries)}
${addElements(family, `${name}_vips`, hops.map(key))}`;
}

/**
 * Returns the script that makes the kernel answer echo requests to the VIPs, from the network and
 * from the node itself.
 *
 * Conntrack decides about NAT once for each run of `ping`. With a conntrack zone of their own, the
 * requests of a running `ping` become a new flow when this node gets or loses the VIP.
 */
export function pingRules(
  family: IpFamily,
  vips: readonly string[],
  lifetimeSeconds = ELEMENT_LIFETIME_SECONDS,
): string {
  const { ip, echo } = SYNTAX[family];
  const chain = (name: string, hook: string, action: string): string =>
    `add chain ${ip} ${TABLE} ${name} { ${hook}; }
flush chain ${ip} ${TABLE} ${name}
add rule ${ip} ${TABLE} ${name} ${ip} daddr @led ${echo} ${action}`;
  const chains = ["prerouting", "output"].flatMap((hook) => [
    chain(
      `ping_zone_${hook}`,
      `type filter hook ${hook} priority -300`,
      `ct original zone set ${PING_ZONE}`,
    ),
    chain(`ping_${hook}`, `type nat hook ${hook} priority -110`, "redirect"),
  ]);
  const elements = vips.map((vip) => `${vip} timeout ${lifetimeSeconds}s`);
  return `table ${ip} ${TABLE} {
  set led { typeof ${ip} daddr; flags timeout; }
}
flush set ${ip} ${TABLE} led
${chains.join("\n")}
${addElements(family, "led", elements)}
`;
}

function addElements(family: IpFamily, set: string, elements: readonly string[]): string {
  if (elements.length === 0) return "";
  return `add element ${SYNTAX[family].ip} ${TABLE} ${set} {\n${elements.join(",\n")}\n}`;
}
