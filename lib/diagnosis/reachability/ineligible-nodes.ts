/**
 * Explains why a node isn't eligible to announce a Service. The rules are those of
 * `lib/placement/eligibility.ts`.
 */
import type { LabelSelector } from "../../config/config.ts";
import { matchesAny } from "../../config/label-selector.ts";
import {
  isUsableForBgp,
  isUsableForLayer2,
  type NodeInfo,
  type ServiceInfo,
} from "../../placement/eligibility.ts";
import { servesOn, type ServingEndpoints } from "../../placement/endpoints.ts";
import { EXCLUDE_LABEL, type ExclusionOptions } from "../../placement/exclusion-label.ts";
import { listOf } from "../../wording.ts";

/** Why a node may not announce a Service. `INELIGIBLE_TEXTS` below puts each reason into words. */
export type IneligibleReason =
  | "networkUnavailable"
  | "excluded"
  | "notSelected"
  | "noLocalEndpoint";

type Advertisements = readonly { readonly nodeSelectors: readonly LabelSelector[] }[];

/** The facts about a Service that decide which nodes may announce it. */
export interface NodeCriteria {
  readonly service: Pick<ServiceInfo, "localTraffic">;
  readonly serving: ServingEndpoints;
  /** The advertisements that include the Service. */
  readonly advertisements: { readonly layer2: Advertisements; readonly bgp: Advertisements };
  /** The settings that decide whether a node's exclusion label applies. */
  readonly settings: ExclusionOptions;
}

/** Returns why the node may not announce the Service. Undefined if it may. */
export function ineligibleReasonOf(
  node: NodeInfo,
  { service, serving, advertisements, settings }: NodeCriteria,
): IneligibleReason | undefined {
  if (node.networkUnavailable) return "networkUnavailable";
  const selectsNode = ({ nodeSelectors }: Advertisements[number]): boolean =>
    matchesAny(nodeSelectors, node.labels);
  const { bgp } = advertisements;
  const layer2 = isUsableForLayer2(node, settings) ? advertisements.layer2 : [];
  const needsBgp = layer2.length === 0 || (bgp.some(selectsNode) && !layer2.some(selectsNode));
  if (needsBgp && !isUsableForBgp(node, settings)) return "excluded";
  if (![...layer2, ...bgp].some(selectsNode)) return "notSelected";
  return service.localTraffic && !servesOn(node.name, serving) ? "noLocalEndpoint" : undefined;
}

/**
 * The texts for each reason why nodes are ineligible. `describe` returns a clause about the nodes,
 * and `fix` says what to do.
 */
export const INELIGIBLE_TEXTS: Readonly<
  Record<
    IneligibleReason,
    { describe(nodes: string, isOne: boolean): string; readonly fix: string }
  >
> = {
  networkUnavailable: {
    describe: (nodes, isOne) =>
      `${nodes} ${isOne ? "has" : "have"} the condition NetworkUnavailable`,
    fix: "Check the CNI plugin, which sets that condition. A former plugin can leave it behind.",
  },
  excluded: {
    describe: (nodes, isOne) => `${nodes} ${isOne ? "has" : "have"} the label ${EXCLUDE_LABEL}`,
    fix:
      "Set the label to false on the nodes that should receive external traffic. If your " +
      "distribution resets it, set the Helm value speaker.ignoreExcludeLB to true instead.",
  },
  notSelected: {
    describe: (nodes, isOne) =>
      `no advertisement of this Service selects ${isOne ? nodes : `the nodes ${nodes}`}`,
    fix: "To select another node, label it, or add to the nodeSelectors of the advertisement.",
  },
  noLocalEndpoint: {
    describe: (nodes, isOne) =>
      `${nodes} ${isOne ? "has" : "have"} no ready pod of the Service, ` +
      "and its externalTrafficPolicy is Local",
    fix: "Run a pod of the Service on a node that can announce it.",
  },
};

/**
 * Says why these nodes may not announce the Service, with one clause for each reason, such as
 * "node1 has the label ...". Empty if all of them are eligible.
 */
export function describeIneligibility(nodes: readonly NodeInfo[], criteria: NodeCriteria): string {
  const groups = Map.groupBy(nodes, (node) => ineligibleReasonOf(node, criteria));
  return [...groups]
    .flatMap(([reason, some]) =>
      reason === undefined
        ? []
        : INELIGIBLE_TEXTS[reason].describe(
            listOf(some.map(({ name }) => name)),
            some.length === 1,
          ),
    )
    .join("; ");
}
