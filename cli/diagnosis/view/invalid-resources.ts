/**
 * The resources that the view leaves out because of an error. Herald's programs keep using their
 * last valid version, which the cluster no longer has. So they are unknown, and not absent.
 */
import type { FieldError } from "../../../lib/config/config.ts";
import type { ClusterView } from "./cluster-view.ts";

/** An error of the first advertisement that the view lacks. */
export function invalidAdvertisementOf({ errors, cluster }: ClusterView): FieldError | undefined {
  const { config, bgp } = cluster.parts;
  const known = { L2Advertisement: config.l2Advertisements, BGPAdvertisement: bgp.advertisements };
  return errors.find(({ kind, name }) =>
    Object.entries(known).some(
      ([own, all]) => kind === own && !all.some((each) => each.name === name),
    ),
  );
}

/** Whether the speakers may elect leaders by a version of a resource that the view lacks. */
export function isElectionUnknown({ errors }: ClusterView): boolean {
  return errors.some(
    ({ kind, isConflict }) =>
      isConflict !== true && ["L2Advertisement", "IPAddressPool"].includes(kind),
  );
}
