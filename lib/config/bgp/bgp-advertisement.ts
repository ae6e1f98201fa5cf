/**
 * Reads BGPAdvertisement resources: the pools to announce over BGP, the peers that receive them,
 * and the attributes.
 */
import { familyBits, formatIpRange, type IpFamily, type IpRange } from "../../net/ip-address.ts";
import { quoteMistyped } from "../../typing-mistakes.ts";
import type { LabelSelector } from "../config.ts";
import {
  readBoolean,
  readInteger,
  readSpec,
  readString,
  readList,
  readUniqueStrings,
  type Field,
  type FieldErrors,
  type ResourceInput,
} from "../field-errors.ts";
import { readPools, type SelectablePool } from "../l2-advertisement.ts";
import { readSelectors } from "../label-selector.ts";
import {
  distinctCommunities,
  looksLikeValue,
  readCommunityValue,
  type BgpCommunity,
  type CommunityNames,
} from "./community.ts";

/** A validated BGPAdvertisement. */
export interface BgpAdvertisement {
  readonly name: string;
  /** Names of the pools to announce, sorted. They exist in the same configuration. */
  readonly pools: readonly string[];
  /** Set if it has `ipAddressPoolSelectors`, and they match no pool. */
  readonly selectsNoPool?: true;
  /** Names of the BGPPeers that get the routes. An empty list means every peer. */
  readonly peers: readonly string[];
  /** Length of the announced prefixes, by family: 1 to 32, 0 to 128. */
  readonly aggregationLength: Readonly<Record<IpFamily, number>>;
  /** LOCAL_PREF of the routes, 0 to 4294967295. 0 means none. */
  readonly localPref: number;
  /** How many extra times the local ASN is in the AS_PATH, 0 to 10. */
  readonly asPathPrepend: number;
  /** The communities of the routes, sorted by their text, without duplicates. */
  readonly communities: readonly BgpCommunity[];
  /**
   * Whether routers should send each node traffic in proportion to its number of pods. It applies
   * only to Services with `externalTrafficPolicy: Local`.
   */
  readonly weightByPods: boolean;
  /** A node announces the routes if any of these selectors matches it, or if there are none. */
  readonly nodeSelectors: readonly LabelSelector[];
  /** A Service is announced if any of these selectors matches it, or if there are none. */
  readonly serviceSelectors: readonly LabelSelector[];
}

/** The resources that an advertisement can refer to. */
export interface AdvertisementContext {
  readonly pools: readonly SelectablePool[];
  /**
   * The names that Community resources define. Undefined if those resources weren't read. An
   * unknown name is then no error.
   */
  readonly communityNames: CommunityNames | undefined;
}

const LENGTH_FIELD: Readonly<Record<IpFamily, string>> = {
  IPv4: "aggregationLength",
  IPv6: "aggregationLengthV6",
};
const MIN_LENGTH: Readonly<Record<IpFamily, number>> = { IPv4: 1, IPv6: 0 };
const MAX_LOCAL_PREF = 0xffff_ffff;
/**
 * The highest `asPathPrepend` that a BGPAdvertisement may have. The CRD has the same limit. Backup
 * routes prepend at least this often, so a higher value makes their paths longer too.
 */
export const MAX_AS_PATH_PREPEND = 10;
/**
 * Maximum number of communities per route, as in MetalLB. More don't fit into the attribute's usual
 * size.
 */
const MAX_COMMUNITIES = 63;

/** Reads the spec of an advertisement, and adds errors to `errors`. */
export function readBgpAdvertisement(
  object: ResourceInput,
  errors: FieldErrors,
  context: AdvertisementContext,
): BgpAdvertisement {
  const field = readSpec(object, errors);
  const pools = readPools(field, context.pools);
  const serviceSelectors = readSelectors(field("serviceSelectors"), "serviceSelectors");
  const aggregationLength = {
    IPv4: readLength(field(LENGTH_FIELD.IPv4), "IPv4"),
    IPv6: readLength(field(LENGTH_FIELD.IPv6), "IPv6"),
  };
  for (const family of ["IPv4", "IPv6"] as const) {
    const path = `spec.${LENGTH_FIELD[family]}`;
    const length = aggregationLength[family];
    if (serviceSelectors.length > 0 && length !== Number(familyBits(family))) {
      errors.add(
        path,
        `${LENGTH_FIELD[family]} ${length} and serviceSelectors are mutually exclusive: ` +
          "an aggregate cannot leave Services out",
      );
    }
  }
  return {
    name: object.name,
    ...pools,
    peers: readUniqueStrings(field("peers"), "peers"),
    aggregationLength,
    localPref: readUpTo(MAX_LOCAL_PREF, field("localPref"), "local preference"),
    asPathPrepend: readUpTo(MAX_AS_PATH_PREPEND, field("asPathPrepend"), "AS path prepend"),
    communities: readCommunities(field("communities"), context.communityNames),
    weightByPods: readBoolean(field("weightByPods"), false),
    nodeSelectors: readSelectors(field("nodeSelectors"), "nodeSelectors"),
    serviceSelectors,
  };
}

/**
 * Adds an error if a pool has a range that is smaller than the aggregate. The addresses of such a
 * range are announced as host routes.
 */
export function checkAggregates(
  { pools: names, aggregationLength }: BgpAdvertisement,
  errors: FieldErrors,
  rangesOf: (pool: string) => readonly IpRange[],
): void {
  for (const family of ["IPv4", "IPv6"] as const) {
    const length = aggregationLength[family];
    if (length === Number(familyBits(family))) continue;
    const narrow = names
      .flatMap(rangesOf)
      .find((range) => range.family === family && !hasAggregate(range, length));
    if (narrow !== undefined) {
      errors.addConflict(
        `spec.${LENGTH_FIELD[family]}`,
        `invalid aggregation length ${length}: prefix ${shortestPrefix(narrow)} in this pool ` +
          `is more specific than the aggregation length for addresses ${formatIpRange(narrow)}, ` +
          "so they get host routes instead of the aggregate",
      );
    }
  }
}

function readLength(field: Field, family: IpFamily): number {
  const max = Number(familyBits(family));
  const length = readInteger(field) ?? max;
  if (length >= MIN_LENGTH[family] && length <= max) return length;
  field.errors.add(
    field.path,
    `invalid aggregation length ${length}: must be from ${MIN_LENGTH[family]} to ${max}`,
  );
  return max;
}

/**
 * Reads a whole number from 0 to `max`. An absent field reads as 0, and so does an invalid one,
 * which adds an error. `what` names the field in that error.
 */
function readUpTo(max: number, field: Field, what: string): number {
  const value = readInteger(field) ?? 0;
  if (value >= 0 && value <= max) return value;
  field.errors.add(field.path, `invalid ${what} ${value}: must be from 0 to ${max}`);
  return 0;
}

function readCommunities(field: Field, names: CommunityNames | undefined): BgpCommunity[] {
  const seen = new Set<string>();
  const listed: BgpCommunity[] = [];
  for (const element of readList(field)) {
    const text = readString(element);
    if (text === undefined) continue;
    if (seen.has(text)) {
      element.errors.add(element.path, `duplicate definition of community ${JSON.stringify(text)}`);
    }
    seen.add(text);
    const community =
      names?.get(text) ?? (looksLikeValue(text) ? readCommunityValue(element) : undefined);
    if (community !== undefined) {
      listed.push(community);
    } else if (names !== undefined && !looksLikeValue(text)) {
      element.errors.addConflict(
        element.path,
        `unknown community ${quoteMistyped(text)}: no valid Community defines this name`,
      );
    }
  }
  const communities = distinctCommunities(listed);
  if (communities.length > MAX_COMMUNITIES) {
    field.errors.add(
      field.path,
      `${communities.length} communities: a route can have at most ${MAX_COMMUNITIES}`,
    );
  }
  return communities;
}

/** Prefix length of the largest CIDR when the range is split into as few CIDRs as possible. */
export function shortestPrefix(range: IpRange): number {
  let length = 0;
  while (!hasAggregate(range, length)) length++;
  return length;
}

/** Whether the range contains a whole prefix of this length. */
export function hasAggregate({ family, first, last }: IpRange, length: number): boolean {
  const size = 1n << (familyBits(family) - BigInt(length));
  const start = ((first + size - 1n) / size) * size;
  return start + size - 1n <= last;
}
