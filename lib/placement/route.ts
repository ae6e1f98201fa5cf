/** What a node announces over BGP: prefixes with their attributes. */

import type { BgpCommunity } from "../config/bgp/community.ts";
import { formatIpAddress, type IpFamily } from "../net/ip-address.ts";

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
}

/** Routes by the text of their prefix, such as "10.0.0.0/24". */
export type Routes = ReadonlyMap<string, Route>;

/** The prefix as text, for example "10.0.0.0/24". */
export function formatPrefix({ family, value, length }: Prefix): string {
  return `${formatIpAddress({ family, value })}/${length}`;
}
