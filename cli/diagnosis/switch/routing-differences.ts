/**
 * Where a release of MetalLB sends traffic to other nodes than Herald does with the same resources.
 * A step of the switch evens out each difference, so these are warnings.
 */
import { familiesOf } from "../../../lib/config/bgp/bgp-peer.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import type { CustomResource } from "../../../lib/kube/objects.ts";
import { EXCLUDE_LABEL, isExcluded, isLastResort } from "../../../lib/placement/exclusion-label.ts";
import { isAddressedTo } from "../../../lib/placement/route-peers.ts";
import { shell } from "../../../lib/shell-command.ts";
import { fieldsOf } from "../../../lib/status/parse-statuses.ts";
import { listOf } from "../../../lib/wording.ts";
import type { Effect } from "../change/effect.ts";
import { lossOf, Outcomes } from "../serving/outcomes.ts";
import { type AssumedSpeakers, type ClusterView, viewOf } from "../view/cluster-view.ts";
import { gainsGracefulRestart } from "./graceful-restart.ts";
import { isBefore, SINCE } from "./metallb-release.ts";
import { installationSubject, type SwitchInput } from "./procedure.ts";

/** How many Services a message names. */
const MAX_SERVICES = 10;

/** The warning about a step, with all Services that would lose their traffic without it. */
interface Step extends Effect {
  readonly services: readonly string[];
}

/** The cluster with Herald's speakers in place of MetalLB's, and with all of those steps taken. */
export function stateAfterSteps(input: SwitchInput): {
  readonly snapshot: Snapshot;
  readonly speakers: AssumedSpeakers;
} {
  const { snapshot, metalLb } = input;
  const both = new Set(peersWithBothFamilies(input));
  const bgpPeers = snapshot.bgpPeers.map((peer) =>
    both.has(peer)
      ? { ...peer, spec: { ...fieldsOf(peer.spec), dualStackAddressFamily: true } }
      : peer,
  );
  const ignoreExcludeLb =
    metalLb.settings.ignoreExcludeLb || isBefore(metalLb, SINCE.exclusionLabel);
  return {
    snapshot: { ...snapshot, bgpPeers },
    speakers: { nodes: metalLb.nodes, settings: { ...metalLb.settings, ignoreExcludeLb } },
  };
}

/**
 * A warning for each difference that concerns this cluster.
 *
 * @param after the outcome of `stateAfterSteps`
 */
export function routingDifferences(input: SwitchInput, after: Outcomes): Effect[] {
  return [
    ...excludedNodes(input, after),
    ...secondFamily(input, after),
    ...localPreference(input, after.view),
    ...gainsGracefulRestart(after.view),
  ];
}

function excludedNodes({ snapshot, metalLb }: SwitchInput, after: Outcomes): Step[] {
  const { settings } = metalLb;
  if (!isBefore(metalLb, SINCE.exclusionLabel)) return [];
  const { nodes, speakers } = after.view.cluster.parts;
  const names = nodes
    .filter(({ name, labels }) => speakers.all.has(name) && isExcluded(labels, settings))
    .filter(({ labels }) => snapshot.bgpPeers.length > 0 || !isLastResort(labels, settings))
    .map(({ name }) => name);
  if (names.length === 0) return [];
  const services = lostIn(viewOf(after.view.snapshot, { ...speakers, settings }), after);
  return [
    {
      severity: "warning",
      subject: installationSubject(snapshot),
      reason: "ExcludedNodes",
      message:
        `MetalLB ${metalLb.version} ignores the label ${EXCLUDE_LABEL}, ` +
        `but Herald would stop using ${listOf(names)}.${describeLoss(services)}`,
      nextStep:
        "To keep using them, write 'speaker: {ignoreExcludeLB: true}' into metallb-values.yaml " +
        "before step 3. If that file already has the key speaker, add the value under it.",
      services,
    },
  ];
}

/** The BGPPeers that get both IP families from MetalLB, without a field that says so. */
function peersWithBothFamilies({ snapshot, metalLb }: SwitchInput): CustomResource[] {
  if (metalLb.mode === "native" || !isBefore(metalLb, SINCE.oneFamilyPerSession)) return [];
  return snapshot.bgpPeers.filter(({ spec }) => {
    const { disableMP, dualStackAddressFamily } = fieldsOf(spec);
    return disableMP !== true && dualStackAddressFamily !== true;
  });
}

function secondFamily(input: SwitchInput, after: Outcomes): Step[] {
  const { namespace, bgpPeers } = input.snapshot;
  const { bgp, config, speakers } = after.view.cluster.parts;
  const peers = peersWithBothFamilies(input)
    .flatMap(({ metadata }) => bgp.peers.get(metadata.name) ?? [])
    .filter((peer) => {
      const own = familiesOf({ ...peer, dualStackAddressFamily: false });
      return bgp.advertisements
        .filter((advertisement) => isAddressedTo(peer.name, advertisement))
        .flatMap(({ pools }) => pools.flatMap((name) => config.pools.get(name)?.ranges ?? []))
        .some(({ family }) => !own.includes(family));
    });
  if (peers.length === 0) return [];
  const services = lostIn(viewOf({ ...after.view.snapshot, bgpPeers }, speakers), after);
  return peers.map(({ name }) => ({
    severity: "warning",
    subject: { kind: "BGPPeer", namespace, name },
    reason: "SecondFamily",
    message:
      `MetalLB ${input.metalLb.version} offers IPv4 and IPv6 routes over this session, ` +
      `but Herald only those of the peerAddress's family.${describeLoss(services)}`,
    nextStep:
      "If the router gets both families this way, run this between steps 3 and 4, " +
      "when the CRD has the field.",
    command: shell`kubectl patch bgppeers.metallb.io ${name} --namespace ${namespace} --type=merge
      --patch '{"spec":{"dualStackAddressFamily":true}}'`,
    services,
  }));
}

function localPreference({ metalLb }: SwitchInput, { snapshot, cluster }: ClusterView): Effect[] {
  if (metalLb.mode !== "native") return [];
  const { peers, advertisements } = cluster.parts.bgp;
  const internal = [...peers.values()].filter(({ myAsn, peerAsn }) => myAsn === peerAsn);
  return advertisements
    .filter(
      (each) => each.localPref === 0 && internal.some((peer) => isAddressedTo(peer.name, each)),
    )
    .map(({ name }) => ({
      severity: "warning",
      subject: { kind: "BGPAdvertisement", namespace: snapshot.namespace, name },
      reason: "LocalPreference",
      message:
        "Without a localPref, MetalLB sends iBGP peers the local preference 0, and Herald 100. " +
        "Routers can then prefer this cluster to another source of the same prefixes.",
      nextStep: "If this cluster is a standby, set a localPref below that of the other routes.",
    }));
}

function lostIn(withoutStep: ClusterView, withStep: Outcomes): string[] {
  const outcomes = new Outcomes(withoutStep);
  return [...withoutStep.services.keys()].filter((key) => lossOf(key, withStep, outcomes));
}

function describeLoss(services: readonly string[]): string {
  return services.length === 0 ? "" : ` ${listOf(services, MAX_SERVICES)} would lose traffic.`;
}
