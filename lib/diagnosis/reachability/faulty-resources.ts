/** The mistakes in resources that can be why an advertisement or a peer is missing. */
import { describeFieldError } from "../../config/config.ts";
import { unknownNamesIn } from "../../config/unknown-names.ts";
import { quoteMistyped } from "../../typing-mistakes.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";

/** A pool that an advertisement names, and that doesn't exist. Both names are quoted. */
interface UnknownPool {
  /** With its kind, such as `L2Advertisement "lan"`. */
  readonly advertisement: string;
  readonly pool: string;
}

/** Finds the pools that advertisements name, and that don't exist. */
export function unknownPoolsOf({ parts: { resources } }: ClusterInfo): UnknownPool[] {
  const { l2Advertisements, advertisements, pools } = resources;
  const kinds = { L2Advertisement: l2Advertisements, BGPAdvertisement: advertisements };
  return Object.entries(kinds).flatMap(([kind, objects]) =>
    objects.flatMap((object) =>
      unknownNamesIn(object, "ipAddressPools", pools).map((pool) => ({
        advertisement: `${kind} "${object.metadata.name}"`,
        pool: quoteMistyped(pool),
      })),
    ),
  );
}

/** Sentences to append, for each advertisement that is invalid or names a missing pool. */
export function describeFaultyAdvertisements(cluster: ClusterInfo): string {
  const unknown = unknownPoolsOf(cluster).map(
    ({ advertisement, pool }) => ` ${advertisement} names the pool ${pool}, which doesn't exist.`,
  );
  const errors = ["L2Advertisement", "BGPAdvertisement"].map((kind) =>
    describeErrors(kind, cluster),
  );
  return [...unknown, ...errors].join("");
}

/** Sentences to append, for each error in the resources of a kind. */
export function describeErrors(kind: string, { parts: { errors } }: ClusterInfo): string {
  return errors
    .filter((each) => each.kind === kind)
    .map((each) => ` ${describeFieldError(each)}.`)
    .join("");
}
