/** Finds out why no router gets a route to a Service, although some nodes may advertise it. */

import { familyOf } from "../../net/ip-address.ts";
import { isAddressedTo, reaches } from "../../placement/route-peers.ts";
import { shell, type ShellCommand } from "../../shell-command.ts";
import { listPodsCommand } from "../../status/herald-pods.ts";
import { quoteMistyped } from "../../typing-mistakes.ts";
import { listOf } from "../../wording.ts";
import { type Advertiser, advertisersOf } from "../cluster/bgp-nodes.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import { isDown, isServing } from "../cluster/restarts.ts";
import { explainMissingFamily, explainUnsent, listSessions } from "./bgp.ts";
import { describeErrors, describeFaultyAdvertisements } from "./faulty-resources.ts";
import { describeKeptRoutes, keptRouteTimes } from "./kept-routes.ts";
import { type Unreachable, unreachable, unreported } from "./result.ts";
import { describeAddresses, type ServiceState } from "./service-state.ts";
import { selectingNoNode, withKind } from "./unmatched-selectors.ts";

const OR_REFUSED = "If so, look for updatesFailing in the speakers' logs.";

/**
 * Why no router gets the route to an address of the Service. Undefined if no advertisement lets a
 * node announce it.
 *
 * @param predicted the address, if the cluster is a predicted one
 */
export function explainUnrouted(
  state: ServiceState,
  cluster: ClusterInfo,
  predicted?: string,
): Unreachable | undefined {
  const advertisers = advertisersOf(state, cluster).flatMap(({ node, announcements: all }) => {
    const announcements = all.filter(({ ip }) => predicted === undefined || ip === predicted);
    return announcements.length === 0 ? [] : { node, announcements };
  });
  if (advertisers.length === 0) return undefined;
  const { routes } = state;
  const ingress = [...new Set(advertisers.flatMap(ipsOf))];
  const address = describeAddresses({ ingress });
  const running = advertisers.filter(({ node }) => isServing(node.name, cluster.parts));
  if (running.length === 0) return explainAbsentSpeakers(namesOf(advertisers), address, cluster);
  const reported = routes.length > 0 ? explainUnsent(routes, { ingress }, cluster) : undefined;
  if (reported !== undefined) return reported;

  const isPredicted = predicted !== undefined;
  const cause =
    cluster.parts.arePeersUnknown === true
      ? explainUnknownPeers(running, address, cluster)
      : ingress.map((ip) => explainPeers(advertisers, { ip, isPredicted }, cluster)).find(Boolean);
  return cause ?? explainSessions(running, ingress, cluster);
}

/**
 * Why an address isn't served over BGP in a predicted cluster, while its layer 2 leader is outside
 * its subnet.
 */
export function explainLostRoutes(
  state: ServiceState,
  address: string,
  cluster: ClusterInfo,
): Unreachable {
  const cause =
    explainUnrouted({ ...state, routes: [] }, cluster, address) ??
    unreachable(
      "NoEligibleNode",
      `No node serves ${address} over BGP.${describeFaultyAdvertisements(cluster)}`,
      "Check the pools and the nodeSelectors of the BGPAdvertisement.",
    );
  const layer2 = "Layer 2 mode doesn't help, because the leader isn't in that subnet.";
  return { ...cause, message: `${cause.message} ${layer2}` };
}

/** Explains that only these nodes can announce an address, and that none has a ready speaker. */
export function explainNoSpeaker(
  nodes: readonly string[],
  address: string,
  { parts }: ClusterInfo,
): Unreachable {
  return unreachable(
    "NoSpeaker",
    `Only ${listOf(nodes)} can announce ${address}, but no speaker is ready there.`,
    "Check the speaker pods.",
    listPodsCommand(parts, "speaker"),
  );
}

/** As `explainNoSpeaker`, with the time for which routers keep the routes of those nodes. */
function explainAbsentSpeakers(
  nodes: readonly string[],
  address: string,
  cluster: ClusterInfo,
): Unreachable {
  const result = explainNoSpeaker(nodes, address, cluster);
  const up = nodes.filter((node) => !isDown(node, cluster.parts));
  const times = up.length === 0 ? undefined : keptRouteTimes(up, cluster.parts);
  if (times === undefined) return result;
  const keptRoutes = { nodes: up, seconds: times.plannedSeconds };
  return { ...result, message: result.message + describeKeptRoutes(times), keptRoutes };
}

/** Why no BGPPeer of a running speaker is configured to get the IP. Undefined if one is. */
function explainPeers(
  advertisers: readonly Advertiser[],
  { ip, isPredicted }: { readonly ip: string; readonly isPredicted: boolean },
  cluster: ClusterInfo,
): Unreachable | undefined {
  const { bgp, namespace } = cluster.parts;
  const peers = [...bgp.peers.values()];
  const family = familyOf(ip);
  const ofIp = advertisers.filter((each) => ipsOf(each).includes(ip));
  const withPeer = ofIp.filter(({ node, announcements }) =>
    node.peers.some((peer) =>
      announcements.some((each) => each.ip === ip && reaches(peer, each, family)),
    ),
  );
  if (withPeer.some(({ node }) => isServing(node.name, cluster.parts))) return undefined;
  if (withPeer.length > 0) return explainAbsentSpeakers(namesOf(withPeer), ip, cluster);

  const all = ofIp.flatMap(({ announcements }) => announcements);
  const named = peers.filter(({ name }) => all.some((each) => isAddressedTo(name, each)));
  if (named.length > 0 && !named.some((peer) => reaches(peer, { peers: [] }, family))) {
    const names = named.map(({ name }) => name);
    return explainMissingFamily(ip, names, namespace);
  }
  // In the cluster as it is, `doctor` lists the errors by themselves.
  const reason = isPredicted ? "NoBgpPeer" : "NoBgpSession";
  const errors = isPredicted ? describeErrors("BGPPeer", cluster) : "";
  const unmatched = selectingNoNode(withKind("BGPPeer", named), cluster);
  if (unmatched !== undefined) {
    const { resource, clause, nextStep, command } = unmatched;
    const message = `No router gets a route to ${ip}, because ${clause}.${errors}`;
    return { ...unreachable(reason, message, nextStep, command), selectsNoNode: resource };
  }
  const missing = [...new Set(all.flatMap((each) => each.peers))];
  const why = (): string => {
    if (named.length > 0) {
      const nodes = listOf(namesOf(ofIp));
      return `only ${nodes} can announce it, and no BGPPeer for it selects such a node`;
    }
    if (missing.length === 0) return "there is no valid BGPPeer";
    const names = listOf(missing.map(quoteMistyped));
    return `it's advertised only to ${names}, and no valid BGPPeer has such a name`;
  };
  return unreachable(
    reason,
    `No router gets a route to ${ip}, because ${why()}.${errors}`,
    "Correct spec.peers of the BGPAdvertisement, or create or correct the BGPPeer.",
    listPeers(namespace),
  );
}

/**
 * Explains that the routes are only for peers for which no speaker reports a session. BGPPeers can
 * hold passwords, so the controller doesn't read them.
 */
function explainUnknownPeers(
  advertisers: readonly Advertiser[],
  address: string,
  { parts: { sessions, namespace } }: ClusterInfo,
): Unreachable | undefined {
  const all = advertisers.flatMap(({ announcements }) => announcements);
  const names = new Set(all.flatMap(({ peers }) => peers));
  const isMet =
    all.some(({ peers }) => peers.length === 0) ||
    sessions.some(({ bgpPeer }) => names.has(bgpPeer));
  if (isMet) return undefined;
  return unreported(
    "NoBgpSession",
    `${address} is advertised only to ${listOf([...names].map(quoteMistyped))}, ` +
      "and no speaker reports a session for a BGPPeer with such a name.",
    "Correct spec.peers of the BGPAdvertisement, or check that this BGPPeer is valid and " +
      `selects ${listOf(namesOf(advertisers))}. ${OR_REFUSED}`,
    listPeers(namespace),
  );
}

/** What the sessions say about routes that the configuration allows, but that no node reports. */
function explainSessions(
  advertisers: readonly Advertiser[],
  ingress: readonly string[],
  cluster: ClusterInfo,
): Unreachable {
  const { namespace } = cluster.parts;
  const can = `${listOf(namesOf(advertisers))} can announce ${listOf(ingress)} over BGP`;
  const routes = advertisers.map(({ node: { name: node }, announcements }) => ({
    node,
    peers: cluster
      .sessionsOf(node)
      .map(({ bgpPeer }) => bgpPeer)
      .filter((peer) => announcements.some((each) => isAddressedTo(peer, each))),
  }));
  if (routes.every(({ peers }) => peers.length === 0)) {
    return unreported(
      "NoBgpSession",
      `${can}, but no speaker reports a BGP session.`,
      `Check that a valid BGPPeer selects these nodes. ${OR_REFUSED}`,
      shell`kubectl get bgppeers.metallb.io --namespace ${namespace}`,
    );
  }
  return (
    explainUnsent(routes, { ingress }, cluster) ??
    unreported(
      "NotAnnouncedYet",
      `${can}, but no speaker reports that it does.`,
      "Check that the peers of the BGPAdvertisement include one with an established session. " +
        OR_REFUSED,
      listSessions(namespace),
    )
  );
}

function listPeers(namespace: string): ShellCommand {
  return shell`kubectl get bgpadvertisements.metallb.io,bgppeers.metallb.io
    --namespace ${namespace}`;
}

function namesOf(advertisers: readonly Advertiser[]): string[] {
  return advertisers.map(({ node }) => node.name).toSorted();
}

function ipsOf({ announcements }: Advertiser): string[] {
  return announcements.map(({ ip }) => ip);
}
