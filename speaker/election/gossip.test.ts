import { describe, expect, test } from "vitest";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { addressOf, claimOf, infoOf, type Peer, contextOf, VIP } from "./context-fake.ts";
import { Gossip } from "./gossip.ts";
import type { Member } from "./membership/membership.ts";
import { Envelopes } from "./messages/envelope.ts";
import type { ClaimsUpdate, MemberRecord, Message } from "./messages/message.ts";
import { PROFILES } from "./timing.ts";
import type { VipContext } from "./vip/vip-context.ts";

/** The gossip of the live node "c", which has the incarnation 101. */
class Node {
  readonly around: VipContext;
  readonly gossip: Gossip;
  readonly verified: string[] = [];
  readonly #sent: (Message & { to: string })[] = [];

  constructor(peers: Record<string, Peer> = { a: {}, b: {} }) {
    const envelopes = new Envelopes([], seededRandom(1));
    this.around = contextOf({ peers });
    this.around.membership.announce("alive");
    this.gossip = new Gossip({
      declaredDead: () => {},
      ...this.around,
      envelopes,
      profile: PROFILES.default,
      emit: (output) => {
        if (output.kind !== "datagram") return;
        const message = envelopes.open("", output.bytes);
        if (typeof message !== "string") this.#sent.push({ ...message, to: output.to });
      },
      verify: ({ node }) => this.verified.push(node),
    });
  }

  member(node = "a"): Member {
    const member = this.around.membership.get(node);
    if (member === undefined) throw new Error(`${node} isn't a member.`);
    return member;
  }

  /** The messages since the last call. */
  sent(): (Message & { to: string })[] {
    return this.#sent.splice(0);
  }

  /** The nodes whose records travel with the next probe. */
  probe(node = "a", about = ""): string | undefined {
    this.gossip.send(
      this.member(node),
      { kind: "ping", sequence: 1 },
      this.gossip.recordsAbout(about),
    );
    return this.sent()[0]
      ?.records.map((each) => each.node)
      .join("");
  }
}

function record(node: string, change: Partial<MemberRecord> = {}): MemberRecord {
  return { node, incarnation: 1, state: "alive", isDown: false, version: 1, ...change };
}

function listOf(publisher: string, version: number, base = 0): ClaimsUpdate {
  const claims = [claimOf("leader")];
  return { publisher, base, version, info: infoOf(publisher), claims, removed: [] };
}

function healthy(nodes: Iterable<string>): Record<string, Peer> {
  return Object.fromEntries([...nodes].map((node) => [node, {}]));
}

const pullOfB = { to: addressOf("a"), body: { kind: "pull", publishers: ["b"] } };

describe("a probe", () => {
  test("tells an accused receiver about it, but names no member that was never seen", () => {
    const node = new Node({ a: {}, b: { state: "suspect" }, d: { state: "unseen" } });
    expect(["a", "b", "d"].map((to) => node.probe(to))).toEqual(["c", "cb", "c"]);
    expect(node.probe("a", "b")).toBe("cb");
  });
});

describe("a record", () => {
  test("that calls another member dead is verified", () => {
    const node = new Node();
    node.gossip.merge(node.member(), [record("a"), record("b", { state: "dead" })], 0);
    expect(node.verified).toEqual(["b"]);
    expect(node.sent()).toEqual([]);
  });

  test("that calls this node dead is refuted to all members", () => {
    const node = new Node({ a: {}, b: { state: "dead" } });
    node.gossip.merge(
      node.member(),
      [record("c", { state: "dead", incarnation: 101, version: 0 })],
      0,
    );
    const records = [{ node: "c", state: "alive", incarnation: 102 }];
    const body = { kind: "gossip", wantsReply: false };
    expect(node.sent()).toMatchObject([
      { to: addressOf("a"), records, body },
      { to: addressOf("b"), records, body },
    ]);
  });

  test("with a new version causes a pull from its sender, at most every 100 ms", () => {
    const node = new Node();
    const pulls = [0, 99, 100].map((now) => {
      node.gossip.merge(node.member(), [record("b", { version: 2 })], now);
      return node.sent();
    });
    expect(pulls).toMatchObject([[pullOfB], [], [pullOfB]]);
  });

  test("causes a pull from another member also just after one from its own node", () => {
    const node = new Node();
    for (const from of ["b", "a"]) {
      node.gossip.merge(node.member(from), [record("b", { version: 2 })], 0);
    }
    expect(node.sent()).toHaveLength(2);
  });

  test("of a dead or unknown node causes no pull", () => {
    const node = new Node({ a: {}, b: { state: "dead" } });
    node.gossip.merge(node.member(), [record("b", { version: 2 }), record("x")], 0);
    expect(node.sent()).toEqual([]);
  });
});

describe("this node's claims", () => {
  test("go to all members as changes, also to dead ones", () => {
    const node = new Node({ a: {}, b: { state: "dead" } });
    node.gossip.publishAbove(10);
    expect(node.sent()[0]).toMatchObject({
      records: [{ node: "c", version: 0 }],
      body: { update: { version: 11 } },
    });
    expect(node.gossip.hasWork).toBe(false);
    node.around.own.set(claimOf("leader"));
    expect(node.gossip.hasWork).toBe(true);
    node.gossip.flush();
    node.gossip.flush();
    const body = { kind: "update", update: { base: 11, version: 12 } };
    expect(node.sent()).toMatchObject([{ body }, { body }]);
  });

  test("are first pulled from the others, and the newest list counts", () => {
    const node = new Node();
    node.gossip.merge(node.member(), [record("c", { version: 7 })], 0);
    expect(node.sent()).toMatchObject([{ body: { kind: "pull", publishers: ["c"] } }]);
    for (const version of [6, 7, 5]) node.gossip.update(node.member(), listOf("c", version), 0);
    expect(node.gossip.previousSpeakersClaims?.version).toBe(7);
    expect(node.around.peers.on(VIP)).toBeUndefined();
  });

  test("overtake those of an earlier process whose clock was ahead", () => {
    const node = new Node();
    node.gossip.publishAbove(10);
    node.sent();
    node.gossip.merge(node.member(), [record("c", { version: 11 })], 0);
    expect(node.sent()).toEqual([]);
    node.gossip.merge(
      node.member(),
      [record("c", { version: 50 }), record("b", { version: 90 })],
      0,
    );
    expect(node.around.own.version).toBe(51);
  });
});

describe("the claims of another node", () => {
  test("are applied, unless they are old", () => {
    const node = new Node();
    for (const version of [5, 4]) node.gossip.update(node.member(), listOf("b", version), 0);
    expect(node.around.peers.versionOf("b")).toBe(5);
    expect(node.sent()).toEqual([]);
  });

  test("are pulled after a gap", () => {
    const node = new Node();
    node.gossip.update(node.member(), listOf("b", 3, 2), 0);
    expect(node.sent()).toMatchObject([pullOfB]);
  });

  test("are sent once to a member that pulls them, like this node's own", () => {
    const node = new Node();
    node.gossip.pulled(node.member(), ["c"]);
    node.gossip.flush();
    node.around.own.publishFrom(1);
    node.gossip.pulled(node.member(), ["b", "b", "unknown"]);
    node.gossip.pulled(node.member(), ["c"]);
    node.gossip.flush();
    const sentLists = ["b", "c"].map((publisher) => ({ body: { update: { publisher, base: 0 } } }));
    expect(node.sent()).toMatchObject(sentLists);
    expect(node.gossip.hasWork).toBe(false);
  });

  test("are sent 16 at a time", () => {
    const peers = healthy("adefghijklmnopqrstuv");
    const node = new Node(peers);
    node.gossip.pulled(node.member(), Object.keys(peers));
    node.gossip.flush();
    expect(node.sent()).toHaveLength(16);
    expect(node.gossip.hasWork).toBe(true);
    node.gossip.flush();
    expect(node.sent()).toHaveLength(4);
  });
});

describe("push-pull", () => {
  test("begins with a live member whose digest differs, at most every 200 ms", () => {
    const node = new Node({ a: {}, b: { state: "left" } });
    const compare = (member: string, digest: number, now: number): Message[] => {
      node.gossip.compare(node.member(member), digest, now);
      return node.sent();
    };
    const records = [{ node: "c" }, { node: "a" }, { node: "b" }];
    const push = { body: { kind: "gossip", wantsReply: true }, records };
    expect(compare("a", node.gossip.digest, 0)).toEqual([]);
    expect(compare("b", 1, 0)).toEqual([]);
    expect([0, 199, 200].map((now) => compare("a", 1, now))).toMatchObject([[push], [], [push]]);
  });

  test("comes in messages of 100 records, and only the first wants a reply", () => {
    const node = new Node(
      healthy(["a", ...Array.from({ length: 198 }, (_, index) => `n${index}`)]),
    );
    node.gossip.push(node.member(), true);
    expect(node.sent().map(({ body, records }) => [body, records.length])).toEqual([
      [{ kind: "gossip", wantsReply: true }, 100],
      [{ kind: "gossip", wantsReply: false }, 100],
    ]);
  });

  test("has a digest of incarnations and versions, without dead members", () => {
    const digestOf = ({ gossip }: Node): number => {
      gossip.updateDigest();
      return gossip.digest;
    };
    const node = new Node({ a: {}, b: { state: "dead" } });
    const first = digestOf(node);
    expect([digestOf(node), digestOf(new Node({ a: {} }))]).toEqual([first, first]);
    node.gossip.update(node.member(), listOf("a", 2), 0);
    const second = digestOf(node);
    node.around.membership.merge(record("a", { incarnation: 2 }));
    expect(new Set([first, second, digestOf(node)]).size).toBe(3);
  });
});
