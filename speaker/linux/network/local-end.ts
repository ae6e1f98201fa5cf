/** Finds the next hops for BGP routes: this node's addresses that a router can reach. No I/O. */

import type { NetworkInterfaceInfo, networkInterfaces } from "node:os";
import {
  parseCidr,
  parseIpAddress,
  rangeContains,
  formatIpAddress,
  type IpAddress,
  type IpFamily,
} from "../../../lib/net/ip-address.ts";
import type { LocalEnd } from "../../bgp/session-events.ts";

/** What makes an address a better or worse next hop than the others of its interface. */
export interface NextHopHints {
  /** The Node's InternalIPs, in canonical text. */
  readonly nodeAddresses?: readonly string[];
  /**
   * This node's temporary and deprecated IPv6 addresses, in canonical text. They can disappear
   * soon.
   */
  readonly unstable?: ReadonlySet<string>;
  /**
   * The previous result of `findLocalEnd`. If several addresses are equally good, its next hop is
   * kept.
   */
  readonly before?: LocalEnd | undefined;
}

/** Matches loopback addresses, which are useless as next hops. */
const LOOPBACK = /^(127\.|::1$)/;
/** Link-local addresses are reachable only from the same link, so they are the last choice. */
const LINK_LOCAL = /^fe80:/;

/**
 * Chooses a next hop for each IP family. For the family of the connection, the next hop is the
 * connection's own address. For the other family, `sortKeysOf` decides.
 *
 * @param own this node's address in the connection
 * @param router the router's address. If link-local, with its interface, as in "fe80::1%eth0"
 * @returns undefined if the interface is down
 */
export function findLocalEnd(
  own: string,
  router: string,
  interfaces: ReturnType<typeof networkInterfaces>,
  hints: NextHopHints = {},
): LocalEnd | undefined {
  const [peer = "", interfaceName] = router.split("%");
  const { family, addresses } = minimalLocalEnd(own);
  // Several interfaces can have the same link-local address.
  const all = Object.entries(interfaces)
    .filter(([name]) => (interfaceName ?? name) === name)
    .map(([, ofInterface = []]) => ofInterface);
  const withOwnAddress = all.find((ofInterface) =>
    ofInterface.some(({ address }) => address === withoutZone(own)),
  );
  const towardsRouter = all.find((ofInterface) =>
    ofInterface.some(
      ({ cidr }) => cidr !== null && rangeContains(parseCidr(cidr), parseIpAddress(peer)),
    ),
  );
  if (withOwnAddress === undefined && towardsRouter === undefined) return undefined;
  const candidates = [withOwnAddress, towardsRouter]
    .flatMap((each) => each ?? [])
    .filter(({ address }) => !LOOPBACK.test(address))
    .map((info) => ({ address: parseIpAddress(info.address), keys: sortKeysOf(info, hints) }))
    .toSorted((a, b) => compareSortKeys(a.keys, b.keys));
  const found: Partial<Record<IpFamily, IpAddress>> = { ...addresses };
  for (const { address } of candidates) found[address.family] ??= address;
  const hasRouter = LOOPBACK.test(peer) || all.flat().some(({ address }) => address === peer);
  return { family, addresses: found, ...(hasRouter && { hasRouter }) };
}

/**
 * The sort keys of an address, the most important first. The address with the lowest keys is the
 * best next hop.
 */
function sortKeysOf(
  { address: text, cidr, internal }: NetworkInterfaceInfo,
  { nodeAddresses = [], unstable, before }: NextHopHints,
): bigint[] {
  const address = parseIpAddress(text);
  const canonical = formatIpAddress(address);
  return [
    LINK_LOCAL.test(canonical),
    // The router may have no route to the addresses on `lo`.
    internal,
    unstable?.has(canonical) === true,
    !nodeAddresses.includes(canonical),
    // Floating addresses, and those that a CNI plugin keeps inside the node, have long prefixes.
    Number(cidr?.split("/")[1] ?? 128),
    before?.addresses[address.family]?.value !== address.value,
    address.value,
  ].map(BigInt);
}

function compareSortKeys(a: readonly bigint[], b: readonly bigint[]): number {
  const index = a.findIndex((key, position) => key !== b[position]);
  return Number((a[index] ?? 0n) - (b[index] ?? 0n));
}

/** A local end whose only next hop is the connection's own address. */
export function minimalLocalEnd(own: string): LocalEnd {
  const address = parseIpAddress(withoutZone(own));
  return { family: address.family, addresses: { [address.family]: address } };
}

/** Removes the interface from a link-local address: returns "fe80::1" for "fe80::1%eth0". */
export function withoutZone(address: string): string {
  return address.split("%", 1).join();
}
