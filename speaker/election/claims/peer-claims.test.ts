import { describe, expect, test } from "vitest";
import { claimOf, infoOf, SECOND_VIP, VIP, macOf } from "../context-fake.ts";
import type { ClaimsUpdate } from "../messages/message.ts";
import { PeerClaims } from "./peer-claims.ts";

const first = claimOf("leader");
const second = claimOf("pending", { address: SECOND_VIP });
const info = infoOf("a");
const whole: ClaimsUpdate = {
  publisher: "a",
  base: 0,
  version: 5,
  info,
  claims: [first],
  removed: [],
};
const changes = { publisher: "a", base: 5, version: 6, claims: [second], removed: [] };

/** A copy of `whole`, and the events since then. */
function copy(): { peers: PeerClaims; events: string[] } {
  const events: string[] = [];
  const peers = new PeerClaims({
    claimChanged: (address, claim) => events.push(`${address} ${claim?.state ?? "gone"}`),
    infoChanged: (node) => events.push(`info of ${node}`),
    quorumChanged: (node) => events.push(`quorum of ${node}`),
  });
  peers.apply(whole);
  events.length = 0;
  return { peers, events };
}

describe("an update", () => {
  test("with a whole list replaces the copy", () => {
    const { peers, events } = copy();
    const info = { ...infoOf("a"), isSynced: false };
    expect(peers.apply({ ...whole, version: 9, info, claims: [second] })).toBe(true);
    expect(events).toEqual([`${VIP} gone`, `${SECOND_VIP} pending`, "info of a"]);
    expect(peers.on(VIP)).toBeUndefined();
    expect(peers.on(SECOND_VIP)).toEqual(new Map([["a", second]]));
  });

  test("that changes only the quorum says so", () => {
    const { peers, events } = copy();
    peers.apply({ ...changes, claims: [], info: { ...infoOf("a"), hasQuorum: false } });
    expect(events).toEqual(["quorum of a"]);
  });

  test("with changes keeps the rest", () => {
    const { peers, events } = copy();
    expect(peers.apply({ ...changes, removed: ["10.9.9.9"] })).toBe(true);
    expect(events).toEqual([`${SECOND_VIP} pending`]);
    expect(peers.fullUpdate("a")).toEqual({ ...whole, version: 6, claims: [first, second] });
    expect([...peers.addressesOf("a")]).toEqual([VIP, SECOND_VIP]);
  });

  test("removes only the claim of its publisher", () => {
    const { peers } = copy();
    peers.apply({ ...whole, publisher: "b" });
    peers.apply({ ...changes, removed: [VIP] });
    expect(peers.on(VIP)).toEqual(new Map([["b", first]]));
  });

  test.each<[string, ClaimsUpdate]>([
    ["after a gap", { ...changes, base: 6, version: 7 }],
    ["without any info of the node", { ...changes, publisher: "b", base: 0 }],
  ])("is refused %s", (_, update) => {
    const { peers, events } = copy();
    expect(peers.apply(update)).toBe(false);
    expect(events).toEqual([]);
  });
});

test("a copy lacks only higher versions", () => {
  const { peers } = copy();
  expect([4, 5, 6].map((version) => peers.lacks("a", version, true))).toEqual([false, false, true]);
  expect([0, 1].map((version) => peers.lacks("b", version, true))).toEqual([false, true]);
});

describe("the claims of a dead member", () => {
  test("end, and aren't passed on or changed", () => {
    const { peers, events } = copy();
    peers.dropClaims("a");
    expect(events).toEqual([`${VIP} gone`]);
    expect(peers.versionOf("a")).toBe(0);
    expect([peers.fullUpdate("a"), peers.fullUpdate("unknown")]).toEqual([undefined, undefined]);
    expect(peers.apply(changes)).toBe(false);
  });

  test("are wanted again only if it serves again", () => {
    const { peers } = copy();
    peers.dropClaims("a");
    expect(peers.lacks("a", 5, false)).toBe(false);
    expect(peers.lacks("a", 5, true)).toBe(true);
  });
});

test("only the MAC addresses of a forgotten member remain", () => {
  const { peers } = copy();
  peers.forget("a");
  expect(peers.infoOf("a")).toBeUndefined();
  expect(peers.on(VIP)).toBeUndefined();
  expect(peers.nodeOfMac(macOf("a"))).toBe("a");
});
