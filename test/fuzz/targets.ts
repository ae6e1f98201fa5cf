/**
 * The fuzz targets: one per decoder for bytes from outside. A target starts with valid examples,
 * which the fuzzer changes. It throws an error, except DecodeError, if the decoder is wrong.
 */

import { isDeepStrictEqual } from "node:util";
import { parseIpAddress } from "../../lib/net/ip-address.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { decodeBfdPacket, encodeBfdPacket } from "../../speaker/bfd/bfd-packet.ts";
import { BfdSession } from "../../speaker/bfd/session.ts";
import { decodeAddressBinding } from "../../speaker/layer2/address-binding.ts";
import {
  ARP_FRAME_LENGTH,
  decodeArpPacket,
  encodeArpPacket,
} from "../../speaker/layer2/arp-packet.ts";
import { decodeNeighborMessage, encodeNeighborMessage } from "../../speaker/layer2/ndp-packet.ts";
import { answerSolicitation } from "../../speaker/layer2/ndp-responder.ts";
import {
  createProbeToken,
  decodeLeaderToken,
  encodeLeaderToken,
} from "../../speaker/layer2/probe-token.ts";
import { answerArp } from "../../speaker/layer2/responder.ts";
import {
  decodeHostAnswer,
  encodeHostCheck,
} from "../../speaker/packet-thread/host-check-frames.ts";
import { ByteReader } from "../../speaker/wire/byte-reader.ts";
import { parseMacAddress } from "../../speaker/wire/mac-address.ts";
import { loadVectors } from "../vectors/load.ts";
import { bgpTargets } from "./bgp-targets.ts";
import { electionTargets } from "./election-targets.ts";
import type { FuzzTarget } from "./fuzz-target.ts";
import { systemTargets } from "./system-targets.ts";

const OWN = parseMacAddress("02:00:00:00:00:0b");
const PROBE = createProbeToken(seededRandom(1));
const IDENTITY = { isSynced: true, hasQuorum: true, mac: OWN };
const TOKENS = [PROBE, encodeLeaderToken(PROBE, IDENTITY)];

function arpSeeds(): readonly Uint8Array[] {
  const frames = loadVectors("arp").map(({ bytes }) => bytes);
  const withTokens = TOKENS.flatMap((token) =>
    frames.map((bytes) => Uint8Array.of(...bytes.subarray(0, ARP_FRAME_LENGTH), ...token)),
  );
  return [...frames, ...withTokens];
}

function check(condition: boolean, what: string): void {
  if (!condition) throw new Error(what);
}

const ARP_HARDWARE_TYPE_LOW_BYTE = 15;

const arp: FuzzTarget = {
  name: "arp",
  seeds: arpSeeds,
  run(bytes) {
    const encoded = encodeArpPacket(decodeArpPacket(bytes));
    // The hardware type 6 (IEEE 802) is read as 1 (Ethernet).
    const expected = bytes.with(ARP_HARDWARE_TYPE_LOW_BYTE, 1);
    check(
      encoded.every((byte, index) => byte === expected[index]) &&
        encoded.length >= ARP_FRAME_LENGTH,
      "encoding what was decoded gives other bytes",
    );
  },
};

const responder: FuzzTarget = {
  name: "arp-responder",
  seeds: arpSeeds,
  run(bytes) {
    const output = answerArp(bytes, {
      mac: OWN,
      macFor: (address) => (address === "192.0.2.80" ? OWN : undefined),
      tokenFor: (address, probe) =>
        address === "192.0.2.80" ? encodeLeaderToken(probe, IDENTITY) : undefined,
    });
    check(
      output.kind === "dropped" || output.address === "192.0.2.80",
      "an answer for another address",
    );
  },
};

function ndpSeeds(): readonly Uint8Array[] {
  const frames = loadVectors("ndp").map(({ bytes }) => bytes);
  const address = parseIpAddress("fd09::b");
  const headers = {
    ethernetDestination: OWN,
    ethernetSource: parseMacAddress("02:00:00:00:00:0a"),
    source: parseIpAddress("fd09::a"),
    destination: address,
    target: address,
  };
  const flags = { fromRouter: false, solicited: true, override: true };
  const withTokens = TOKENS.flatMap((token) => [
    encodeNeighborMessage({ kind: "solicitation", ...headers, token }),
    encodeNeighborMessage({ kind: "advertisement", ...headers, ...flags, token }),
  ]);
  return [...frames, ...withTokens];
}

/**
 * The frame with a correct checksum, if it has room for one. Otherwise, the fuzzer would never get
 * past the checksum.
 */
function withValidChecksum(bytes: Uint8Array): Uint8Array {
  if (bytes.length < 78) return bytes;
  const frame = bytes.slice();
  frame.set([0, 0], 56);
  const message = frame.subarray(54, 54 + (frame[18] ?? 0) * 256 + (frame[19] ?? 0));
  let sum = message.length + 58;
  for (const part of [frame.subarray(22, 54), message]) {
    for (let index = 0; index < part.length; index += 2) {
      sum += (part[index] ?? 0) * 256 + (part[index + 1] ?? 0);
    }
  }
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  frame.set([(~sum >> 8) & 0xff, ~sum & 0xff], 56);
  return frame;
}

const ndp: FuzzTarget = {
  name: "ndp",
  seeds: ndpSeeds,
  run(bytes) {
    const decoded = decodeNeighborMessage(withValidChecksum(bytes));
    check(
      isDeepStrictEqual(decodeNeighborMessage(encodeNeighborMessage(decoded)), decoded),
      "encoding what was decoded gives another message",
    );
  },
};

const ndpResponder: FuzzTarget = {
  name: "ndp-responder",
  seeds: ndpSeeds,
  run(bytes) {
    const output = answerSolicitation(withValidChecksum(bytes), {
      mac: OWN,
      macFor: (address) => (address === "fd09::b" ? OWN : undefined),
      tokenFor: (address, probe) =>
        address === "fd09::b" ? encodeLeaderToken(probe, IDENTITY) : undefined,
    });
    if (output.kind !== "frame") return;
    const answer = decodeNeighborMessage(output.bytes);
    check(
      answer.kind === "advertisement" && answer.ethernetSource === OWN,
      "an answer for another address",
    );
  },
};

const addressBinding: FuzzTarget = {
  name: "address-binding",
  seeds: () => [...arpSeeds(), ...ndpSeeds()],
  run(bytes) {
    const claim =
      decodeAddressBinding(bytes, "IPv4") ?? decodeAddressBinding(withValidChecksum(bytes), "IPv6");
    const leader = decodeLeaderToken(claim?.token, PROBE);
    if (leader === undefined) return;
    const token = encodeLeaderToken(PROBE, leader);
    check(
      isDeepStrictEqual(token.subarray(0, 7), claim?.token?.subarray(0, 7)),
      "a leader without the magic and the inverted nonce",
    );
  },
};

const HOST_CHECKS = ["192.0.2.80", "fd09::b"].map((address) => ({
  address,
  // The host checks itself, so that its requests differ from answers in only a few bytes.
  source: parseIpAddress(address),
  target: parseIpAddress(address),
  sourcePort: 9,
  sequence: 2 ** 32 - 1,
}));

const hostAnswer: FuzzTarget = {
  name: "host-answer",
  seeds: () => HOST_CHECKS.flatMap((each) => encodeHostCheck(each, { from: OWN, to: OWN })),
  run(bytes) {
    const checkOf = (sender: string): (typeof HOST_CHECKS)[number] | undefined =>
      HOST_CHECKS.find(({ address }) => address === sender);
    const alive = decodeHostAnswer(bytes, checkOf);
    check(alive === undefined || checkOf(alive) !== undefined, "a host that wasn't checked");
  },
};

const bfd: FuzzTarget = {
  name: "bfd",
  seeds: () => loadVectors("bfd").map(({ bytes }) => bytes),
  run(bytes) {
    const decoded = decodeBfdPacket(bytes);
    check(
      isDeepStrictEqual(decodeBfdPacket(encodeBfdPacket(decoded)), decoded),
      "encoding what was decoded gives another packet",
    );
    const session = new BfdSession(
      {
        transmitIntervalMs: 50,
        receiveIntervalMs: 50,
        detectMultiplier: 3,
        passiveMode: false,
        minimumTtl: 255,
        discriminator: 1,
      },
      seededRandom(1),
    );
    const outputs = session.handle({ kind: "packet", packet: decoded, ttl: 255 }, 0);
    check(
      outputs.filter(({ kind }) => kind === "send").length <= 1,
      "more than one answer to a packet",
    );
  },
};

const plantedBug: FuzzTarget = {
  name: "planted-bug",
  seeds: arpSeeds,
  hasPlantedBug: true,
  run(bytes) {
    // A decoder with a typical bug: it doesn't check a length.
    const reader = new ByteReader(bytes, { clause: "planted bug" });
    reader.skip(18);
    const length = reader.u8();
    const table = new Uint8Array(16);
    check(table.subarray(0, length).length === length, "read past the end of a table");
  },
};

/** All fuzz targets, including those with a planted bug. */
export const targets: readonly FuzzTarget[] = [
  arp,
  responder,
  ndp,
  ndpResponder,
  addressBinding,
  hostAnswer,
  bfd,
  ...systemTargets,
  ...bgpTargets,
  ...electionTargets,
  plantedBug,
];
