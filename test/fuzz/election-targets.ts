/** Fuzz targets for the messages between speakers: all types, complete lists, and changes of lists. */

import { isDeepStrictEqual } from "node:util";
import type { ClaimEntry } from "../../speaker/election/claims/claims-protocol.ts";
import { Envelopes } from "../../speaker/election/membership/envelope.ts";
import type { Body } from "../../speaker/election/membership/message.ts";
import { ByteReader } from "../../speaker/wire/byte-reader.ts";
import { DecodeError } from "../../speaker/wire/decode-error.ts";
import type { FuzzTarget } from "./fuzz-target.ts";

const BOOT = 1_800_000_000_000;
const LARGE_LIST = 24;

function check(holds: boolean, what: string): void {
  if (!holds) throw new Error(what);
}

function list(count: number): Body {
  const states: readonly ClaimEntry["state"][] = ["claim", "releasing", "inUse"];
  const entries = Array.from({ length: count }, (_, index) => ({
    address: index % 5 === 4 ? `fd00::${index + 1}` : `192.0.2.${index}`,
    state: states[index % states.length] ?? "claim",
    term: BOOT + index,
    successor: [undefined, "node-b", "node-ç"][index % 3],
  }));
  const facts = {
    ready: true,
    fresh: false,
    inMajority: true,
    stations: [
      {
        name: "eth0",
        mac: "02:00:00:00:00:01",
        addresses: ["192.0.2.1/24"],
        hasIpv6: true,
        isSecondary: false,
      },
    ],
  };
  return {
    kind: "update",
    update: {
      publisher: "node-a",
      boot: BOOT,
      facts,
      isWhole: count > 20,
      version: 2,
      entries,
      removed: ["192.0.2.250", "fd00::ff"],
    },
  };
}

function seeds(): readonly Uint8Array[] {
  const digest = { publisher: "node-a", boot: BOOT, version: 4 };
  const bodies: readonly Body[] = [
    { kind: "heartbeat", isReady: false, digests: [digest] },
    { kind: "heartbeat", isReady: true, digests: [digest, { ...digest, publisher: "node-c" }] },
    { kind: "report", about: "node-b", boot: BOOT, class: "silent" },
    { kind: "pull", publisher: "node-b" },
    list(0),
    list(6),
    list(LARGE_LIST),
  ];
  return bodies.flatMap((body) => envelopes().pack({ sender: "node-a", boot: BOOT, body }));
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
    // Messages of a later version are skipped.
    if (typeof decoded === "string") return;
    const [again = bytes] = envelopes().pack(decoded);
    check(
      isDeepStrictEqual(envelopes().open("192.0.2.1", again), decoded),
      "encoding what was decoded gives another message",
    );
  },
};

const canary: FuzzTarget = {
  name: "canary-speaker-message",
  seeds,
  isCanary: true,
  run(bytes) {
    // A decoder that looks up the type by its number, and doesn't check whether it exists.
    const reader = new ByteReader(bytes, { clause: "canary" });
    reader.skip(1);
    const kinds = [1, 2, 3, 4];
    const kind = kinds[reader.u8()];
    check(kind !== undefined, "used an index that nothing stands behind");
  },
};

export const electionTargets: readonly FuzzTarget[] = [message, canary];
