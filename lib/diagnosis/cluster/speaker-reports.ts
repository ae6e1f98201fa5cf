/** The faults that speakers report in their SpeakerStatuses, indexed. */
import { compareText } from "../../compare-text.ts";
import type { CustomResource } from "../../kube/objects.ts";
import type { SpeakerSummary } from "../../status/herald-pods.ts";
import {
  type AddressConflict,
  type DrainingVip,
  type PoolWarning,
  type SpeakerStatus,
  speakerStatusOf,
} from "../../status/speaker-status.ts";

export interface SpeakerReports {
  /** By address. */
  readonly conflicts: ReadonlyMap<string, AddressConflict>;
  /** By address: the node that would lead the address if it had a usable interface. */
  readonly withoutInterface: ReadonlyMap<string, string>;
  /** Everything that the speaker of a node reports, sorted by node. */
  readonly byNode: ReadonlyMap<string, SpeakerStatus>;
  readonly poolWarnings: readonly (PoolWarning & { readonly node: string })[];
  /** By address. `node` is the leader that reports the draining. */
  readonly draining: ReadonlyMap<string, DrainingVip & { readonly node: string }>;
}

export function speakerReportsOf(
  objects: readonly CustomResource[],
  speakers: SpeakerSummary,
  notReady: ReadonlySet<string>,
): SpeakerReports {
  // A node without power can't take its reports back, so the reports of failed nodes are ignored.
  const isReporting = (node: string): boolean =>
    speakers.ready.has(node) || (speakers.all.has(node) && !notReady.has(node));
  const statuses = objects
    .map((object) => ({ ...speakerStatusOf(object), node: object.metadata.name }))
    .filter(({ node }) => isReporting(node))
    .sort((a, b) => compareText(a.node, b.node));
  const conflicts = statuses
    .flatMap(({ addressConflicts = [] }) => addressConflicts)
    .filter(({ isUnconfirmed }) => isUnconfirmed !== true);
  return {
    conflicts: new Map(conflicts.map((conflict) => [conflict.address, conflict])),
    withoutInterface: new Map(
      statuses.flatMap(({ node, addressesWithoutInterface = [] }) =>
        addressesWithoutInterface.map((address) => [address, node]),
      ),
    ),
    byNode: new Map(statuses.map((status) => [status.node, status])),
    poolWarnings: statuses.flatMap(({ node, poolWarnings = [] }) =>
      poolWarnings.map((warning) => ({ ...warning, node })),
    ),
    draining: new Map(
      statuses.flatMap(({ node, draining = [] }) =>
        draining.map((vip) => [vip.address, { ...vip, node }]),
      ),
    ),
  };
}

/** Looks up the Service's addresses in `byAddress`, and returns the first entry found. */
export function reportAbout<T>(
  ingress: readonly (string | undefined)[],
  byAddress: ReadonlyMap<string, T>,
): T | undefined {
  return ingress
    .filter((address) => address !== undefined)
    .map((address) => byAddress.get(address))
    .find((each) => each !== undefined);
}
