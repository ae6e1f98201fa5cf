import { describe, expect, test } from "vitest";
import { seededRandom } from "../../../lib/runtime/random.ts";
import { Envelopes, MAX_INCOMPLETE, MAX_PART_BYTES } from "./envelope.ts";
import type { Message } from "./message.ts";

const [OLD, NEW] = [new Uint8Array(32).fill(1), new Uint8Array(32).fill(2)];
const heartbeat: Message = {
  sender: "node1",
  boot: 5,
  body: {
    kind: "heartbeat",
    isReady: true,
    digests: [{ publisher: "node2", boot: 3, version: 7 }],
  },
};
const envelopes = (...keys: Uint8Array[]): Envelopes => new Envelopes(keys, seededRandom(1));

function list(count: number): Message {
  const entries = Array.from({ length: count }, (_, index) => ({
    address: `10.${index >> 16}.${(index >> 8) & 255}.${index & 255}`,
    state: "claim" as const,
    term: 1e12 + ((index * 7919) % 1e6),
  }));
  const facts = { ready: true, fresh: true, inMajority: true, stations: [] };
  return {
    sender: "node1",
    boot: 5,
    body: {
      kind: "update",
      update: {
        publisher: "node1",
        boot: 5,
        version: 1,
        facts,
        isWhole: true,
        entries,
        removed: [],
      },
    },
  };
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
    const [datagram = OLD] = envelopes(OLD).pack(heartbeat);
    expect(envelopes(OLD).open("", datagram)).toEqual(heartbeat);
    expect(envelopes(NEW, OLD).open("", datagram)).toEqual(heartbeat);
    expect(envelopes(NEW).open("", datagram)).toBe("otherKey");
    expect(envelopes().open("", datagram)).toBe("otherKey");
    expect(envelopes(OLD).open("", envelopes().pack(heartbeat)[0] ?? OLD)).toBe("notEncrypted");
  });

  test("protects each byte", () => {
    const [datagram = OLD] = envelopes(OLD).pack(heartbeat);
    for (let at = 2; at < datagram.length; at++) {
      const changed = Uint8Array.from(datagram);
      changed[at] = (changed[at] ?? 0) ^ 1;
      expect(envelopes(OLD).open("", changed)).toBe("otherKey");
    }
  });
});

describe("a long message", () => {
  const datagrams = envelopes(OLD).pack(list(3_000));

  test("comes in parts that fit into a packet, in any order, and repeated", () => {
    expect(datagrams.length).toBeGreaterThan(5);
    expect(Math.max(...datagrams.map(({ length }) => length))).toBeLessThan(MAX_PART_BYTES + 50);
    expect(
      openAll(envelopes(OLD), [
        ...datagrams.slice(1),
        ...datagrams.slice(1),
        ...datagrams.slice(0, 1),
      ]),
    ).toEqual(list(3_000));
  });

  test("that stays incomplete is forgotten when too many others come", () => {
    const receiver = envelopes(OLD);
    openAll(receiver, datagrams.slice(1));
    for (let other = 0; other < MAX_INCOMPLETE; other++) {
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
