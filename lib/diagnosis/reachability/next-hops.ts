/** How a router reaches a Service whose pool has next hops. */
import type { Config, Pool } from "../../config/config.ts";
import { formatIpAddress, parseIpAddress } from "../../net/ip-address.ts";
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

/** A next hop, and its leader. */
export interface NextHop {
  readonly address: string;
  readonly node: string | undefined;
  /** Names of the pools whose traffic it receives. */
  readonly pools: readonly string[];
  /**
   * The result of the latest test from another node: "NoHost", "OtherHost", "RoutingLoop", or one
   * that proves nothing.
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
    const unreached = listOf(unserved.map(formatIpAddress));
    return {
      reason: "NoNextHop",
      message:
        `No node announces an ${unserved[0]?.family} next hop, ` +
        `so routers can't reach ${unreached}.`,
      nextStep:
        "Check the nextHops and the nodeSelectors of the L2Advertisement, and the speaker pods.",
      command: "kubectl herald next-hops",
    };
  }
  const without = info.localTraffic ? nodes.filter((node) => !serving.nodes.has(node)) : [];
  if (without.length > 0) {
    const effect =
      without.length === 1 ? "has no ready pod and drops" : "have no ready pod and drop";
    return {
      reason: "NextHopWithoutPods",
      message:
        `The router also sends the traffic of ${address} to ${listOf(without)}, ` +
        `which ${effect} it, because of externalTrafficPolicy: Local.`,
      nextStep:
        "Run a pod on each of these nodes, for example with a DaemonSet. " +
        "Or remove externalTrafficPolicy: Local from the Service.",
    };
  }
  const count = countOf(own.length, "next hop");
  return `A router sends the traffic of ${address} to ${count} on ${listOf(nodes)}.`;
}
