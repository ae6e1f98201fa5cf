/** The fields of advertisements that a release of MetalLB doesn't know, and so ignores. */

import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { fieldsOf } from "../../../lib/status/parse-statuses.ts";
import type { Effect } from "../change/effect.ts";
import { isBefore, type MetalLbRelease, SINCE } from "./metallb-release.ts";

/** `since` is the first version with the field, and undefined if none is known to have it. */
const FIELDS = [
  {
    name: "serviceSelectors",
    since: SINCE.advertisedServiceSelectors,
    severity: "error",
    effect: "so it would announce all Services of these pools",
    nextStep:
      "Give the selected Services a pool of their own, advertise only that, and remove the field.",
  },
  {
    name: "asPathPrepend",
    since: undefined,
    severity: "error",
    effect: "so these routes would attract traffic that goes elsewhere today",
    nextStep:
      "Let the router prefer the other routes, for example by a community, and remove the field.",
  },
  {
    name: "weightByPods",
    since: undefined,
    severity: "warning",
    effect: "so each node would get the same share of the traffic",
    nextStep: "Spread the pods evenly across the nodes.",
  },
  {
    name: "preferredNodeSelectors",
    since: SINCE.preferredNodes,
    severity: "warning",
    effect: "so any selected node can announce the VIPs",
    nextStep: "If that matters, use nodeSelectors.",
  },
] as const;

/** An effect for each field of an advertisement that is set, but that this release ignores. */
export function ignoredFields(
  { namespace, l2Advertisements, bgpAdvertisements }: Snapshot,
  release: MetalLbRelease,
): Effect[] {
  const ignored = FIELDS.filter(({ since }) => since === undefined || isBefore(release, since));
  const lists = { L2Advertisement: l2Advertisements, BGPAdvertisement: bgpAdvertisements };
  return Object.entries(lists).flatMap(([kind, objects]) =>
    objects.flatMap(({ metadata, spec }) =>
      ignored
        .filter(({ name }) => [fieldsOf(spec)[name]].flat().some(Boolean))
        .map(({ name, severity, effect, nextStep }): Effect => ({
          severity,
          subject: { kind, namespace, name: metadata.name },
          reason: "IgnoredField",
          message: `MetalLB ${release.version} ignores ${name}, ${effect}.`,
          nextStep,
        })),
    ),
  );
}
