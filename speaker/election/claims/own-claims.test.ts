import { expect, test } from "vitest";
import { claimOf, SECOND_VIP, VIP } from "../context-fake.ts";
import { OwnClaims } from "./own-claims.ts";

const first = claimOf("leader");
const second = claimOf("leader", { address: SECOND_VIP });

function published(): OwnClaims {
  const own = new OwnClaims("c");
  own.set(first);
  own.publishFrom(5);
  return own;
}

test("nothing is published before the first whole list", () => {
  const own = new OwnClaims("c");
  own.set(first);
  own.setInfo({ isSynced: true });
  expect(own.hasChanges).toBe(false);
  expect(own.publishFrom(5)).toMatchObject({ base: 0, version: 5, claims: [first], removed: [] });
  expect(own.hasChanges).toBe(false);
});

test("several changes make one version, without the unchanged info", () => {
  const own = published();
  own.set(second);
  own.remove(VIP);
  expect(own.hasChanges).toBe(true);
  const update = { publisher: "c", base: 5, version: 6, claims: [second], removed: [VIP] };
  expect(own.nextUpdate()).toEqual(update);
  expect(own.hasChanges).toBe(false);
});

test("new info is a change", () => {
  const own = published();
  expect(own.setInfo({ hasQuorum: true })).toBe(true);
  expect(own.hasChanges).toBe(true);
  expect(own.nextUpdate().info).toMatchObject({ hasQuorum: true, isSynced: false });
  expect(own.hasChanges).toBe(false);
});

test("repeating what is known is no change", () => {
  const own = published();
  own.set({ ...first });
  own.remove(SECOND_VIP);
  expect(own.setInfo({ macs: [] })).toBe(false);
  expect(own.hasChanges).toBe(false);
});

test("no update has more than the 20,000 claims that a receiver accepts", () => {
  const own = published();
  for (let index = 0; index <= 20_000; index++) own.set({ ...first, address: String(index) });
  expect(own.fullUpdate().claims.length).toBe(20_000);
  expect(own.nextUpdate().claims.length).toBe(20_000);
  expect(own.nextUpdate().claims.length).toBe(1);
});
