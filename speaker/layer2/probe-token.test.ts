import { expect, test } from "vitest";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import {
  createProbeToken,
  decodeLeaderToken,
  encodeLeaderToken,
  readToken,
} from "./probe-token.ts";

const hex = (text: string): Uint8Array =>
  Uint8Array.from(Buffer.from(text.replaceAll(" ", ""), "hex"));

const PROBE = hex("4865 0102030405 00 000000000000");
const LEADER = { isSynced: true, hasQuorum: true, mac: "02:00:00:00:00:0a" };

test("a leader returns the magic, the inverted nonce, its flags, and its MAC address", () => {
  const expected = hex("4865 fefdfcfbfa 03 02000000000a");
  expect(encodeLeaderToken(PROBE, LEADER)).toEqual(expected);
});

test.each([true, false])("the prober reads the leader's identity, with quorum %s", (hasQuorum) => {
  const leader = { ...LEADER, isSynced: !hasQuorum, hasQuorum };
  expect(decodeLeaderToken(encodeLeaderToken(PROBE, leader), PROBE)).toEqual(leader);
});

test("a reflected token, or the reply to another speaker's probe, names no leader", () => {
  const own = createProbeToken(seededRandom(1));
  const other = createProbeToken(seededRandom(2));
  expect(decodeLeaderToken(own, own)).toBeUndefined();
  expect(decodeLeaderToken(encodeLeaderToken(other, LEADER), own)).toBeUndefined();
});

test("padding without the magic, or with a part of a token, has no token", () => {
  expect(readToken(Uint8Array.of(...PROBE, 0, 0, 0, 0))).toEqual(PROBE);
  expect(readToken(new Uint8Array(18))).toBeUndefined();
  expect(readToken(PROBE.subarray(0, -1))).toBeUndefined();
});
