/**
 * UPDATE messages: announcements and withdrawals of routes. RFC 4271 section 4.3, RFC 4760 for
 * IPv6, RFC 8950 for IPv4 routes with an IPv6 next hop. Herald doesn't use the routes of its peers,
 * so it never reads these messages.
 */

import type { BgpCommunity } from "../../lib/config/bgp/community.ts";
import { ipAddressToBytes, type IpAddress, type IpFamily } from "../../lib/net/ip-address.ts";
import { DEFAULT_LOCAL_PREF, type Prefix, type Route } from "../../lib/placement/route.ts";
import { ByteWriter } from "../wire/byte-writer.ts";
import { MAX_BODY_LENGTH } from "./message-stream.ts";
import { AFI, AS_TRANS, MAX_TWO_OCTET_ASN, SAFI_UNICAST } from "./open-message.ts";

/** The properties of a session that decide how its UPDATE messages are encoded. */
export interface UpdateContext {
  /** Our ASN for this peer. */
  readonly asn: number;
  /** The peer has the same ASN (iBGP). */
  readonly isInternal: boolean;
  /** The peer supports four-octet ASNs in the AS_PATH. */
  readonly fourOctetAsn: boolean;
  /**
   * The next hop for the routes of each family. IPv4 routes can have an IPv6 next hop. Undefined:
   * this family isn't announced.
   */
  readonly nextHops: Readonly<Record<IpFamily, IpAddress | undefined>>;
}

const Attribute = {
  origin: 1,
  asPath: 2,
  nextHop: 3,
  localPref: 5,
  mpReach: 14,
  mpUnreach: 15,
  extendedCommunities: 16,
  as4Path: 17,
} as const;

/** The path attribute for one kind of community. RFC 1997, RFC 8092. */
interface CommunityAttribute {
  readonly type: number;
  /** Turns the parts of a community into 32-bit numbers. */
  readonly encode: (parts: readonly number[]) => readonly number[];
}

const COMMUNITIES: Readonly<Record<BgpCommunity["kind"], CommunityAttribute>> = {
  standard: { type: 8, encode: ([high = 0, low = 0]) => [high * 0x1_0000 + low] },
  large: { type: 32, encode: (parts) => parts },
};
/** Flags of attributes. RFC 4271 section 4.3. */
const WELL_KNOWN = 0x40;
const OPTIONAL = 0x80;
const OPTIONAL_TRANSITIVE = 0xc0;
const EXTENDED_LENGTH = 0x10;
const MAX_SHORT_LENGTH = 0xff;
const ORIGIN_IGP = 0;
const ORIGIN_INCOMPLETE = 2;
const AS_SEQUENCE = 2;
/**
 * Type and subtype of the two forms of the link bandwidth community. FRR 10.3 reads only the
 * transitive one, and Cisco IOS XE only the other. RFC 10005 allows one of each, with equal values.
 */
const LINK_BANDWIDTH = { transitive: 0x0004, nonTransitive: 0x4004 } as const;
/** The link bandwidth that is announced for each pod: 1 Gbit/s, in bytes per second. */
const BYTES_PER_POD = 125_000_000;

/** The UPDATE bodies that announce these routes, which share their family and attributes. */
export function encodeAnnouncements(
  routes: readonly Route[],
  context: UpdateContext,
): Uint8Array[] {
  const [first] = routes;
  const nextHop = first === undefined ? undefined : context.nextHops[first.family];
  if (first === undefined || nextHop === undefined) return [];
  const common = encodeCommonAttributes(first, context);
  const address = ipAddressToBytes(nextHop);
  if (nextHop.family === "IPv4") {
    const attributes = Buffer.concat([common, attribute(WELL_KNOWN, Attribute.nextHop, address)]);
    return pack(routes, attributes.length + 4).map((prefixes) => update({ attributes, prefixes }));
  }
  const head = new ByteWriter(5 + address.length)
    .u16(AFI[first.family])
    .u8(SAFI_UNICAST)
    .u8(address.length)
    .bytes(address)
    .u8(0)
    .finish();
  // MP_REACH_NLRI comes first, so that the peer finds the prefixes even if it can't read another
  // attribute. RFC 7606 section 5.1.
  return pack(routes, common.length + head.length + 8).map((prefixes) => {
    const reach = attribute(OPTIONAL, Attribute.mpReach, Buffer.concat([head, prefixes]));
    return update({ attributes: Buffer.concat([reach, common]) });
  });
}

/** The bodies of the messages that withdraw these prefixes, which have the same family. */
export function encodeWithdrawals(
  prefixes: readonly Prefix[],
  context: UpdateContext,
): Uint8Array[] {
  const [first] = prefixes;
  if (first === undefined) return [];
  if (context.nextHops[first.family]?.family === "IPv4") {
    return pack(prefixes, 4).map((withdrawn) => update({ withdrawn }));
  }
  const head = Uint8Array.of(0, AFI[first.family], SAFI_UNICAST);
  return pack(prefixes, head.length + 8).map((packed) =>
    update({ attributes: attribute(OPTIONAL, Attribute.mpUnreach, Buffer.concat([head, packed])) }),
  );
}

/** The End-of-RIB marker: all routes of a family were sent. RFC 4724 section 2. */
export function encodeEndOfRib(family: IpFamily): Uint8Array {
  if (family === "IPv4") return update({});
  const noPrefixes = Uint8Array.of(0, AFI[family], SAFI_UNICAST);
  return update({ attributes: attribute(OPTIONAL, Attribute.mpUnreach, noPrefixes) });
}

function encodeCommonAttributes(
  { localPref, asPathPrepend, communities, pods, isTerminating }: Route,
  { asn, isInternal, fourOctetAsn }: UpdateContext,
): Uint8Array {
  // Only eBGP peers get our ASN in the path, because an iBGP peer would take it for a loop. RFC
  // 4271 section 5.1.2.
  const path = isInternal ? [] : Array.from({ length: 1 + asPathPrepend }, () => asn);
  const origin = isTerminating === true ? ORIGIN_INCOMPLETE : ORIGIN_IGP;
  const attributes = [
    attribute(WELL_KNOWN, Attribute.origin, Uint8Array.of(origin)),
    attribute(WELL_KNOWN, Attribute.asPath, encodeAsPath(path, fourOctetAsn)),
  ];
  if (isInternal) {
    const preference = localPref === 0 ? DEFAULT_LOCAL_PREF : localPref;
    attributes.push(attribute(WELL_KNOWN, Attribute.localPref, numbers([preference])));
  }
  // A peer without four-octet ASNs passes AS4_PATH on to routers that support them. RFC 6793
  // section 4.2.2.
  if (!fourOctetAsn && path.some((number) => number > MAX_TWO_OCTET_ASN)) {
    attributes.push(attribute(OPTIONAL_TRANSITIVE, Attribute.as4Path, encodeAsPath(path, true)));
  }
  for (const [kind, { type, encode }] of Object.entries(COMMUNITIES)) {
    const values = communities
      .filter((community) => community.kind === kind)
      .flatMap((community) => encode(community.numbers));
    if (values.length > 0) attributes.push(attribute(OPTIONAL_TRANSITIVE, type, numbers(values)));
  }
  if (pods !== undefined) {
    attributes.push(
      attribute(OPTIONAL_TRANSITIVE, Attribute.extendedCommunities, encodeBandwidth(asn, pods)),
    );
  }
  return Buffer.concat(attributes);
}

/**
 * The bandwidth of the link to this node, as extended communities (RFC 10005). Routers use it as
 * this node's share in weighted ECMP.
 */
function encodeBandwidth(asn: number, pods: number): Uint8Array {
  return Buffer.concat(
    Object.values(LINK_BANDWIDTH).map((type) => {
      const community = new DataView(new ArrayBuffer(8));
      community.setUint16(0, type);
      community.setUint16(2, asn > MAX_TWO_OCTET_ASN ? AS_TRANS : asn);
      community.setFloat32(4, pods * BYTES_PER_POD);
      return new Uint8Array(community.buffer);
    }),
  );
}

function encodeAsPath(path: readonly number[], fourOctetAsn: boolean): Uint8Array {
  if (path.length === 0) return new Uint8Array();
  const writer = new ByteWriter(2 + 4 * path.length).u8(AS_SEQUENCE).u8(path.length);
  for (const asn of path) {
    if (fourOctetAsn) writer.u32(asn);
    else writer.u16(asn > MAX_TWO_OCTET_ASN ? AS_TRANS : asn);
  }
  return writer.finish();
}

function attribute(flags: number, type: number, value: Uint8Array): Uint8Array {
  const writer = new ByteWriter(4 + value.length);
  if (value.length > MAX_SHORT_LENGTH) {
    writer
      .u8(flags | EXTENDED_LENGTH)
      .u8(type)
      .u16(value.length);
  } else {
    writer.u8(flags).u8(type).u8(value.length);
  }
  return writer.bytes(value).finish();
}

const NOTHING: Uint8Array = new Uint8Array();

function update({ withdrawn = NOTHING, attributes = NOTHING, prefixes = NOTHING }): Uint8Array {
  const writer = new ByteWriter(MAX_BODY_LENGTH);
  return writer
    .u16(withdrawn.length)
    .bytes(withdrawn)
    .u16(attributes.length)
    .bytes(attributes)
    .bytes(prefixes)
    .finish();
}

/** Packs prefixes into as few parts as possible. Each leaves room for `used` other bytes. */
function pack(prefixes: readonly Prefix[], used: number): Uint8Array[] {
  const capacity = MAX_BODY_LENGTH - used;
  const parts: Uint8Array[] = [];
  let writer = new ByteWriter(capacity);
  for (const prefix of prefixes) {
    const address = ipAddressToBytes(prefix);
    const octets = Math.ceil(prefix.length / 8);
    if (writer.length + 1 + octets > capacity) {
      parts.push(writer.finish());
      writer = new ByteWriter(capacity);
    }
    writer.u8(prefix.length);
    // Copy byte by byte: with 10,000 prefixes, creating a subarray for each one would take longer
    // than the rest of the encoding.
    for (let index = 0; index < octets; index++) writer.u8(address[index] ?? 0);
  }
  return [...parts, writer.finish()];
}

function numbers(values: readonly number[]): Uint8Array {
  const writer = new ByteWriter(4 * values.length);
  for (const value of values) writer.u32(value);
  return writer.finish();
}
