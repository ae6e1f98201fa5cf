/** What a node announces over BGP: prefixes with their attributes. */

import type { BgpCommunity } from "../config/bgp/community.ts";
import { familyBits, formatIpAddress, type IpAddress, type IpFamily } from "../net/ip-address.ts";

/** A block of addresses. The bits of `value` after the first `length` ones are 0. */
export interface Prefix {
  readonly family: IpFamily;
  readonly value: bigint;
  /** The prefix length in bits. */
  readonly length: number;
}

/** A prefix that is reachable through this node. */
export interface Route extends Prefix {
  /** The LOCAL_PREF attribute, which only iBGP peers get. 0 means the default. */
  readonly localPref: number;
  /** How many extra times the local ASN is in the AS_PATH. */
  readonly asPathPrepend: number;
  /** The route's communities, sorted, without duplicates. */
  readonly communities: readonly BgpCommunity[];
  /** Number of pods behind this route, if routers should spread the traffic accordingly. */
  readonly pods?: number | undefined;
  /**
   * Whether only terminating pods are behind this route. Its ORIGIN is then INCOMPLETE, so that it
   * also loses to a route with the same local preference and the same length of the AS path.
   */
  readonly isTerminating?: boolean | undefined;
}

/** The LOCAL_PREF that routers assume for a route without one. Sent if the user sets none. */
export const DEFAULT_LOCAL_PREF = 100;

/** The prefix of this length that contains the address. */
export function prefixOf({ family, value }: IpAddress, length: number): Prefix {
  const hostBits = familyBits(family) - BigInt(length);
  return { family, value: (value >> hostBits) << hostBits, length };
}

/** Routes by the text of their prefix, such as "10.0.0.0/24". */
export type Routes = ReadonlyMap<string, Route>;

/** The prefix as text, for example "10.0.0.0/24". */
export function formatPrefix({ family, value, length }: Prefix): string {
  return `${formatIpAddress({ family, value })}/${length}`;
}
