/**
 * Says why an address of a Service isn't served in a predicted state of the cluster. The causes are
 * those that `doctor` names.
 */
import { describeFieldError } from "../../../lib/config/config.ts";
import type { Explanation } from "../../../lib/diagnosis/explanation.ts";
import { type Unreachable, unreachable } from "../../../lib/diagnosis/reachability/result.ts";
import { explainMissingPod } from "../../../lib/diagnosis/reachability/shared-address.ts";
import { explainUnannounced } from "../../../lib/diagnosis/reachability/unannounced.ts";
import {
  advertisingNodesOf,
  explainUnrouted,
} from "../../../lib/diagnosis/reachability/unrouted.ts";
import { quoteMistyped } from "../../../lib/typing-mistakes.ts";
import type { ClusterView, ServiceEntry } from "../view/cluster-view.ts";

/**
 * Why the address is served in neither mode. Call it only if that is so.
 *
 * @param receivers the nodes that get the traffic nevertheless
 */
export function explainFailure(
  entry: ServiceEntry,
  address: string,
  receivers: readonly string[],
  view: ClusterView,
): Explanation {
  if (receivers.length > 0) return explainMissingPod(receivers, address, entry.info);
  const failure = explainUnannounced({ ...entry, routes: [] }, view.cluster, address);
  if (failure.reason !== "NotAnnouncedYet") return withFaultyResources(failure, view);
  // Speakers report that they lack an interface only once they have the VIP.
  return unreachable(
    "NoUsableInterface",
    `No speaker that can announce ${address} has a usable interface for it.`,
    "Check the interfaces of the L2Advertisement.",
  );
}

/** Why an address isn't served over BGP, while its layer 2 leader is outside its subnet. */
export function explainLostRoutes(
  entry: ServiceEntry,
  address: string,
  view: ClusterView,
): Explanation {
  const advertisers = advertisingNodesOf(entry, view.cluster, address);
  const unrouted =
    advertisers.length === 0
      ? undefined
      : explainUnrouted(advertisers, { ...entry, routes: [] }, view.cluster);
  const cause =
    unrouted !== undefined && unrouted.extent === undefined
      ? withFaultyResources(unrouted, view)
      : unreachable(
          "NoEligibleNode",
          [`No node serves ${address} over BGP.`, ...faultsOfAdvertisements(view)].join(" "),
          "Check the pools and the nodeSelectors of the BGPAdvertisement.",
        );
  const layer2 = "Layer 2 mode doesn't help, because the leader isn't in that subnet.";
  return { ...cause, message: `${cause.message} ${layer2}` };
}

/** Adds the errors of the resources that are missing, which `doctor` lists separately. */
function withFaultyResources(failure: Unreachable, view: ClusterView): Explanation {
  const { lacksPeer = false, reason, message, nextStep, command } = failure;
  const faults = [
    ...(reason === "NoAdvertisement" ? faultsOfAdvertisements(view) : []),
    ...(lacksPeer ? errorsOf("BGPPeer", view) : []),
  ];
  return {
    reason: lacksPeer ? "NoBgpPeer" : reason,
    message: [message, ...faults].join(" "),
    nextStep,
    ...(command && { command }),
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
