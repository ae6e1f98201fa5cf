/** Finds the next hops for BGP routes: this node's addresses that a router can reach. Pure. */

import type { networkInterfaces } from "node:os";
import {
  parseCidr,
  parseIpAddress,
  rangeContains,
  type IpAddress,
  type IpFamily,
} from "../../../lib/net/ip-address.ts";

/**
 * This node's end of a connection: the family of the connection, and an address of each family that
 * the router can send packets to.
 */
export interface LocalEnd {
  readonly family: IpFamily;
  readonly addresses: Readonly<Partial<Record<IpFamily, IpAddress>>>;
}

/** Addresses that only mean this node itself. */
const LOOPBACK = /^(127\.|::1$)/;
/** Only the same network can reach these, so they are the last choice. */
const LINK_LOCAL = /^fe80:/;

/**
 * @param own this node's address in the connection
 * @param router its other end. A link-local address needs its interface, as in "fe80::1%eth0"
 * @param before the result stays the same while the node has these addresses
 * @returns undefined if the interface is down
 */
export function findLocalEnd(
  own: string,
  router: string,
  interfaces: ReturnType<typeof networkInterfaces>,
  before?: LocalEnd,
): LocalEnd | undefined {
  const [peer = "", interfaceName] = router.split("%");
  const { family, addresses } = onlyAddress(own);
  const all = Object.entries(interfaces).map(([name, ofInterface = []]) => ({ name, ofInterface }));
  // Several interfaces can have the same link-local address.
  const holder = all.find(
    ({ name, ofInterface }) =>
      (interfaceName ?? name) === name &&
      ofInterface.some(({ address }) => address === withoutZone(own)),
  );
  const towardsRouter = all.find(({ ofInterface }) =>
    ofInterface.some(
      ({ cidr }) => cidr !== null && rangeContains(parseCidr(cidr), parseIpAddress(peer)),
    ),
  );
  if (holder === undefined && towardsRouter === undefined) return undefined;
  // If the address of the connection is on `lo`, the router may not have a route to the others
  // there.
  const candidates = [holder, towardsRouter]
    .flatMap((each) => each?.ofInterface ?? [])
    .toSorted((a, b) => Number(a.internal) - Number(b.internal));
  const usable = candidates
    .map(({ address }) => address)
    .filter((address) => !LOOPBACK.test(address));
  const routable = usable.filter((address) => !LINK_LOCAL.test(address)).map(parseIpAddress);
  const known = routable.filter(
    ({ family: each, value }) => before?.addresses[each]?.value === value,
  );
  const found: Partial<Record<IpFamily, IpAddress>> = { ...addresses };
  for (const each of [...known, ...routable, ...usable.map(parseIpAddress)]) {
    found[each.family] ??= each;
  }
  return { family, addresses: found };
}

/** The address of the connection alone. */
export function onlyAddress(own: string): LocalEnd {
  const address = parseIpAddress(withoutZone(own));
  return { family: address.family, addresses: { [address.family]: address } };
}

/** "fe80::1" for "fe80::1%eth0". */
function withoutZone(address: string): string {
  return address.split("%", 1).join();
}
