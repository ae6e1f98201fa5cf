import { describe, expect, test } from "vitest";
import { type Condition, membershipOf } from "../context-fake.ts";
import type { MemberState, Rumor } from "../messages/message.ts";
import type { Membership, MergeResult } from "./membership.ts";

function rumor(node: string, state: MemberState, incarnation: number): Rumor {
  return { node, state, incarnation, isDown: false };
}

/** The node "c", which knows the member "a" with the incarnation 1. */
function knowing(a: Condition): { membership: Membership; events: string[] } {
  const events: string[] = [];
  const membership = membershipOf(
    "c",
    { a },
    {
      changed: ({ node, state }, before) => events.push(`${node}: ${before} to ${state}`),
      forgotten: (node) => events.push(`${node}: forgotten`),
    },
  );
  events.length = 0;
  return { membership, events };
}

describe("a rumor about another member", () => {
  test.each<[Condition, MemberState, number, MemberState, MergeResult]>([
    ["unseen", "alive", 1, "alive", "done"],
    ["suspect", "alive", 2, "alive", "done"],
    ["down", "alive", 2, "alive", "done"],
    ["alive", "left", 2, "left", "done"],
    // Only a new incarnation refutes.
    ["suspect", "alive", 1, "suspect", "done"],
    ["dead", "alive", 1, "dead", "verify"],
    ["left", "alive", 0, "left", "done"],
    // Only this node's failure detector accuses.
    ["alive", "suspect", 2, "alive", "done"],
    ["alive", "dead", 1, "alive", "verify"],
    ["alive", "dead", 0, "alive", "done"],
    ["dead", "dead", 2, "dead", "done"],
  ])("that is %s, as %s in incarnation %i: %s, %s", (before, said, incarnation, after, result) => {
    const { membership } = knowing(before);
    expect(membership.merge(rumor("a", said, incarnation))).toBe(result);
    expect(membership.get("a")).toMatchObject({ state: after, isDown: false });
  });

  test("is reported once, and passed on with its incarnation", () => {
    const { membership, events } = knowing("alive");
    membership.merge(rumor("a", "left", 2));
    membership.merge(rumor("a", "left", 2));
    expect(events).toEqual(["a: alive to left"]);
    expect(membership.rumorAbout("a")).toEqual(rumor("a", "left", 2));
  });

  test("adds no member", () => {
    const { membership } = knowing("alive");
    expect(membership.merge(rumor("x", "alive", 1))).toBe("done");
    expect(membership.rumorAbout("x")).toBeUndefined();
  });
});

test.each<["alive" | "left", MemberState, number, number, MergeResult]>([
  ["alive", "dead", 101, 102, "refuted"],
  ["alive", "suspect", 101, 102, "done"],
  ["alive", "alive", 500, 501, "refuted"],
  ["alive", "alive", 101, 101, "done"],
  ["alive", "dead", 100, 101, "done"],
  ["left", "dead", 101, 101, "done"],
])("a node that is %s in 101, but said to be %s in %i, goes on in %i: %s", (...row) => {
  const [state, said, incarnation, next, result] = row;
  const { membership } = knowing("alive");
  membership.announce(state);
  expect(membership.merge(rumor("c", said, incarnation))).toBe(result);
  expect(membership.rumorAbout("c")).toEqual(rumor("c", state, next));
});

describe("the API server's list", () => {
  test("adds members as dead, updates their addresses, and skips this node", () => {
    const { membership } = knowing("alive");
    expect([...membership.ring.after("c")]).toEqual(["a"]);
    membership.setListed(["a", "b", "c"].map((node) => ({ node, address: `new-${node}` })));
    expect([...membership.all()]).toMatchObject([
      { node: "a", address: "new-a", state: "alive" },
      { node: "b", address: "new-b", state: "dead", incarnation: 0, isDown: false },
    ]);
    expect([...membership.ring.after("c")]).toEqual(["a", "b"]);
  });

  test("removes a dead member at once", () => {
    const { membership, events } = knowing("dead");
    expect([...membership.ring.after("c")]).toEqual(["a"]);
    membership.setListed([]);
    expect(events).toEqual(["a: forgotten"]);
    expect([...membership.ring.after("c")]).toEqual([]);
  });

  test("removes another member only when it's dead", () => {
    const { membership, events } = knowing("left");
    membership.setListed([]);
    for (const member of membership.all()) membership.declare(member, "dead");
    expect(events).toEqual(["a: left to dead", "a: forgotten"]);
  });

  test("is cut at 5,000 members, the most that a message can name", () => {
    const { membership } = knowing("dead");
    const nodes = Array.from({ length: 5_010 }, (_, index) => (index === 0 ? "a" : `n${index}`));
    membership.setListed(nodes.map((node) => ({ node, address: "" })));
    expect(membership.size).toBe(5_000);
  });
});
