/** BFD control packets. RFC 5880 section 4.1. */

import { ByteReader } from "../wire/byte-reader.ts";
import { ByteWriter } from "../wire/byte-writer.ts";

/** The states of a session. The index of a state is its number in the packet. */
const STATES = ["AdminDown", "Down", "Init", "Up"] as const;
/** The state of a BFD session. RFC 5880 section 6.2. */
export type BfdState = (typeof STATES)[number];

/** Why the sender's session left the state Up. */
export const Diagnostic = {
  none: 0,
  detectionTimeExpired: 1,
  neighborSignaledDown: 3,
  administrativelyDown: 7,
} as const;

/** The fields of a BFD control packet, with the RFC's names. All intervals are in microseconds. */
export interface BfdPacket {
  readonly diagnostic: number;
  readonly state: BfdState;
  /** The sender requests a packet with `final` (a poll sequence, RFC 5880 section 6.5). */
  readonly poll: boolean;
  readonly final: boolean;
  readonly detectMultiplier: number;
  readonly myDiscriminator: number;
  /** The receiver's identifier for the session, or 0 if the sender doesn't know it yet. */
  readonly yourDiscriminator: number;
  readonly desiredMinTxInterval: number;
  readonly requiredMinRxInterval: number;
}

const VERSION = 1;
const PACKET_LENGTH = 24;
const FLAG = { poll: 0x20, final: 0x10, authentication: 0x04, multipoint: 0x01 } as const;
/** The Required Min Echo RX Interval that tells the peer that Herald has no echo function. */
const NO_ECHO = 0;

/**
 * Decodes a packet, and checks it in the order of RFC 5880 section 6.8.6. Herald's sessions have no
 * authentication.
 *
 * @throws DecodeError when a rule fails; the clause names the field.
 */
export function decodeBfdPacket(bytes: Uint8Array): BfdPacket {
  const clause = (field: string): string => `RFC 5880 section 6.8.6, ${field}`;
  const reader = new ByteReader(bytes, { clause: clause("Length") });
  const first = reader.u8();
  if (first >> 5 !== VERSION) throw reader.error(`version ${first >> 5}`, clause("Version"));
  const flags = reader.u8();
  const detectMultiplier = reader.u8();
  const length = reader.u8();
  if (length < PACKET_LENGTH || length > bytes.length) {
    throw reader.error(`length ${length} in a datagram of ${bytes.length} bytes`);
  }
  if (detectMultiplier === 0) throw reader.error("detection multiplier 0", clause("Detect Mult"));
  if ((flags & FLAG.multipoint) !== 0) {
    throw reader.error("the Multipoint bit is set", clause("Multipoint"));
  }
  const myDiscriminator = reader.u32();
  if (myDiscriminator === 0) {
    throw reader.error("no discriminator of the sender", clause("My Discriminator"));
  }
  const yourDiscriminator = reader.u32();
  const state = STATES[flags >> 6] ?? "AdminDown";
  if (yourDiscriminator === 0 && (state === "Init" || state === "Up")) {
    throw reader.error(`state ${state} without our discriminator`, clause("Your Discriminator"));
  }
  if ((flags & FLAG.authentication) !== 0) {
    throw reader.error("authentication isn't in use", clause("Authentication Present"));
  }
  return {
    diagnostic: first & 0x1f,
    state,
    poll: (flags & FLAG.poll) !== 0,
    final: (flags & FLAG.final) !== 0,
    detectMultiplier,
    myDiscriminator,
    yourDiscriminator,
    desiredMinTxInterval: reader.u32(),
    requiredMinRxInterval: reader.u32(),
  };
}

/** Encodes a packet. Shape: 24 bytes. */
export function encodeBfdPacket(packet: BfdPacket): Uint8Array {
  const flags = (packet.poll ? FLAG.poll : 0) | (packet.final ? FLAG.final : 0);
  return new ByteWriter(PACKET_LENGTH)
    .u8((VERSION << 5) | packet.diagnostic)
    .u8((STATES.indexOf(packet.state) << 6) | flags)
    .u8(packet.detectMultiplier)
    .u8(PACKET_LENGTH)
    .u32(packet.myDiscriminator)
    .u32(packet.yourDiscriminator)
    .u32(packet.desiredMinTxInterval)
    .u32(packet.requiredMinRxInterval)
    .u32(NO_ECHO)
    .finish();
}
