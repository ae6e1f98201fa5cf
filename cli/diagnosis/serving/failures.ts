/** Says why an address of a Service isn't served in a state of the cluster. */
import { familiesOf } from "../../../lib/config/bgp/bgp-peer.ts";
import { describeFieldError } from "../../../lib/config/config.ts";
import type { Explanation } from "../../../lib/diagnosis/explanation.ts";
import { unreachable } from "../../../lib/diagnosis/reachability/result.ts";
import { explainWithdrawal } from "../../../lib/diagnosis/reachability/unannounced.ts";
import { familyOf } from "../../../lib/net/ip-address.ts";
import { eligibilityOf } from "../../../lib/placement/eligibility.ts";
import { quoteMistyped } from "../../../lib/typing-mistakes.ts";
import { listOf } from "../../../lib/wording.ts";
import type { ClusterView, ServiceEntry } from "../view/cluster-view.ts";
import { type Advertiser, type BgpPrediction, isMeantFor } from "./bgp-prediction.ts";

/**
 * Why the address is served in neither mode. Call it only if that is so.
 *
 * @param receivers the nodes that get the traffic nevertheless
 */
export function explainFailure(
  entry: ServiceEntry,
  address: string,
  receivers: readonly string[],
  { view, bgp }: { readonly view: ClusterView; readonly bgp: BgpPrediction },
): Explanation {
  const { info, serving } = entry;
  const advertisers = bgp
    .advertisersOf(entry)
    .filter(({ announcements }) => announcements.some(({ ip }) => ip === address));
  if (receivers.length > 0) return explainMissingPod(receivers, address, entry);
  const eligibility = eligibilityOf(info, serving, view.cluster.coverage);
  if (eligibility.kind === "announce") {
    const nodes = eligibility.candidates.map(({ node }) => node);
    return explainSpeakers(nodes, address, view);
  }
  if (advertisers.length > 0) return explainPeers(advertisers, address, view);
  const failure = explainWithdrawal(eligibility.reason, entry, view.cluster);
  if (failure.reason !== "NoAdvertisement") return failure;
  return { ...failure, message: [failure.message, ...faultsOfAdvertisements(view)].join(" ") };
}

/** Why an address isn't served over BGP, while its layer 2 leader is outside its subnet. */
export function explainLostRoutes(
  entry: ServiceEntry,
  address: string,
  { view, bgp }: { readonly view: ClusterView; readonly bgp: BgpPrediction },
): Explanation {
  const advertisers = bgp.advertisersOf(entry);
  const isSent = advertisers.some((each) => bgp.sends(each, address));
  const cause =
    advertisers.length > 0 && !isSent
      ? explainPeers(advertisers, address, view)
      : unreachable(
          "NoEligibleNode",
          [`No node serves ${address} over BGP.`, ...faultsOfAdvertisements(view)].join(" "),
          "Check the pools and the nodeSelectors of the BGPAdvertisement.",
        );
  const layer2 = "Layer 2 mode doesn't help, because the leader isn't in that subnet.";
  return { ...cause, message: `${cause.message} ${layer2}` };
}

function explainMissingPod(
  nodes: readonly string[],
  address: string,
  { info }: ServiceEntry,
): Explanation {
  const [gets, has] = nodes.length === 1 ? ["gets", "has"] : ["get", "have"];
  return unreachable(
    "NoPodOnLeader",
    `${listOf(nodes)} ${gets} the traffic of ${address}, but ${has} no ready pod of this ` +
      "Service, whose externalTrafficPolicy is Local.",
    info.sharesAddress
      ? "Run the pods of all Services that share this IP on the same nodes."
      : "Give the pods an address of each of the Service's IP families.",
  );
}

function explainSpeakers(
  nodes: readonly string[],
  address: string,
  { cluster }: ClusterView,
): Explanation {
  const only = `Only ${listOf(nodes)} can announce ${address}`;
  return nodes.some((node) => cluster.parts.speakers.ready.has(node))
    ? unreachable(
        "NoUsableInterface",
        `${only}, but no speaker there has a usable interface for it.`,
        "Check the interfaces of the L2Advertisement.",
      )
    : unreachable(
        "NoSpeaker",
        `${only}, but no speaker is ready there.`,
        "Run a speaker there, or let the advertisement select another node.",
      );
}

/** Why none of the nodes that may advertise the address sends it to a router. */
function explainPeers(
  advertisers: readonly Advertiser[],
  address: string,
  view: ClusterView,
): Explanation {
  const ofAddress = ({ announcements }: Advertiser): Advertiser["announcements"] =>
    announcements.filter(({ ip }) => ip === address);
  const withPeer = advertisers
    .filter((each) =>
      each.node.peers.some((peer) => ofAddress(each).some((one) => isMeantFor(peer, one))),
    )
    .map(({ node }) => node.name);
  const running = withPeer.filter((node) => view.cluster.parts.speakers.ready.has(node));
  if (running.length > 0) {
    return unreachable(
      "NoBgpSession",
      `Only ${listOf(running)} can announce ${address}, but no BGP session there can carry it.`,
      "Find out why with 'kubectl herald doctor'.",
    );
  }
  if (withPeer.length > 0) return explainSpeakers(withPeer, address, view);

  const lists = advertisers.flatMap(ofAddress).map(({ peers }) => peers);
  const isNamed = (name: string): boolean =>
    lists.some((names) => names.length === 0 || names.includes(name));
  const named = [...view.cluster.parts.bgp.peers.values()].filter(({ name }) => isNamed(name));
  const peers = listOf(named.map(({ name }) => `BGPPeer "${name}"`));
  const family = familyOf(address);
  if (named.length > 0 && !named.some((peer) => familiesOf(peer).includes(family))) {
    return unreachable(
      "NoBgpAddressFamily",
      `No node announces ${address}, because the BGP sessions with ${peers} carry no ${family} ` +
        "routes.",
      `Add a BGPPeer with the router's ${family} address, or set dualStackAddressFamily: true.`,
    );
  }
  const nodes = listOf(advertisers.map(({ node }) => node.name));
  const why =
    named.length === 0
      ? ["There is no valid BGPPeer for it."]
      : [`Only ${nodes} can announce it, but no BGPPeer for it selects such a node.`];
  const existing = view.snapshot.bgpPeers.map(({ metadata }) => metadata.name);
  const unknown = view.cluster.parts.bgp.advertisements.flatMap(({ name, peers: names }) =>
    names
      .filter((peer) => !existing.includes(peer) && lists.some((each) => each.includes(peer)))
      .map(
        (peer) =>
          `BGPAdvertisement "${name}" names the peer ${quoteMistyped(peer)}, which doesn't exist.`,
      ),
  );
  const causes = [...(unknown.length > 0 ? unknown : why), ...errorsOf("BGPPeer", view)];
  return {
    reason: "NoBgpPeer",
    message: [`No router gets a route to ${address}.`, ...causes].join(" "),
    nextStep: "Check the peers of the BGPAdvertisement, and the nodeSelectors of the BGPPeers.",
  };
}

/** A sentence for each advertisement that is invalid, or names a pool that doesn't exist. */
function faultsOfAdvertisements(view: ClusterView): string[] {
  const { pools, l2Advertisements, bgpAdvertisements } = view.snapshot;
  const existing = pools.map(({ metadata }) => metadata.name);
  const kinds = { L2Advertisement: l2Advertisements, BGPAdvertisement: bgpAdvertisements };
  return Object.entries(kinds).flatMap(([kind, objects]) => [
    ...objects.flatMap(({ metadata: { name }, spec }) =>
      [(spec as { ipAddressPools?: unknown } | undefined)?.ipAddressPools]
        .flat()
        .filter((pool): pool is string => typeof pool === "string" && !existing.includes(pool))
        .map(
          (pool) => `${kind} "${name}" names the pool ${quoteMistyped(pool)}, which doesn't exist.`,
        ),
    ),
    ...errorsOf(kind, view),
  ]);
}

function errorsOf(kind: string, { errors }: ClusterView): string[] {
  return errors.filter((each) => each.kind === kind).map((each) => `${describeFieldError(each)}.`);
}
