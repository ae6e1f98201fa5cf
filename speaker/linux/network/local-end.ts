/** Finds the next hops for BGP routes: this node's addresses that a router can reach. Pure. */

import type { NetworkInterfaceInfo, networkInterfaces } from "node:os";
import {
  parseCidr,
  parseIpAddress,
  rangeContains,
  formatIpAddress,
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

/** What makes an address a better or worse next hop than the others of its interface. */
export interface NextHopHints {
  /** The Node's InternalIPs, in canonical text. */
  readonly nodeAddresses?: readonly string[];
  /** Temporary and deprecated addresses, in canonical text. */
  readonly unstable?: ReadonlySet<string>;
  /** The last result. Among equals, the next hop stays. */
  readonly before?: LocalEnd | undefined;
}

/** Addresses that only mean this node itself. */
const LOOPBACK = /^(127\.|::1$)/;
/** Only the same network can reach these, so they are the last choice. */
const LINK_LOCAL = /^fe80:/;

/**
 * The next hop for the family of the connection is its own address. `rankOf` chooses the other.
 *
 * @param own this node's address in the connection
 * @param router its other end. A link-local address needs its interface, as in "fe80::1%eth0"
 * @returns undefined if the interface is down
 */
export function findLocalEnd(
  own: string,
  router: string,
  interfaces: ReturnType<typeof networkInterfaces>,
  hints: NextHopHints = {},
): LocalEnd | undefined {
  const [peer = "", interfaceName] = router.split("%");
  const { family, addresses } = onlyAddress(own);
  // Several interfaces can have the same link-local address.
  const all = Object.entries(interfaces)
    .filter(([name]) => (interfaceName ?? name) === name)
    .map(([, ofInterface = []]) => ofInterface);
  const holder = all.find((ofInterface) =>
    ofInterface.some(({ address }) => address === withoutZone(own)),
  );
  const towardsRouter = all.find((ofInterface) =>
    ofInterface.some(
      ({ cidr }) => cidr !== null && rangeContains(parseCidr(cidr), parseIpAddress(peer)),
    ),
  );
  if (holder === undefined && towardsRouter === undefined) return undefined;
  const candidates = [holder, towardsRouter]
    .flatMap((each) => each ?? [])
    .filter(({ address }) => !LOOPBACK.test(address))
    .map((info) => ({ address: parseIpAddress(info.address), rank: rankOf(info, hints) }))
    .toSorted((a, b) => compareRanks(a.rank, b.rank));
  const found: Partial<Record<IpFamily, IpAddress>> = { ...addresses };
  for (const { address } of candidates) found[address.family] ??= address;
  return { family, addresses: found };
}

/** The keys of the order, the most important first. The lowest rank is the best next hop. */
function rankOf(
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

function compareRanks(a: readonly bigint[], b: readonly bigint[]): number {
  const index = a.findIndex((key, position) => key !== b[position]);
  return Number((a[index] ?? 0n) - (b[index] ?? 0n));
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
