import { expect, test } from "vitest";
import { addressesOf, macOf } from "../context-fake.ts";
import type { PeerInterface } from "../messages/message.ts";
import { SubnetChanges } from "./subnet-changes.ts";

function link(name: string, ...cidrs: string[]): PeerInterface {
  const addresses = addressesOf(...cidrs);
  return { name, mac: macOf("a"), addresses, hasIpv6: false, isSecondary: false };
}

const NUMBERED = link("br0", "10.0.0.1/24");
const UNNUMBERED = link("br0");
const SECONDARY = { ...link("br0", "10.0.0.1/24", "10.1.0.1/24"), isSecondary: true };

/** Node "a" has these interfaces, one list after the other. */
function changesOf(...history: PeerInterface[][]): SubnetChanges {
  const changes = new SubnetChanges();
  for (const [index, after] of history.entries()) {
    changes.record("a", { before: history[index - 1] ?? [], after }, 0);
  }
  return changes;
}

test.each<[string, PeerInterface[][]]>([
  ["another address in the same subnet", [[NUMBERED], [link("br0", "10.0.0.2/24")]]],
  ["a new link", [[], [NUMBERED]]],
  ["the end of a pod's interface", [[NUMBERED, link("cali1")], [NUMBERED]]],
  ["a loss that has been undone", [[NUMBERED], [UNNUMBERED], [NUMBERED]]],
])("nothing waits after %s", (_, history) => {
  expect(changesOf(...history).of("a")).toBeUndefined();
});

test.each<[string, PeerInterface[][]]>([
  ["two changes", [[NUMBERED], [UNNUMBERED], [link("br0", "10.1.0.1/24")]]],
  ["a new subnet that it shares with another interface", [[NUMBERED], [SECONDARY]]],
  ["the start of IPv6", [[NUMBERED], [{ ...NUMBERED, hasIpv6: true }]]],
  ["a link that returns without its address", [[NUMBERED], [], [UNNUMBERED]]],
])("the first addresses count after %s", (_, history) => {
  const change = changesOf(...history).of("a");
  expect(change).toMatchObject({ interfaces: [NUMBERED], lostLinks: [] });
});

test("a bridge without its uplink has lost its link, and not only its addresses", () => {
  const hostOnly = { ...UNNUMBERED, isHostOnly: true };
  const change = changesOf([NUMBERED], [hostOnly]).of("a");
  expect(change).toMatchObject({ interfaces: [hostOnly], lostLinks: [NUMBERED] });
});

test("another node's change extends the wait, also if it undoes an earlier one", () => {
  const changes = changesOf([NUMBERED], [UNNUMBERED]);
  changes.record("b", { before: [UNNUMBERED], after: [NUMBERED] }, 5_000);
  changes.record("b", { before: [NUMBERED], after: [UNNUMBERED] }, 10_000);
  changes.record("b", { before: [UNNUMBERED], after: [UNNUMBERED, link("cali1")] }, 20_000);
  expect([changes.expire(24_999), changes.expire(25_000)]).toEqual([false, true]);
  expect(changes.of("a")).toBeUndefined();
});
