/** Compares Herald's resources in two states of a cluster. */

import { unknownNamesIn } from "../../../lib/config/unknown-names.ts";
import { quoteMistyped } from "../../../lib/typing-mistakes.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import type { Effect } from "./effect.ts";

/** The reason of an advertisement that names a pool or a peer that doesn't exist. */
export const UNKNOWN_NAME = "UnknownName";

/**
 * An error for each resource that the change makes invalid or puts in conflict, and a warning for
 * each that stays so. Also warns of the unknown names that the change adds.
 */
export function resourceEffects(before: ClusterView, after: ClusterView): Effect[] {
  const { namespace } = after.snapshot;
  const errors = after.errors.map(({ kind, name, path, message, isConflict }): Effect => {
    // The path isn't compared, because an entry of a list can have moved.
    const isKnown = before.errors.some(
      (each) => each.kind === kind && each.name === name && each.message === message,
    );
    return {
      severity: isKnown ? "warning" : "error",
      subject: { kind, namespace, name },
      reason: isConflict === true ? "Conflict" : "Invalid",
      message: `${path}: ${message}.${isKnown ? " That's so without this change too." : ""}`,
      nextStep: "",
    };
  });
  const known = new Set(unknownNames(before).map((each) => JSON.stringify(each)));
  return [...errors, ...unknownNames(after).filter((each) => !known.has(JSON.stringify(each)))];
}

function unknownNames({ snapshot }: ClusterView): Effect[] {
  const { namespace, pools, bgpPeers, l2Advertisements, bgpAdvertisements } = snapshot;
  const references = [
    { kind: "L2Advertisement", objects: l2Advertisements, field: "ipAddressPools", to: pools },
    { kind: "BGPAdvertisement", objects: bgpAdvertisements, field: "ipAddressPools", to: pools },
    { kind: "BGPAdvertisement", objects: bgpAdvertisements, field: "peers", to: bgpPeers },
  ];
  return references.flatMap(({ kind, objects, field, to }) =>
    objects.flatMap((object) =>
      unknownNamesIn(object, field, to).map((name): Effect => ({
        severity: "warning",
        subject: { kind, namespace, name: object.metadata.name },
        reason: UNKNOWN_NAME,
        message: `spec.${field} names ${quoteMistyped(name)}, which wouldn't exist.`,
        nextStep: "Correct the name, or remove it.",
      })),
    ),
  );
}
