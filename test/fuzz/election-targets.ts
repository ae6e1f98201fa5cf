/** Fuzz targets for the messages between speakers. */

import { isDeepStrictEqual } from "node:util";
import { Envelopes } from "../../speaker/election/messages/envelope.ts";
import type { Body, Claim } from "../../speaker/election/messages/message.ts";
import { ByteReader } from "../../speaker/wire/byte-reader.ts";
import { DecodeError } from "../../speaker/wire/decode-error.ts";
import { parseMacAddress } from "../../speaker/wire/mac-address.ts";
import type { FuzzTarget } from "./fuzz-target.ts";

const BOOT = 1_800_000_000_000;
const LARGE_LIST = 24;

function check(condition: boolean, what: string): void {
  if (!condition) throw new Error(what);
}

function claimUpdate(count: number): Body {
  const states: readonly Claim["state"][] = ["pending", "leader", "releasing", "conflict"];
  const claims = Array.from({ length: count }, (_, index) => ({
    address: index % 5 === 4 ? `fd00::${index + 1}` : `192.0.2.${index}`,
    state: states[index % states.length] ?? "leader",
    term: BOOT + index,
    successor: [undefined, "node-b", "node-ç"][index % 3],
  }));
  const mac = parseMacAddress("02:00:00:00:00:01");
  const eth0 = {
    name: "eth0",
    mac,
    addresses: [{ address: "192.0.2.1", prefixLength: 24 }],
    hasIpv6: true,
    isSecondary: false,
  };
  const info = {
    isSynced: false,
    hasQuorum: true,
    isStopping: false,
    interfaces: [eth0],
    macs: [mac],
  };
  const removed = ["192.0.2.250", "fd00::ff"];
  return {
    kind: "update",
    update: { publisher: "node-a", base: 1, version: 2, info, claims, removed },
  };
}

function seeds(): readonly Uint8Array[] {
  const records = [
    { node: "node-a", incarnation: BOOT, state: "alive", isDown: false, version: 4 },
  ] as const;
  const bodies: readonly Body[] = [
    { kind: "ping", sequence: BOOT, origin: "node-c" },
    { kind: "pingReq", sequence: BOOT, target: "node-c" },
    { kind: "ack", sequence: BOOT, target: "node-a", digest: 7 },
    { kind: "gossip", wantsReply: true },
    { kind: "pull", publishers: ["node-b"] },
    claimUpdate(0),
    claimUpdate(6),
    claimUpdate(LARGE_LIST),
  ];
  return bodies.flatMap((body) => envelopes().pack({ sender: "node-a", records, body }));
}

function envelopes(): Envelopes {
  return new Envelopes([], { next: () => 0.5 });
}

const message: FuzzTarget = {
  name: "speaker-message",
  seeds,
  run(bytes) {
    const decoded = envelopes().open("192.0.2.1", bytes);
    if (decoded === "malformed") {
      throw new DecodeError(decoded, { offset: 0, clause: "message between speakers" });
    }
    // Any other string is a reason to skip a valid datagram, such as one of a later version.
    if (typeof decoded === "string") return;
    const [again = bytes] = envelopes().pack(decoded);
    check(
      isDeepStrictEqual(envelopes().open("192.0.2.1", again), decoded),
      "encoding what was decoded gives another message",
    );
  },
};

const plantedBug: FuzzTarget = {
  name: "planted-bug-speaker-message",
  seeds,
  hasPlantedBug: true,
  run(bytes) {
    // A decoder that looks up the type by its number, and doesn't check whether it exists.
    const reader = new ByteReader(bytes, { clause: "planted bug" });
    reader.skip(1);
    const kinds = [1, 2, 3, 4];
    const kind = kinds[reader.u8()];
    check(kind !== undefined, "the index is out of range");
  },
};

/** The fuzz target for the decoder of the speakers' messages, and one with a planted bug. */
export const electionTargets: readonly FuzzTarget[] = [message, plantedBug];
