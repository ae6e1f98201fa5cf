import { expect, test } from "vitest";
import type { LeaderIdentity } from "../../layer2/probe-token.ts";
import { beats, type NodeClaim, yieldsTo } from "./tie-break.ts";

const claim: NodeClaim = { node: "b", state: "leader", hasQuorum: false, term: 5 };

// Each loser is better by all later rules.
test.each<[string, Partial<NodeClaim>, Partial<NodeClaim>]>([
  ["a leader", {}, { state: "releasing", hasQuorum: true, term: 6, node: "a" }],
  ["a pending leader", { state: "pending" }, { state: "releasing", term: 6 }],
  ["a real claim", {}, { term: 0, hasQuorum: true, node: "a" }],
  ["the quorum", { hasQuorum: true }, { term: 6, node: "a" }],
  ["the higher term", { term: 6 }, { node: "a" }],
  [
    "the higher term of two releasing nodes",
    { state: "releasing", term: 6 },
    { state: "releasing" },
  ],
  ["the lower name", { node: "a" }, {}],
])("between members, %s wins", (_, winner, loser) => {
  expect(beats({ ...claim, ...winner }, { ...claim, ...loser })).toBe(true);
  expect(beats({ ...claim, ...loser }, { ...claim, ...winner })).toBe(false);
});

const identity: LeaderIdentity = { hasQuorum: false, isSynced: false, mac: "02" };

test.each<[string, Partial<LeaderIdentity>, Partial<LeaderIdentity>]>([
  ["a leader that is sure", {}, { isUnsure: true, hasQuorum: true, isSynced: true, mac: "01" }],
  ["the quorum", { hasQuorum: true }, { isSynced: true, mac: "01" }],
  ["the node that reaches the API server", { isSynced: true }, { mac: "01" }],
  ["the lower MAC address", { mac: "01" }, {}],
])("between leaders that know each other only from ARP, %s wins", (_, winner, loser) => {
  expect(yieldsTo({ ...identity, ...winner }, { ...identity, ...loser })).toBe(false);
  expect(yieldsTo({ ...identity, ...loser }, { ...identity, ...winner })).toBe(true);
});

test("a leader doesn't yield to its equal, but one of two with a quorum does", () => {
  const withQuorum = { ...identity, hasQuorum: true };
  expect(yieldsTo(identity, identity)).toBe(false);
  expect(yieldsTo(withQuorum, { ...withQuorum, mac: "01" })).toBe(true);
});
