/**
 * Finds the Services that are served now, and after a change only if an assumption holds. A
 * prediction assumes the best: that a router accepts a new session, that a new selector finds pods,
 * that clients find an IP in any subnet, and that they all use the router.
 */

import type { BgpPeer } from "../../../lib/config/bgp/bgp-peer.ts";
import { configText } from "../../../lib/config/config.ts";
import type { SpeakerReports } from "../../../lib/diagnosis/cluster/speaker-reports.ts";
import { provenClosedPortsOf } from "../../../lib/diagnosis/reachability/connection-result.ts";
import { explainWrongInterface } from "../../../lib/diagnosis/reachability/interfaces.ts";
import { poolOfService } from "../../../lib/diagnosis/reachability/service-state.ts";
import { keyOf, type Service, type ServicePort, splitKey } from "../../../lib/kube/objects.ts";
import { memoize } from "../../../lib/memoize.ts";
import { familyOf, parseIpAddress, rangeContains } from "../../../lib/net/ip-address.ts";
import { advertisementsFor } from "../../../lib/placement/service-pool.ts";
import { subnetsOf } from "../../../lib/status/reported-subnets.ts";
import { listOf } from "../../../lib/wording.ts";
import type { Outcomes } from "../serving/outcomes.ts";
import { withoutAddresses } from "./cluster-outcome.ts";
import type { Comparison } from "./compare-outcomes.ts";
import type { Effect } from "./effect.ts";
import { type KnownPods, targetOf } from "./known-pods.ts";
import { keepsTerms } from "./known-sessions.ts";

/** The reason of an effect that the flag --accept-assumptions makes a warning. */
export const ASSUMPTION = "Assumption";

/** One effect for each Service whose traffic would rest on an assumption that is new. */
export function assumptionEffects(
  { before, after, renamed }: Comparison,
  pods: KnownPods,
): Effect[] {
  const paths = new KnownPaths(before.serving);
  const formerKeys = new Map([...renamed].flatMap(([old, keys]) => keys.map((key) => [key, old])));
  return [...after.services].flatMap(([key, { object, chosen }]): Effect[] => {
    const formerKey = formerKeys.get(key) ?? key;
    const former = before.services.get(formerKey)?.object;
    if (former === undefined) return [];
    const is = servedIn(after.serving, key);
    const was = (): string[] => servedIn(before.serving, formerKey);
    const workedBefore = (address: string): boolean =>
      was().some(
        (each) =>
          familyOf(each) === familyOf(address) &&
          paths.doubtAbout(formerKey, each, before.serving) === undefined,
      );
    const ofPaths = is.flatMap((address) => {
      const doubt = paths.doubtAbout(key, address, after.serving);
      return doubt !== undefined && workedBefore(address) ? doubt : [];
    });
    const hadNeighbors = (address: string): boolean =>
      was().some(
        (each) =>
          familyOf(each) === familyOf(address) && reachesNeighbors(formerKey, each, before.serving),
      );
    // Hosts in the address's subnet ask for it with ARP or NDP, and never use the router's route.
    const onlyRouted = after.serving
      .of(key)
      .bgp.filter((each) => mayBeInSubnetOfNodes(each, after.serving))
      .filter((each) => hadNeighbors(each) && !reachesNeighbors(key, each, after.serving));
    const conditions = [
      ...new Set(ofPaths),
      ...onlyRouted.map(
        (each) => `no client is in the nodes' subnet, where ${each} needs layer 2 mode`,
      ),
      ...(former.spec === object.spec
        ? []
        : doubtsAboutPods({ former, next: object }, pods, before.serving)),
    ];
    if (conditions.length === 0 || is.length === 0 || was().length === 0) return [];
    const message = `Would be served only if ${conditions.join(", and if ")}.`;
    return [
      {
        severity: "unknown",
        subject: { kind: "Service", ...splitKey(key) },
        reason: ASSUMPTION,
        message: withoutAddresses(message, (each) => chosen.includes(each), "its new IP"),
        nextStep: "Look for a typing mistake. If you mean the change, add --accept-assumptions.",
      },
    ];
  });
}

function servedIn(outcomes: Outcomes, key: string): string[] {
  const { addresses, unserved } = outcomes.of(key);
  return addresses.filter((each) => !unserved.includes(each));
}

/** What has to be true of the pods, as clauses. */
function doubtsAboutPods(
  { former, next }: Readonly<Record<"former" | "next", Service>>,
  pods: KnownPods,
  now: Outcomes,
): string[] {
  if (!pods.knowsPodsOf(next)) {
    const hasMoved = former.metadata.namespace !== next.metadata.namespace;
    return [`ready pods match its ${hasMoved ? "selector in its new namespace" : "new selector"}`];
  }
  const open = new Set(openPortsOf(former, now).map(portText));
  const unknown = pods.unknownPortsOf(next, (source) => openPortsOf(source, now));
  // A further port takes nothing away, unless it replaces the open ones.
  const replacesAll = open.size > 0 && unknown.length === next.spec.ports?.length;
  const needed = unknown.filter((port) => replacesAll || open.has(portText(port)));
  const targets = new Set(needed.map((port) => JSON.stringify(targetOf(port))));
  return needed.length === 0
    ? []
    : [`its pods listen on the new target port ${listOf([...targets])}`];
}

function portText({ port, protocol = "TCP" }: ServicePort): string {
  return `${port}/${protocol}`;
}

/** The ports of a stored Service that can have traffic: all but those that are proven closed. */
function openPortsOf(service: Service, { view }: Outcomes): ServicePort[] {
  const entry = view.services.get(keyOf(service));
  const closed =
    entry?.leader === undefined
      ? []
      : provenClosedPortsOf({ ...entry, leader: entry.leader }, view.cluster.parts.speakers);
  return (service.spec.ports ?? []).filter(
    ({ port, protocol = "TCP" }) => protocol !== "TCP" || !closed.includes(port),
  );
}

/** The ways on which traffic reaches the nodes today. */
class KnownPaths {
  readonly #now: Outcomes;
  /** The IPs that are announced only outside of their subnet, so a router must have a route. */
  #routed: readonly string[] | undefined;

  constructor(now: Outcomes) {
    this.#now = now;
  }

  /**
   * What has to be true for traffic to reach a served address, as a clause. Undefined if the
   * cluster shows that it is.
   */
  doubtAbout(key: string, address: string, outcomes: Outcomes): string | undefined {
    const { layer2, bgp } = outcomes.of(key);
    const peers = bgp.includes(address) ? this.#unprovenPeers(key, address, outcomes) : undefined;
    if (peers?.length === 0) return undefined;
    const isInLayer2 = layer2.includes(address);
    if (isInLayer2 && !isOutsideSubnet(key, address, outcomes)) return undefined;
    if (isInLayer2 && this.#isRouted(address)) return undefined;
    if (peers === undefined) {
      return `a router sends the traffic of ${address} to an interface outside of its subnet`;
    }
    const names = listOf(peers.map((name) => `"${name}"`));
    return `a router accepts a session of the BGPPeer ${names}, which none has accepted yet`;
  }

  /** The BGPPeers that would get the route. Empty if one of their sessions is known to work. */
  #unprovenPeers(key: string, address: string, { view, bgp }: Outcomes): string[] {
    const entry = view.services.get(key);
    const family = familyOf(address);
    const names = new Set<string>();
    for (const { node, announcements } of entry === undefined ? [] : bgp.advertisersOf(entry)) {
      for (const peer of node.peers) {
        const own = announcements.filter(({ ip }) => ip === address);
        if (!own.some((each) => bgp.reaches(node.name, peer, each))) continue;
        const session = view.cluster
          .sessionsOf(node.name)
          .find((each) => each.bgpPeer === peer.name);
        if (session?.nextHops[family] !== undefined) return [];
        if (this.#isUnreported(peer)) return [];
        names.add(peer.name);
      }
    }
    return [...names];
  }

  /** With MetalLB's CRDs, no session has a state, so each stored peer counts as accepted. */
  #isUnreported(peer: BgpPeer): boolean {
    const { sessions, bgp } = this.#now.view.cluster.parts;
    return sessions.length === 0 && bgp.peers.values().some((each) => keepsTerms(peer, each));
  }

  /** Whether the address is in a range of a pool that a router sends to the nodes today. */
  #isRouted(address: string): boolean {
    const now = this.#now;
    this.#routed ??= [...now.view.services.keys()].flatMap((key) => {
      const { layer2, bgp } = now.of(key);
      return layer2.filter((each) => !bgp.includes(each) && isOutsideSubnet(key, each, now));
    });
    const ip = parseIpAddress(address);
    const ranges = [...now.view.cluster.parts.config.pools.values()].flatMap((each) => each.ranges);
    const range = ranges.find((each) => rangeContains(each, ip));
    return (
      range !== undefined && this.#routed.some((each) => rangeContains(range, parseIpAddress(each)))
    );
  }
}

/** The different sets of interfaces and subnets that the nodes have. Most clusters have one. */
const networksOf = memoize(({ byNode }: SpeakerReports) => {
  const all = [...byNode.values()].flatMap(({ interfaces }) =>
    interfaces ? [interfaces.map((each) => ({ name: each.name, subnets: subnetsOf(each) }))] : [],
  );
  return [...new Map(all.map((network) => [configText(network), network])).values()];
});

/** Also true if no speaker reports a subnet, as with MetalLB's CRDs. */
function mayBeInSubnetOfNodes(address: string, { view }: Outcomes): boolean {
  const ip = parseIpAddress(address);
  const all = networksOf(view.cluster.reports)
    .flat()
    .flatMap(({ subnets }) => subnets);
  return all.length === 0 || all.some((each) => rangeContains(each, ip));
}

/** Whether the hosts in the address's subnet get an answer to ARP or NDP. */
function reachesNeighbors(key: string, address: string, outcomes: Outcomes): boolean {
  return outcomes.of(key).layer2.includes(address) && !isOutsideSubnet(key, address, outcomes);
}

/** Whether the leader would announce the address on no interface in its subnet. */
function isOutsideSubnet(key: string, address: string, outcomes: Outcomes): boolean {
  const { cluster, services } = outcomes.view;
  const info = services.get(key)?.info;
  const pool = info && poolOfService(info, cluster);
  if (info === undefined || pool === undefined) return false;
  const advertisements = advertisementsFor(info, pool, cluster.parts.config.l2Advertisements);
  // That spares the election, which takes long with many nodes.
  const ip = parseIpAddress(address);
  const isEverywhere = networksOf(cluster.reports).every((network) => {
    const inside = network.filter(({ subnets }) => subnets.some((each) => rangeContains(each, ip)));
    return advertisements.every(({ interfaces }) =>
      inside.some(({ name }) => interfaces.length === 0 || interfaces.includes(name)),
    );
  });
  if (isEverywhere) return false;
  const node = outcomes.leaderOf(key);
  if (outcomes.electionOf(key)?.isInSubnet(node, address) === false) return true;
  return (
    node !== undefined && explainWrongInterface({ node, address }, info, cluster) !== undefined
  );
}
