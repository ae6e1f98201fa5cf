/**
 * The resources that a release of MetalLB can't use. It refuses its whole configuration for any one
 * of them. The rules are those of its internal/config/validation.go.
 */
import { type BgpPeer, describePeer } from "../../../lib/config/bgp/bgp-peer.ts";
import { configText } from "../../../lib/config/config.ts";
import { matchesAny } from "../../../lib/config/label-selector.ts";
import { pageUrl } from "../../../lib/documentation.ts";
import type { CustomResource } from "../../../lib/kube/objects.ts";
import { shell } from "../../../lib/shell-command.ts";
import { fieldsOf, textOf } from "../../../lib/status/parse-statuses.ts";
import { listOf } from "../../../lib/wording.ts";
import type { Effect } from "../change/effect.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { isBefore, type MetalLbRelease, SINCE } from "./metallb-release.ts";

/**
 * The fields of a BGPPeer that need FRR, and the first version that knows each. Without an
 * essential one, the session doesn't come up.
 */
const FRR_FIELDS = [
  { name: "bfdProfile", since: SINCE.supported, isEssential: false },
  { name: "keepaliveTime", since: SINCE.supported, isEssential: false },
  { name: "vrf", since: SINCE.supported, isEssential: true },
  { name: "connectTime", since: "0.14.4", isEssential: false },
  { name: "disableMP", since: "0.14.4", isEssential: false },
  { name: "enableGracefulRestart", since: "0.14.6", isEssential: false },
  { name: "dynamicASN", since: "0.14.9", isEssential: true },
  { name: "interface", since: "0.15.0", isEssential: true },
  { name: "dualStackAddressFamily", since: "0.15.0", isEssential: false },
  { name: "localASN", since: "0.16.0", isEssential: true },
] as const;
const UNSET: readonly unknown[] = [undefined, null, false, 0, "", "0s"];

const STATIC_ROUTE =
  "That can reset the BGP sessions, so add a static route first: " +
  pageUrl("guides/migrate-from-metallb.md#keep-bgp-traffic-flowing");

/** One thing that MetalLB can't use. `what` is a noun phrase. */
interface Unsupported extends Pick<Effect, "nextStep" | "command"> {
  readonly kind: string;
  readonly name: string;
  readonly what: string;
}

function resourceOf(kind: string): string {
  return `${kind.toLowerCase()}.metallb.io`;
}

/**
 * An error for each fault that Herald finds in a resource.
 *
 * @param consequence a sentence that ends each message
 */
export function invalidResources({ snapshot, errors }: ClusterView, consequence: string): Effect[] {
  return errors.map(({ kind, name, path, message, isConflict }) => ({
    severity: "error",
    subject: { kind, namespace: snapshot.namespace, name },
    reason: isConflict === true ? "Conflict" : "Invalid",
    message: `${path}: ${message}. ${consequence}`,
    nextStep: "Correct it first.",
    command: shell`kubectl edit ${resourceOf(kind)} ${name} --namespace ${snapshot.namespace}`,
  }));
}

/** An error for each resource that Herald accepts, and that this release can't use. */
export function unsupportedResources(view: ClusterView, release: MetalLbRelease): Effect[] {
  const checks = [peerFields, bfdProfiles, largeCommunities, ipv6Pools, incompatiblePeers];
  return checks
    .flatMap((check) => check(view, release))
    .map(({ kind, name, what, ...advice }) => ({
      severity: "error",
      subject: { kind, namespace: view.snapshot.namespace, name },
      reason: "Unsupported",
      message:
        `MetalLB ${release.version} in ${release.mode} mode doesn't support ${what}, ` +
        "so it can refuse the whole configuration, and announce nothing.",
      ...advice,
    }));
}

function peerFields({ snapshot }: ClusterView, release: MetalLbRelease): Unsupported[] {
  // A release ignores the fields that it doesn't know.
  const unsupported = FRR_FIELDS.filter(({ since, isEssential }) =>
    isBefore(release, since) ? isEssential : release.mode === "native",
  );
  return snapshot.bgpPeers.flatMap(({ metadata: { name }, spec }): Unsupported[] => {
    const fields = unsupported.filter((field) => !UNSET.includes(fieldsOf(spec)[field.name]));
    if (fields.length === 0) return [];
    const names = fields.map((field) => field.name);
    const about = { kind: "BGPPeer", name, what: listOf(names, Infinity) };
    if (fields.some(({ isEssential }) => isEssential)) {
      return [{ ...about, nextStep: `Set up the session without that. ${STATIC_ROUTE}` }];
    }
    const patch = JSON.stringify({ spec: Object.fromEntries(names.map((each) => [each, null])) });
    const command = shell`kubectl patch bgppeers.metallb.io ${name}
      --namespace ${snapshot.namespace} --type=merge --patch ${patch}`;
    return [{ ...about, nextStep: `Remove that. ${STATIC_ROUTE}`, command }];
  });
}

function bfdProfiles({ snapshot }: ClusterView, { mode }: MetalLbRelease): Unsupported[] {
  if (mode !== "native") return [];
  return snapshot.bfdProfiles.map(({ metadata: { name } }) => ({
    kind: "BFDProfile",
    name,
    what: "BFD",
    nextStep: "Delete the profile once no BGPPeer names it.",
    command: shell`kubectl delete bfdprofiles.metallb.io ${name} --namespace ${snapshot.namespace}`,
  }));
}

function largeCommunities({ snapshot }: ClusterView, release: MetalLbRelease): Unsupported[] {
  if (release.mode !== "native" && !isBefore(release, SINCE.largeCommunities)) return [];
  const hasLarge = ({ spec }: CustomResource): boolean =>
    [fieldsOf(spec)["communities"]]
      .flat()
      .some((entry) => textOf(fieldsOf(entry)["value"] ?? entry).startsWith("large:"));
  const lists = { BGPAdvertisement: snapshot.bgpAdvertisements, Community: snapshot.communities };
  return Object.entries(lists).flatMap(([kind, objects]) =>
    objects.filter(hasLarge).map(({ metadata: { name } }) => ({
      kind,
      name,
      what: "large communities",
      nextStep: "Remove them from spec.communities.",
    })),
  );
}

function ipv6Pools({ cluster }: ClusterView, release: MetalLbRelease): Unsupported[] {
  if (release.mode !== "native") return [];
  const { config, bgp } = cluster.parts;
  const refusesAny =
    !isBefore(release, SINCE.refusesIpv6InNativeMode) &&
    isBefore(release, SINCE.refusesOnlyAdvertisedIpv6);
  const withIpv6 = [...config.pools.values()]
    .filter(({ ranges }) => ranges.some(({ family }) => family === "IPv6"))
    .map(({ name }) => name);
  return bgp.advertisements.flatMap(({ name, pools }) => {
    const refused = withIpv6.filter((pool) => refusesAny || pools.includes(pool));
    if (refused.length === 0) return [];
    return {
      kind: "BGPAdvertisement",
      name,
      what: `BGP together with the IPv6 addresses of pool ${listOf(refused)}`,
      nextStep: refusesAny
        ? "Remove the IPv6 addresses, or go back to a MetalLB with FRR."
        : "Advertise only pools without IPv6 addresses, or go back to a MetalLB with FRR.",
    };
  });
}

function incompatiblePeers({ cluster }: ClusterView, release: MetalLbRelease): Unsupported[] {
  if (release.mode === "native") return [];
  const { bgp, nodes } = cluster.parts;
  const areCompared = (pair: readonly BgpPeer[]): boolean =>
    isBefore(release, SINCE.comparesPeersPerNode) ||
    nodes.some(({ labels }) => pair.every((peer) => matchesAny(peer.nodeSelectors, labels)));
  const peers = [...bgp.peers.values()];
  return peers.flatMap((peer, index) => {
    const other = peers
      .slice(0, index)
      .find((each) => conflictOf([peer, each]) !== undefined && areCompared([peer, each]));
    if (other === undefined) return [];
    return {
      kind: "BGPPeer",
      name: peer.name,
      what: `two BGPPeers ${conflictOf([peer, other])} (this one and "${other.name}")`,
      nextStep: `Change or delete one of them. ${STATIC_ROUTE}`,
    };
  });
}

/** Why one FRR can't have both peers, as an attribute of "two BGPPeers". */
function conflictOf([a, b]: readonly [BgpPeer, BgpPeer]): string | undefined {
  if (configText(a.routerId) !== configText(b.routerId)) return "with different routerIDs";
  if (a.vrf !== b.vrf) return undefined;
  if (describePeer(a) === describePeer(b)) return "with the same address";
  return a.myAsn === b.myAsn ? undefined : "with different myASNs in one VRF";
}
