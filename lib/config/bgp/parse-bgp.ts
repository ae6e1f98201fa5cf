/**
 * Parses the BGP resources into a BgpConfig and a list of errors. Pure,
 * and never throws. Unknown fields are ignored.
 */

import type { CustomResource } from "../../kube/objects.ts";
import { memoize } from "../../memoize.ts";
import type { IpRange } from "../../net/ip-address.ts";
import { quoteMistyped } from "../../typing-mistakes.ts";
import { checkEach, type CheckResult } from "../check-each.ts";
import {
  configText,
  type FieldError,
  type Labels,
  type LabelSelector,
  type ParseResult,
} from "../config.ts";
import { FieldErrors, readSpec } from "../field-errors.ts";
import { validRangesOf } from "../ip-address-pool.ts";
import { matchesAny, readSelectors } from "../label-selector.ts";
import { withDeletedPools } from "../parse-config.ts";
import { readBfdProfile, type BfdProfile } from "./bfd-profile.ts";
import {
  checkAggregates,
  readBgpAdvertisement,
  type BgpAdvertisement,
} from "./bgp-advertisement.ts";
import { type BgpPeer, describePeer, readBgpPeer } from "./bgp-peer.ts";
import { type CommunityNames, readCommunity } from "./community.ts";

/**
 * Resources in Herald's namespace, in any order. If the list of a kind is absent, references to
 * that kind aren't checked.
 */
export interface BgpResources {
  readonly peers?: readonly CustomResource[];
  readonly advertisements?: readonly CustomResource[];
  readonly communities?: readonly CustomResource[];
  readonly bfdProfiles?: readonly CustomResource[];
  /** The IPAddressPools that advertisements can select. Their own errors aren't reported here. */
  readonly pools?: readonly CustomResource[];
}

/**
 * The nodes for which to check the configuration, each given by its labels: all nodes of the
 * cluster, or one. Two peers or advertisements conflict only if both select one of these nodes.
 * "any" assumes that they always do, so that a configuration without errors is valid whichever
 * nodes join later.
 */
export type ConfiguredNodes = readonly (Labels | undefined)[] | "any";

/** The labels of one node, before and after a change. */
export interface Relabeling {
  readonly before: Labels | undefined;
  readonly after: Labels | undefined;
}

/** The valid BGP resources, in Herald's own types. */
export interface BgpConfig {
  /** The peers by their name, sorted. */
  readonly peers: ReadonlyMap<string, BgpPeer>;
  /** The advertisements, sorted by name. */
  readonly advertisements: readonly BgpAdvertisement[];
  readonly bfdProfiles: ReadonlyMap<string, BfdProfile>;
}

/**
 * The resources without the peers and advertisements that don't select the node with these labels,
 * so that their errors don't affect that node. A resource whose selectors are invalid stays.
 */
export function resourcesForNode(resources: BgpResources, labels: Labels): BgpResources {
  const concerns = ({ metadata: { name }, spec }: CustomResource): boolean => {
    const errors = new FieldErrors({ kind: "", name });
    const field = readSpec({ spec }, errors);
    const selectors = readSelectors(field("nodeSelectors"), "nodeSelectors");
    return errors.list.length > 0 || matchesAny(selectors, labels);
  };
  return {
    ...resources,
    peers: (resources.peers ?? []).filter(concerns),
    advertisements: (resources.advertisements ?? []).filter(concerns),
  };
}

/**
 * Reads the BGP part of the configuration.
 *
 * @param previous The configuration in use. Its objects win conflicts.
 * @param relabeled What has changed since `previous`. An object that meets its rival on a node that
 *   it didn't select before is new to that node's speaker, and so loses the conflict.
 */
export function parseBgp(
  resources: BgpResources,
  nodes: ConfiguredNodes,
  previous?: BgpConfig,
  relabeled: readonly Relabeling[] = [],
): ParseResult<BgpConfig> {
  const communities = checkCommunities(resources.communities ?? []);
  const definitions = [...communities.valid.values()].flatMap((names) => [...names]);
  const communityNames = resources.communities === undefined ? undefined : new Map(definitions);
  const profiles = checkEach({
    kind: "BFDProfile",
    objects: resources.bfdProfiles ?? [],
    previous: previous?.bfdProfiles,
    read: readBfdProfile,
  });
  const hasSpread = spreadCheckOf(resources, nodes, relabeled);
  const context = { resources, shareANode: nodeOverlapOf(nodes), previous, hasSpread };
  const advertisements = checkAdvertisements(context, communityNames);
  const peers = checkPeers(context, profiles.valid);
  // If a BFDProfile is deleted while a peer refers to it, the peer keeps the profile's last
  // version.
  const deleted = [...(previous?.bfdProfiles ?? [])].filter(
    ([name]) =>
      !profiles.valid.has(name) &&
      [...peers.valid.values()].some(({ bfdProfile }) => bfdProfile === name),
  );
  return {
    config: {
      peers: peers.valid,
      advertisements: [...advertisements.valid.values()],
      bfdProfiles: new Map([...profiles.valid, ...deleted]),
    },
    errors: [communities, profiles, advertisements, peers].flatMap(({ errors }) => errors),
  };
}

/** Makes the check of whether a speaker refuses an object that a label has made new to its node. */
function spreadCheckOf(
  resources: BgpResources,
  nodes: ConfiguredNodes,
  relabeled: readonly Relabeling[],
): ParseContext["hasSpread"] {
  const parseFor = (labels: Labels = {}, previous?: BgpConfig): ParseResult<BgpConfig> =>
    parseBgp(resourcesForNode(resources, labels), [labels], previous);
  const errorsOn = memoize(
    ({ before, after }: Relabeling) => parseFor(after, parseFor(before).config).errors,
  );
  let hasConflict: boolean | undefined;
  return (kind, { name, nodeSelectors }) => {
    const gained = relabeled.filter(
      ({ before, after }) => matchesAny(nodeSelectors, after) && !matchesAny(nodeSelectors, before),
    );
    if (gained.length === 0) return false;
    // Parsing for each node is slow, and most clusters have no conflict.
    hasConflict ??= parseBgp(resources, nodes).errors.some(({ isConflict }) => isConflict);
    const isOwn = (error: FieldError): boolean =>
      error.isConflict === true && error.kind === kind && error.name === name;
    return hasConflict && gained.flatMap(errorsOn).some(isOwn);
  };
}

/** What the checks of peers and advertisements have in common. */
interface ParseContext {
  readonly resources: BgpResources;
  readonly shareANode: NodeOverlap;
  readonly previous: BgpConfig | undefined;
  readonly hasSpread: (kind: string, object: BgpPeer | BgpAdvertisement) => boolean;
}

function checkCommunities(objects: readonly CustomResource[]): CheckResult<CommunityNames> {
  return checkEach({
    kind: "Community",
    objects,
    read: readCommunity,
    resolveConflicts: (names, errors, others) => {
      const isTaken = (name: string): boolean => others.some((other) => other.has(name));
      for (const name of [...names.keys()].filter(isTaken)) {
        errors.addConflict(
          "spec.communities",
          `duplicate definition of community ${JSON.stringify(name)}`,
        );
      }
      return new Map([...names].filter(([name]) => !isTaken(name)));
    },
  });
}

function checkAdvertisements(
  { resources, shareANode, previous, hasSpread }: ParseContext,
  communityNames: CommunityNames | undefined,
): CheckResult<BgpAdvertisement> {
  const kind = "BGPAdvertisement";
  const pools = (resources.pools ?? []).map(({ metadata }) => metadata);
  const ranges = new Map(resources.pools?.map((pool) => [pool.metadata.name, validRangesOf(pool)]));
  const rangesOf = (pool: string): readonly IpRange[] => ranges.get(pool) ?? [];
  const former = new Map(previous?.advertisements.map((each) => [each.name, each]));
  return checkEach({
    kind,
    objects: resources.advertisements ?? [],
    previous: former,
    hasSpread: (own) => hasSpread(kind, own),
    read: (object, errors) => readBgpAdvertisement(object, errors, { pools, communityNames }),
    conflictKey: (own) => ({ ...own, communities: [], weightByPods: false }),
    resolveConflicts: (advertisement, errors, others) => {
      checkAggregates(advertisement, errors, rangesOf);
      const own = withDeletedPools(advertisement, former.get(advertisement.name), pools);
      return unlessConflicting(own, errors, { others, shareANode, rangesOf });
    },
    // After a restart, it's unknown which of two conflicting advertisements was valid first. So the
    // loser isn't dropped, but keeps its pools that have no conflict.
    fallback: (name, own, others) => {
      if (own === undefined) return undefined;
      const ignored = new FieldErrors({ kind, name });
      const context = { others, shareANode, rangesOf };
      const hasNoConflict = (pool: string): boolean =>
        unlessConflicting({ ...own, pools: [pool] }, ignored, context) !== undefined;
      return { ...own, pools: own.pools.filter(hasNoConflict) };
    },
  });
}

function checkPeers(
  { resources, shareANode, previous, hasSpread }: ParseContext,
  profiles: ReadonlyMap<string, BfdProfile>,
): CheckResult<BgpPeer> {
  const kind = "BGPPeer";
  const isUnknownProfile = (name: string): boolean =>
    resources.bfdProfiles !== undefined && !profiles.has(name);
  return checkEach({
    kind,
    objects: resources.peers ?? [],
    previous: previous?.peers,
    hasSpread: (own) => hasSpread(kind, own),
    read: readBgpPeer,
    groupOf: sessionKeyOf,
    conflictKey: (peer) => [sessionKeyOf(peer), peer.nodeSelectors],
    resolveConflicts: (peer, errors, others) => {
      const { bfdProfile } = peer;
      const lacksProfile = bfdProfile !== undefined && isUnknownProfile(bfdProfile);
      // An invalid profile has an error of its own.
      const exists = resources.bfdProfiles?.some(({ metadata }) => metadata.name === bfdProfile);
      if (lacksProfile && exists !== true) {
        errors.addConflict("spec.bfdProfile", `unknown BFDProfile ${quoteMistyped(bfdProfile)}`);
      }
      const unique = unlessDuplicate(peer, errors, others, shareANode);
      return lacksProfile ? undefined : unique;
    },
    // A peer whose BFDProfile is missing is still used: a session without BFD is better than none.
    fallback: (name, peer, others) =>
      peer && unlessDuplicate(peer, new FieldErrors({ kind, name }), others, shareANode),
  });
}

/** A text that is equal for two peers if they describe the same session. */
const sessionKeyOf = memoize(({ endpoint, port, vrf, sourceAddress }: BgpPeer): string =>
  configText([endpoint, port, vrf, sourceAddress]),
);

/**
 * A peer accepts one session per address (RFC 4271, section 6.8). Two resources for the same
 * session on one node would conflict. Returns the peer, unless one of `others`, which have the
 * same session, selects one of its nodes.
 */
function unlessDuplicate(
  peer: BgpPeer,
  errors: FieldErrors,
  others: readonly BgpPeer[],
  shareANode: NodeOverlap,
): BgpPeer | undefined {
  const duplicate = others.find((other) => shareANode(other.nodeSelectors, peer.nodeSelectors));
  if (duplicate === undefined) return peer;
  const { kind } = peer.endpoint;
  errors.addConflict(
    kind === "address" ? "spec.peerAddress" : "spec.interface",
    `BGPPeer ${JSON.stringify(duplicate.name)} already exists for ${kind} ` +
      `${describePeer(peer)}, and both select the same node`,
  );
  return undefined;
}

/** The attributes that a prefix can have only once, with the field that sets them. */
const ONE_PER_PREFIX = { localPref: "local preference", asPathPrepend: "AS path prepend" } as const;

interface ConflictContext {
  readonly others: readonly BgpAdvertisement[];
  readonly shareANode: NodeOverlap;
  readonly rangesOf: (pool: string) => readonly IpRange[];
}

/**
 * Returns the advertisement, unless one of `others` gives the same prefix, peer, and node another
 * LOCAL_PREF or AS path prepend. A route has only one of each, so that adds an error.
 */
function unlessConflicting(
  own: BgpAdvertisement,
  errors: FieldErrors,
  { others, shareANode, rangesOf }: ConflictContext,
): BgpAdvertisement | undefined {
  // Advertisements for certain Services are compared later, when the Services are known.
  if (own.serviceSelectors.length > 0) return own;
  const ownPools = new Set(own.pools);
  const shared = ({ pools, aggregationLength }: BgpAdvertisement): boolean =>
    pools.some(
      (name) =>
        ownPools.has(name) &&
        rangesOf(name).some(
          ({ family }) => own.aggregationLength[family] === aggregationLength[family],
        ),
    );
  const before = errors.list.length;
  const overlapping = others.filter(
    (other) =>
      (other.localPref !== own.localPref || other.asPathPrepend !== own.asPathPrepend) &&
      other.serviceSelectors.length === 0 &&
      overlap(own.peers, other.peers) &&
      shareANode(own.nodeSelectors, other.nodeSelectors) &&
      shared(other),
  );
  for (const field of ["localPref", "asPathPrepend"] as const) {
    const conflicting = overlapping.find((other) => other[field] !== own[field]);
    if (conflicting !== undefined) {
      errors.addConflict(
        `spec.${field}`,
        `invalid ${ONE_PER_PREFIX[field]} ${own[field]}: BGPAdvertisement ` +
          `${JSON.stringify(conflicting.name)} gives ${conflicting[field]} to the same prefixes, ` +
          "peers and nodes",
      );
    }
  }
  return errors.list.length === before ? own : undefined;
}

/** Whether two lists of names have a common element. An empty list contains all names. */
function overlap(a: readonly string[], b: readonly string[]): boolean {
  return a.length === 0 || b.length === 0 || a.some((name) => b.includes(name));
}

/**
 * Tells whether two lists of node selectors select a common node. Two empty lists always do,
 * because they also select future nodes.
 */
type NodeOverlap = (a: readonly LabelSelector[], b: readonly LabelSelector[]) => boolean;

/**
 * Creates the `NodeOverlap` function for these nodes. It matches each list of selectors against the
 * nodes only once, and not again for each pair of objects.
 */
function nodeOverlapOf(nodes: ConfiguredNodes): NodeOverlap {
  if (nodes === "any") return () => true;
  const known = new Map<readonly LabelSelector[], ReadonlySet<Labels | undefined>>();
  const selectedBy = (selectors: readonly LabelSelector[]): ReadonlySet<Labels | undefined> => {
    const selected =
      known.get(selectors) ?? new Set(nodes.filter((labels) => matchesAny(selectors, labels)));
    known.set(selectors, selected);
    return selected;
  };
  return (a, b) =>
    (a.length === 0 && b.length === 0) || !selectedBy(a).isDisjointFrom(selectedBy(b));
}
