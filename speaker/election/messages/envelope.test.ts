import { deflateRawSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { seededRandom } from "../../../lib/runtime/random-fake.ts";
import { Envelopes } from "./envelope.ts";
import type { Message } from "./message.ts";

const OLD = new Uint8Array(32).fill(1);
const NEW = new Uint8Array(32).fill(2);
const ping: Message = {
  sender: "node1",
  records: [{ node: "node2", incarnation: 3, state: "alive", isDown: false, version: 7 }],
  body: { kind: "ping", sequence: 5 },
};
const envelopes = (...keys: Uint8Array[]): Envelopes => new Envelopes(keys, seededRandom(1));

function list(count: number): Message {
  const claims = Array.from({ length: count }, (_, index) => ({
    address: `10.${index >> 16}.${(index >> 8) & 255}.${index & 255}`,
    state: "leader" as const,
    term: 1e12 + ((index * 7919) % 1e6),
  }));
  const update = { publisher: "node1", base: 0, version: 1, claims, removed: [] };
  return { sender: "node1", records: [], body: { kind: "update", update } };
}

/** What the last of the datagrams completes. */
function openAll(
  receiver: Envelopes,
  datagrams: readonly Uint8Array[],
  from = "192.0.2.1",
): unknown {
  return datagrams.map((datagram) => receiver.open(from, datagram)).at(-1);
}

describe("a key", () => {
  test("is needed by both, and the second one only decrypts", () => {
    const [datagram = OLD] = envelopes(OLD).pack(ping);
    expect(envelopes(OLD).open("", datagram)).toEqual(ping);
    expect(envelopes(NEW, OLD).open("", datagram)).toEqual(ping);
    expect(envelopes(NEW).open("", datagram)).toBe("otherKey");
    expect(envelopes().open("", datagram)).toBe("otherKey");
    expect(envelopes(OLD).open("", envelopes().pack(ping)[0] ?? OLD)).toBe("notEncrypted");
  });

  test("hides the content", () => {
    const textOf = (sender: Envelopes): string =>
      Buffer.concat(sender.pack(ping)).toString("latin1");
    expect(textOf(envelopes())).toContain("ping");
    expect(textOf(envelopes(OLD))).not.toContain("ping");
  });

  test("protects each byte", () => {
    const [datagram = OLD] = envelopes(OLD).pack(ping);
    for (let at = 2; at < datagram.length; at++) {
      const changed = Uint8Array.from(datagram);
      changed[at] = (changed[at] ?? 0) ^ 1;
      expect(envelopes(OLD).open("", changed)).toBe("otherKey");
    }
  });
});

test("an AES-GCM nonce is never zero or repeated, also between the parts of a message", () => {
  const sender = envelopes(OLD);
  const messages = [list(3_000), ...Array.from({ length: 500 }, () => ping)];
  const datagrams = messages.flatMap((message) => sender.pack(message));
  const nonces = datagrams.map((datagram) => Buffer.from(datagram.subarray(2, 14)));
  expect(nonces).not.toContainEqual(Buffer.alloc(12));
  // Each word varies, so all 96 bits count.
  for (const offset of [0, 4, 8]) {
    const words = new Set(nonces.map((nonce) => nonce.readUInt32BE(offset)));
    expect(words.size).toBe(datagrams.length);
  }
});

describe("a long message", () => {
  const datagrams = envelopes(OLD).pack(list(3_000));

  test("comes in parts that fit into a packet, in any order, and repeated", () => {
    expect(datagrams.length).toBeGreaterThan(5);
    expect(Math.max(...datagrams.map(({ length }) => length))).toBeLessThan(1_280 - 48);
    expect(
      openAll(envelopes(OLD), [
        ...datagrams.slice(1),
        ...datagrams.slice(1),
        ...datagrams.slice(0, 1),
      ]),
    ).toEqual(list(3_000));
  });

  test("isn't mixed with an earlier one that lacks a part", () => {
    const sender = envelopes(OLD);
    const parts = [
      ...sender.pack(list(3_001)).slice(0, -1),
      ...sender.pack(list(3_000)).toReversed(),
    ];
    expect(openAll(envelopes(OLD), parts)).toEqual(list(3_000));
  });

  test("that stays incomplete is forgotten when too many others come", () => {
    const receiver = envelopes(OLD);
    openAll(receiver, datagrams.slice(1));
    for (let other = 0; other < 32; other++) {
      openAll(receiver, datagrams.slice(1), `198.51.100.${other}`);
    }
    expect(receiver.open("192.0.2.1", datagrams[0] ?? OLD)).toBe("part");
  });
});

test("bytes that no speaker sends are refused", () => {
  expect(envelopes().open("", new Uint8Array(0))).toBe("malformed");
  expect(envelopes().open("", Uint8Array.of(0x48, 0, 1))).toBe("malformed");
  expect(envelopes().open("", Uint8Array.of(0x48, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0x7b))).toBe(
    "unknownMessage",
  );
});

test.each([
  ["another first byte", [0x49, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0x7b]],
  ["an unknown cipher", [0x48, 2]],
  ["no header", [0x48]],
  ["a part after the last", [0x48, 0, 0, 0, 0, 0, 0, 1, 0, 1, 0x7b]],
  ["257 parts", [0x48, 0, 0, 0, 0, 0, 0, 0, 1, 1, 0x7b]],
  ["a long part", [0x48, 0, 0, 0, 0, 0, 0, 0, 0, 2, ...new Uint8Array(1_151)]],
  ["broken compression", [0x48, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0xff]],
  ["3 MB of zeros", [0x48, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, ...deflateRawSync(Buffer.alloc(3e6))]],
])("a datagram with %s is malformed", (_, bytes) => {
  expect(envelopes().open("", Uint8Array.from(bytes))).toBe("malformed");
});

test("an encrypted datagram that is cut short is refused", () => {
  const [datagram = OLD] = envelopes(OLD).pack(ping);
  for (let length = 2; length < 32; length++) {
    expect(envelopes(OLD).open("", datagram.subarray(0, length))).toBe("otherKey");
  }
});
