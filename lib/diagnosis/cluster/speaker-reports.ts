/** Reads what the speakers report in their SpeakerStatuses. */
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

/** The reports of all running speakers, indexed by VIP or by node. */
export interface SpeakerReports {
  /** For each VIP that another host uses too, the conflict that a speaker has confirmed. */
  readonly conflicts: ReadonlyMap<string, AddressConflict>;
  /** For each VIP without a usable interface on any node, the node that would lead it. */
  readonly withoutInterface: ReadonlyMap<string, string>;
  /** Everything that the speaker of a node reports, sorted by node. */
  readonly byNode: ReadonlyMap<string, SpeakerStatus>;
  /** The nodes whose kube-proxy says that its rules are out of date. */
  readonly failingKubeProxies: ReadonlySet<string>;
  readonly poolWarnings: readonly (PoolWarning & { readonly node: string })[];
  /**
   * The VIPs whose older connections still run through their former leader (connection draining),
   * by address. `node` is the current leader, which reports that.
   */
  readonly draining: ReadonlyMap<string, DrainingVip & { readonly node: string }>;
}

/**
 * Indexes the SpeakerStatus objects, and leaves out those of nodes that have failed or have no
 * speaker pod.
 */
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
    failingKubeProxies: new Set(
      statuses.filter(({ kubeProxyFails }) => kubeProxyFails === true).map(({ node }) => node),
    ),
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
