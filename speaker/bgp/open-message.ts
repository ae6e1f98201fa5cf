/**
 * OPEN messages: who the speaker is, and what it supports. RFC 4271 section 4.2, RFC 5492, and the
 * RFC of each capability.
 */

import type { IpFamily } from "../../lib/net/ip-address.ts";
import { ByteReader } from "../wire/byte-reader.ts";
import { ByteWriter } from "../wire/byte-writer.ts";
import { tryDecode } from "../wire/decode-error.ts";
import { BgpError, NotificationReason } from "./notification-message.ts";

/** The fields and capabilities of an OPEN message. "Speaker" here means either end of a session. */
export interface OpenMessage {
  /** The four-octet autonomous system number (ASN). */
  readonly asn: number;
  /** The hold time that the sender proposes. With 0, the session has no hold timer. */
  readonly holdTimeSeconds: number;
  /** The BGP identifier, also called router ID: an IPv4 address as a number. */
  readonly identifier: number;
  /** The families of routes that the speaker accepts (RFC 4760). */
  readonly families: readonly IpFamily[];
  /** ASNs in the AS_PATH have four octets (RFC 6793). */
  readonly fourOctetAsn: boolean;
  /** An IPv4 route may have an IPv6 next hop (RFC 8950). */
  readonly extendedNextHop: boolean;
  /** Graceful restart (RFC 4724). Undefined without the capability. */
  readonly gracefulRestart: GracefulRestart | undefined;
}

/** The content of the graceful restart capability. RFC 4724 section 3. */
export interface GracefulRestart {
  /** The speaker has just restarted. */
  readonly isRestarting: boolean;
  /**
   * The restart time: how long the peer should keep the sender's routes after the connection has
   * ended. At most 4095.
   */
  readonly seconds: number;
}

const VERSION = 4;
/** The placeholder for a four-octet ASN in a two-octet field. RFC 6793 section 9. */
export const AS_TRANS = 23_456;
/** The highest ASN that fits into a two-octet field. */
export const MAX_TWO_OCTET_ASN = 0xffff;
const CAPABILITIES_PARAMETER = 2;
/** If the first parameter has this type, all lengths have two octets. RFC 9072 section 2. */
const EXTENDED_LENGTHS = 255;
/** Where the type of the first parameter is in the body. */
const FIRST_TYPE_OFFSET = 10;
const Capability = {
  multiprotocol: 1,
  routeRefresh: 2,
  extendedNextHop: 5,
  gracefulRestart: 64,
  fourOctetAsn: 65,
} as const;
/** The address family identifier (AFI) of each IP family. RFC 4760. */
export const AFI: Readonly<Record<IpFamily, number>> = { IPv4: 1, IPv6: 2 };
/** The subsequent address family identifier (SAFI) of unicast routes. RFC 4760. */
export const SAFI_UNICAST = 1;
const RESTART_FLAG = 0x8000;
const MAX_RESTART_SECONDS = 0x0fff;
const FORWARDING_PRESERVED = 0x80;
/** The size of the buffer for the capabilities in Herald's own OPEN, in bytes. */
const MAX_CAPABILITIES_LENGTH = 64;

/** Encodes the body of an OPEN message. With `isExtended`, it has the format of RFC 9072. */
export function encodeOpen(open: OpenMessage, { isExtended = false } = {}): Uint8Array {
  const capabilities = encodeCapabilities(open);
  const { length } = capabilities;
  const writer = new ByteWriter(16 + length)
    .u8(VERSION)
    .u16(open.asn > MAX_TWO_OCTET_ASN ? AS_TRANS : open.asn)
    .u16(open.holdTimeSeconds)
    .u32(open.identifier);
  if (isExtended) {
    writer
      .u8(EXTENDED_LENGTHS)
      .u8(EXTENDED_LENGTHS)
      .u16(3 + length);
    writer.u8(CAPABILITIES_PARAMETER).u16(length);
  } else {
    writer
      .u8(2 + length)
      .u8(CAPABILITIES_PARAMETER)
      .u8(length);
  }
  return writer.bytes(capabilities).finish();
}

/** Whether the body of an OPEN message has the two-octet lengths of RFC 9072. */
export function isExtendedOpen(body: Uint8Array): boolean {
  return body[FIRST_TYPE_OFFSET - 1] !== 0 && body[FIRST_TYPE_OFFSET] === EXTENDED_LENGTHS;
}

function encodeCapabilities({
  asn,
  families,
  extendedNextHop,
  gracefulRestart,
}: OpenMessage): Uint8Array {
  const writer = new ByteWriter(MAX_CAPABILITIES_LENGTH);
  for (const family of families) {
    writer.u8(Capability.multiprotocol).u8(4).u16(AFI[family]).u8(0).u8(SAFI_UNICAST);
  }
  writer.u8(Capability.routeRefresh).u8(0).u8(Capability.fourOctetAsn).u8(4).u32(asn);
  if (extendedNextHop) {
    writer.u8(Capability.extendedNextHop).u8(6).u16(AFI.IPv4).u16(SAFI_UNICAST).u16(AFI.IPv6);
  }
  if (gracefulRestart !== undefined) {
    const flags = gracefulRestart.isRestarting ? RESTART_FLAG : 0;
    writer
      .u8(Capability.gracefulRestart)
      .u8(2 + 4 * families.length)
      .u16(flags | gracefulRestart.seconds);
    // The kernel forwards without the speaker, so the routes stay valid while the speaker restarts.
    for (const family of families) {
      writer.u16(AFI[family]).u8(SAFI_UNICAST).u8(FORWARDING_PRESERVED);
    }
  }
  return writer.finish();
}

/**
 * Decodes the body of an OPEN message, and checks it in the order of RFC 4271 section 6.2.
 *
 * @throws BgpError for an unacceptable value, DecodeError for a wrong length
 */
export function decodeOpen(body: Uint8Array): OpenMessage {
  const reader = new ByteReader(body, { clause: "RFC 4271 section 4.2" });
  const version = reader.u8();
  if (version !== VERSION) {
    throw new BgpError(
      `the router speaks BGP version ${version}`,
      NotificationReason.unsupportedVersion,
    );
  }
  const asn = reader.u16();
  const holdTimeSeconds = reader.u16();
  if (holdTimeSeconds === 1 || holdTimeSeconds === 2) {
    throw new BgpError(
      `the router proposes an invalid hold time of ${holdTimeSeconds} s`,
      NotificationReason.unacceptableHoldTime,
    );
  }
  const identifier = reader.u32();
  if (identifier === 0) {
    throw new BgpError("the router's BGP identifier is 0.0.0.0", NotificationReason.badIdentifier);
  }
  const length = reader.u8();
  const isExtended = isExtendedOpen(body);
  if (isExtended) reader.skip(1);
  const parameters = reader.within(isExtended ? reader.u16() : length);
  const found: Capabilities = {
    families: undefined,
    fourOctetAsn: undefined,
    extendedNextHop: false,
    gracefulRestart: undefined,
  };
  while (parameters.remaining > 0) {
    const type = parameters.u8();
    const value = parameters.within(isExtended ? parameters.u16() : parameters.u8());
    if (type !== CAPABILITIES_PARAMETER) {
      throw new BgpError(
        `the router's OPEN has the unknown parameter ${type}`,
        NotificationReason.unsupportedParameter,
      );
    }
    readCapabilities(value, found);
  }
  // Without the multiprotocol capability, a peer accepts IPv4 only. RFC 4760 section 8.
  return {
    ...found,
    asn: found.fourOctetAsn ?? asn,
    holdTimeSeconds,
    identifier,
    families: found.families ?? ["IPv4"],
    fourOctetAsn: found.fourOctetAsn !== undefined,
  };
}

interface Capabilities {
  families: IpFamily[] | undefined;
  fourOctetAsn: number | undefined;
  extendedNextHop: boolean;
  gracefulRestart: GracefulRestart | undefined;
}

/** Reads a list of capabilities into `found`. They are optional, so a malformed one is skipped. */
function readCapabilities(list: ByteReader, found: Capabilities): void {
  while (list.remaining >= 2) {
    const code = list.u8();
    const length = list.u8();
    if (length > list.remaining) return;
    tryDecode(() => readCapability(code, list.within(length), found));
  }
}

/** Reads one capability into `found`. Unknown capabilities are ignored. RFC 5492 section 3. */
function readCapability(code: number, value: ByteReader, found: Capabilities): void {
  if (code === Capability.multiprotocol) {
    const afi = value.u16();
    value.skip(1);
    const isUnicast = value.u8() === SAFI_UNICAST;
    found.families = [
      ...(found.families ?? []),
      ...(["IPv4", "IPv6"] as const).filter((family) => isUnicast && AFI[family] === afi),
    ];
  } else if (code === Capability.fourOctetAsn) {
    found.fourOctetAsn = value.u32();
  } else if (code === Capability.extendedNextHop) {
    while (value.remaining > 0) {
      const afi = value.u16();
      const safi = value.u16();
      const nextHopAfi = value.u16();
      found.extendedNextHop ||=
        afi === AFI.IPv4 && safi === SAFI_UNICAST && nextHopAfi === AFI.IPv6;
    }
  } else if (code === Capability.gracefulRestart) {
    const flags = value.u16();
    found.gracefulRestart = {
      isRestarting: (flags & RESTART_FLAG) !== 0,
      seconds: flags & MAX_RESTART_SECONDS,
    };
  }
}
