/** What the prediction of one change can't cover. */

import { isDeepStrictEqual } from "node:util";
import { isOfClass, type Reason } from "../../../lib/reasons/reasons.ts";
import { heraldPodsOf } from "../../../lib/status/herald-pods.ts";
import { listOf } from "../../../lib/wording.ts";
import type { ChangePrediction } from "../change/predict-change.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import type { Proposal } from "./proposal.ts";

/**
 * The limits that concern this change, each as a noun phrase.
 *
 * @param version the plugin's
 */
export function notCheckedFor(
  { verb, change, others, encryptedPeers, skipped, perhapsReplaced = [] }: Proposal,
  { effects, servicesWithAssumedPods, views }: ChangePrediction,
  version: string,
): string[] {
  const { before, after } = views;
  const { applied, deleted } = change;
  const has = (reason: Reason): boolean => effects.some((each) => each.reason === reason);
  const differs = (part: (view: ClusterView) => unknown): boolean =>
    !isDeepStrictEqual(part(before), part(after));
  const changesBgp = differs(({ cluster }) => cluster.parts.bgp);
  const secrets = others
    .filter(({ kind }) => kind === "Secret")
    .map(({ metadata }) => metadata.name);
  const peersWithSecret = [...after.cluster.parts.bgp.peers.values()]
    .filter(({ password }) => password?.kind === "secret" && secrets.includes(password.name))
    .map(({ name }) => name);
  const passwords = [...encryptedPeers, ...peersWithSecret];
  const refused = before.errors.filter(({ isApplied }) => isApplied !== true);
  const invalid = [...new Set(refused.map(({ kind, name }) => `${kind} ${name}`))];
  const versions = new Set(
    heraldPodsOf(before.snapshot.pods)
      .flatMap(({ metadata }) => metadata.labels?.["app.kubernetes.io/version"] ?? [])
      .filter((each) => each !== version),
  );
  const limits: [isTrue: boolean, text: string][] = [
    [
      perhapsReplaced.length > 0,
      `whether these files replace ${listOf(perhapsReplaced)} (none of their objects has the ` +
        "same Kustomization, Helm release, or Application)",
    ],
    [applied.length > 0, "whether the API server accepts the change"],
    [
      servicesWithAssumedPods.length > 0,
      `which pods the selector of ${listOf(servicesWithAssumedPods)} matches`,
    ],
    [
      differs(namedInterfacesOf) && namedInterfacesOf(after).length > 0 && lacksInterfaces(after),
      "the interfaces that advertisements name",
    ],
    [
      applied.length + deleted.length > 1 &&
        effects.some(({ reason }) => isOfClass(reason, "dependsOnOrder")),
      "what depends on the order in which the objects arrive",
    ],
    [passwords.length > 0, `the password of BGPPeer ${listOf(passwords)}`],
    [
      verb === "apply" && skipped.length < others.length,
      "Helm values other than an inline layer2Addresses or loadBalancerClass",
    ],
    [
      changesBgp || has("GetsAddress") || has("ChangesAddress") || has("LosesMode"),
      "your routers and firewall",
    ],
    [versions.size > 0, `what Herald ${listOf([...versions])} does differently from this plugin`],
    // The running programs can still use that version of a resource that is invalid now.
    [invalid.length > 0, `the last valid version of ${listOf(invalid)}`],
  ];
  return limits.filter(([isTrue]) => isTrue).map(([, text]) => text);
}

function namedInterfacesOf({ cluster }: ClusterView): string[] {
  return cluster.parts.config.l2Advertisements.flatMap(({ interfaces }) => interfaces);
}

/** Whether a speaker doesn't report its interfaces. */
function lacksInterfaces({ cluster: { parts, reports } }: ClusterView): boolean {
  return parts.speakers.ready.values().some((node) => !reports.byNode.get(node)?.interfaces);
}
