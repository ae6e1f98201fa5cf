/**
 * IP addresses and ranges as values. They are parsed once, compared as integers, and printed in one
 * canonical form, which is also the key of every map. RFC 4291 §2.2, RFC 5952 §4.
 */
import { shorten } from "../shorten.ts";
import { quoteMistyped, quoteVisibly } from "../typing-mistakes.ts";

/** The version of the Internet Protocol, spelled as in a Service's `ipFamilies`. */
export type IpFamily = "IPv4" | "IPv6";

/** An IP address. `value` is an unsigned integer: 32 bits for IPv4, and 128 for IPv6. */
export interface IpAddress {
  readonly family: IpFamily;
  readonly value: bigint;
}

/** A closed interval of addresses of one family, `first` <= `last`. */
export interface IpRange {
  readonly family: IpFamily;
  readonly first: bigint;
  readonly last: bigint;
}

/** Text that isn't an address, CIDR, or range. The message quotes it and says what is wrong. */
export class AddressError extends Error {
  override readonly name = "AddressError";
}

const IPV4_BITS = 32n;
const IPV6_BITS = 128n;
const IPV6_GROUPS = 8;
/** Length of ::ffff:0:0/96, the prefix of IPv4-mapped addresses. RFC 4291 §2.5.5.2. */
const MAPPED_PREFIX_BITS = 96n;
/** The length of "ffff:...:255.255.255.255". Longer texts are rejected unread. */
const MAX_ADDRESS_TEXT = 45;
const DOTTED_QUAD = /^(0|[1-9]\d{0,2})\.(0|[1-9]\d{0,2})\.(0|[1-9]\d{0,2})\.(0|[1-9]\d{0,2})$/;

/** The family in which an address or a CIDR is written. The text isn't validated. */
export function familyOf(text: string): IpFamily {
  return text.includes(":") ? "IPv6" : "IPv4";
}

/** Whether an address or a CIDR is written as IPv6. The text isn't validated. */
export function isIpv6(text: string): boolean {
  return familyOf(text) === "IPv6";
}

/** Number of bits in an address of the family. */
export function familyBits(family: IpFamily): bigint {
  return family === "IPv4" ? IPV4_BITS : IPV6_BITS;
}

/**
 * Parses an address in text form: dotted quad without leading zeros, or RFC 4291 §2.2 (all three
 * forms). IPv4-mapped IPv6 (::ffff:a.b.c.d) becomes IPv4, as with Go's net.ParseIP. Zones are
 * rejected.
 *
 * @throws AddressError when the text isn't an address.
 */
export function parseIpAddress(text: string): IpAddress {
  if (text.length > MAX_ADDRESS_TEXT) {
    const start = shorten(text, MAX_ADDRESS_TEXT);
    throw new AddressError(`invalid IP address ${quoteMistyped(start)}`);
  }
  const value = isIpv6(text) ? parseIpv6(text) : undefined;
  if (value !== undefined) {
    return value >> 32n === 0xffffn
      ? { family: "IPv4", value: value & 0xffffffffn }
      : { family: "IPv6", value };
  }
  const ipv4 = parseIpv4(text);
  if (ipv4 === undefined) throw new AddressError(`invalid IP address ${quoteMistyped(text)}`);
  return { family: "IPv4", value: ipv4 };
}

/**
 * Like `parseIpAddress`, but returns undefined if the text isn't an address, such as a host
 * name.
 */
export function tryParseIpAddress(text: string): IpAddress | undefined {
  try {
    return parseIpAddress(text);
  } catch (error) {
    if (error instanceof AddressError) return undefined;
    throw error;
  }
}

function parseIpv4(text: string): bigint | undefined {
  const octets = DOTTED_QUAD.exec(text);
  if (octets === null) return undefined;
  let value = 0;
  for (let index = 1; index <= 4; index++) {
    const octet = Number(octets[index]);
    if (octet > 255) return undefined;
    value = value * 256 + octet;
  }
  return BigInt(value);
}

function parseIpv6(text: string): bigint | undefined {
  const halves = text.split("::");
  if (halves.length > 2) return undefined;
  const head = parseGroups(halves[0] ?? "", halves.length === 1);
  const tail = halves.length === 2 ? parseGroups(halves[1] ?? "", true) : [];
  if (head === undefined || tail === undefined) return undefined;
  const missing = IPV6_GROUPS - head.length - tail.length;
  // "::" stands for at least one group of zeros. RFC 4291 §2.2.
  if (halves.length === 2 ? missing < 1 : missing !== 0) return undefined;
  const groups = [...head, ...Array.from({ length: missing }, () => 0), ...tail];
  return groups.reduce((value, group) => (value << 16n) | BigInt(group), 0n);
}

function parseGroups(text: string, mayEndInIpv4: boolean): number[] | undefined {
  if (text === "") return [];
  const parts = text.split(":");
  const groups: number[] = [];
  for (const [index, part] of parts.entries()) {
    if (mayEndInIpv4 && index === parts.length - 1 && part.includes(".")) {
      const ipv4 = parseIpv4(part);
      if (ipv4 === undefined) return undefined;
      groups.push(Number(ipv4 >> 16n), Number(ipv4 & 0xffffn));
    } else if (/^[0-9a-fA-F]{1,4}$/.test(part)) {
      groups.push(Number.parseInt(part, 16));
    } else {
      return undefined;
    }
  }
  return groups.length <= IPV6_GROUPS ? groups : undefined;
}

/**
 * The canonical text: dotted quad, or RFC 5952 §4 (lower case, longest run of zeros compressed, the
 * first run if several are equally long).
 */
export function formatIpAddress(address: IpAddress): string {
  if (address.family === "IPv4") {
    const number = Number(address.value);
    return `${number >>> 24}.${(number >>> 16) & 0xff}.${(number >>> 8) & 0xff}.${number & 0xff}`;
  }
  const groups: string[] = [];
  for (let shift = 112n; shift >= 0n; shift -= 16n) {
    groups.push(((address.value >> shift) & 0xffffn).toString(16));
  }
  const run = longestZeroRun(groups);
  if (run.length < 2) return groups.join(":");
  return [groups.slice(0, run.start), groups.slice(run.start + run.length)]
    .map((part) => part.join(":"))
    .join("::");
}

function longestZeroRun(groups: readonly string[]): { start: number; length: number } {
  let best = { start: 0, length: 0 };
  for (let start = 0; start < groups.length; start++) {
    let length = 0;
    while (groups[start + length] === "0") length++;
    if (length > best.length) best = { start, length };
  }
  return best;
}

/** The address in network byte order. Shape: 4 bytes for IPv4, 16 for IPv6. */
export function ipAddressToBytes(address: IpAddress): Uint8Array {
  let { value } = address;
  if (address.family === "IPv4") {
    const number = Number(value);
    return Uint8Array.of(number >>> 24, number >>> 16, number >>> 8, number);
  }
  const bytes = new Uint8Array(16);
  for (let index = bytes.length - 1; index >= 0; index--) {
    bytes[index] = Number(value & 0xffn);
    value >>= 8n;
  }
  return bytes;
}

/**
 * The address in 4 or 16 bytes of network byte order. 16 bytes are always IPv6, mapped or not.
 *
 * @throws AddressError for any other length.
 */
export function ipAddressFromBytes(bytes: Uint8Array): IpAddress {
  if (bytes.length !== 4 && bytes.length !== 16) {
    throw new AddressError(`an IP address has 4 or 16 bytes, not ${bytes.length}`);
  }
  if (bytes.length === 4) {
    return { family: "IPv4", value: BigInt(bytes.reduce((sum, byte) => sum * 256 + byte, 0)) };
  }
  return { family: "IPv6", value: bytes.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n) };
}

/**
 * Parses one entry of a pool: a CIDR (host bits are ignored) or `start-end` (spaces around the dash
 * are allowed). A bare address is rejected, as in MetalLB: write /32 or /128.
 *
 * @throws AddressError with MetalLB's words: invalid CIDR, invalid IP range.
 */
export function parseIpRange(text: string): IpRange {
  return /\p{Dash}/u.test(text) ? parseStartEnd(text) : parseCidr(text);
}

function parseStartEnd(text: string): IpRange {
  if (!text.includes("-")) throw new AddressError(`invalid IP range ${quoteMistyped(text)}`);
  const invalid = `invalid IP range ${quoteVisibly(text)}`;
  const parts = text.split("-").map((part) => part.trim());
  if (parts.length !== 2) throw new AddressError(invalid);
  const [start, end] = parts.map((part) => {
    try {
      return parseIpAddress(part);
    } catch (error) {
      const message = `${invalid}: ${quoteMistyped(part)} is not an IP address`;
      throw new AddressError(message, { cause: error });
    }
  });
  if (start === undefined || start.family !== end?.family) {
    throw new AddressError(`${invalid}: start and end are of different families`);
  }
  if (start.value > end.value) throw new AddressError(`${invalid}: start is after end`);
  return { family: start.family, first: start.value, last: end.value };
}

/** The range as a CIDR if it is one, otherwise with its first and last address. */
export function formatIpRange({ family, first, last }: IpRange): string {
  const size = last - first + 1n;
  const hostBits = size.toString(2).length - 1;
  const isCidr = size === 1n << BigInt(hostBits) && first % size === 0n;
  const start = formatIpAddress({ family, value: first });
  if (isCidr) return `${start}/${Number(familyBits(family)) - hostBits}`;
  return `${start}-${formatIpAddress({ family, value: last })}`;
}

/**
 * Parses `address/length` and ignores host bits. Without a length, it's a single address. Leading
 * zeros of the length are ignored, as with Go's net.ParseCIDR. ::ffff:a.b.c.d/96+n is the IPv4
 * range a.b.c.d/n.
 *
 * @throws AddressError when the text isn't a CIDR.
 */
export function parseCidr(text: string): IpRange {
  const match = /^([^/]+)(?:\/0*([0-9]{1,3}))?$/.exec(text.trim());
  const refuse = (options?: ErrorOptions): AddressError =>
    new AddressError(`invalid CIDR ${quoteMistyped(text.trim())}`, options);
  if (match === null) throw refuse();
  let address: IpAddress;
  try {
    address = parseIpAddress(match[1] ?? "");
  } catch (error) {
    throw refuse({ cause: error });
  }
  const bits = familyBits(address.family);
  const isMapped = address.family === "IPv4" && isIpv6(text);
  const length =
    match[2] === undefined ? bits : BigInt(match[2]) - (isMapped ? MAPPED_PREFIX_BITS : 0n);
  if (length < 0n || length > bits) throw refuse();
  const hostMask = (1n << (bits - length)) - 1n;
  const first = address.value & ~hostMask;
  return { family: address.family, first, last: first | hostMask };
}

/** Whether the address lies in the range. */
export function rangeContains(range: IpRange, address: IpAddress): boolean {
  return (
    range.family === address.family && range.first <= address.value && address.value <= range.last
  );
}

/** Whether two ranges overlap. */
export function rangesOverlap(a: IpRange, b: IpRange): boolean {
  return a.family === b.family && a.first <= b.last && b.first <= a.last;
}

/** Order of addresses: IPv4 before IPv6, then by value. For `Array.sort`. */
export function compareIpAddresses(a: IpAddress, b: IpAddress): number {
  if (a.family !== b.family) return a.family === "IPv4" ? -1 : 1;
  if (a.value === b.value) return 0;
  return a.value < b.value ? -1 : 1;
}

/** Whether the list has the address. */
export function includesAddress(addresses: readonly IpAddress[], address: IpAddress): boolean {
  return addresses.some((other) => compareIpAddresses(other, address) === 0);
}

/** Whether both lists have the same addresses, in any order. */
export function sameAddresses(a: readonly IpAddress[], b: readonly IpAddress[]): boolean {
  return a.length === b.length && a.every((address) => includesAddress(b, address));
}

/** The broadcast addresses of the IPv4 subnets, as text. A /31 has none (RFC 3021). */
export function broadcastAddressesOf(subnets: readonly IpRange[]): string[] {
  return subnets
    .filter(({ family, first, last }) => family === "IPv4" && last - first > 1n)
    .map(({ family, last }) => formatIpAddress({ family, value: last }));
}
