/** How one speaker answers the messages of others, and what it tells them on its own. */
import { describe, expect, test } from "vitest";
import { FakeCluster } from "./cluster-fake.ts";
import { addressOf, claimOf, infoOf, VIP } from "./context-fake.ts";
import { Envelopes } from "./messages/envelope.ts";
import type { Body, MemberRecord, Message } from "./messages/message.ts";

const envelopes = new Envelopes([], { next: () => 0 });
const gossip = { kind: "gossip", wantsReply: false } as const;

function record(node: string, change: Partial<MemberRecord> = {}): MemberRecord {
  return { node, incarnation: 1, state: "alive", isDown: false, version: 0, ...change };
}

/** Only the speaker "a" is real. The test plays the other nodes. */
class Speaker {
  readonly cluster: FakeCluster;

  /** At 0 ms, the speaker has started, and knows that the others are alive. */
  constructor(others = "bc") {
    this.cluster = new FakeCluster(`a${others}`).start("a");
    const records = others.split("").map((node) => record(node));
    this.receive("b", gossip, records);
    this.cluster.runUntil(0);
  }

  /** Returns the messages that the speaker sends at once. */
  receive(sender: string, body: Body, records: MemberRecord[] = []): (Message & { to: string })[] {
    this.cluster.forgetOutputs();
    for (const bytes of envelopes.pack({ sender, records, body })) {
      this.cluster.tell("a", { kind: "datagram", from: addressOf(sender), bytes });
    }
    return this.sent();
  }

  sent(): (Message & { to: string })[] {
    return sentIn(this.cluster);
  }
}

function sentIn(cluster: FakeCluster): (Message & { to: string })[] {
  return cluster.outputs("datagram").flatMap(({ to, bytes }) => {
    const message = envelopes.open("", bytes);
    return typeof message === "string" ? [] : [{ ...message, to }];
  });
}

test("a datagram with a forged source address is answered at the sender's listed address", () => {
  const speaker = new Speaker();
  speaker.cluster.forgetOutputs();
  for (const bytes of envelopes.pack({
    sender: "b",
    records: [],
    body: { kind: "ping", sequence: 1 },
  })) {
    speaker.cluster.tell("a", { kind: "datagram", from: "192.0.2.66", bytes });
  }
  expect(speaker.sent().map(({ to }) => to)).toEqual([addressOf("b")]);
});

describe("a relay", () => {
  test("probes the target, and passes on what it's accused of", () => {
    const accusation = record("c", { state: "suspect" });
    const request = { kind: "pingReq", sequence: 7, target: "c" } as const;
    const speaker = new Speaker();
    expect(speaker.receive("b", request, [record("b"), accusation, accusation])).toMatchObject([
      {
        to: addressOf("c"),
        body: { kind: "ping", sequence: 7, origin: "b" },
        records: [{ node: "a" }, accusation],
      },
    ]);
    expect(speaker.receive("b", { ...request, target: "unknown" })).toEqual([]);
  });

  test("returns the acknowledgement to its origin", () => {
    const ack = { kind: "ack", sequence: 7, target: "c", digest: 1 } as const;
    const sent = new Speaker().receive("c", { ...ack, origin: "b" });
    expect(sent).toMatchObject([{ to: addressOf("b"), body: { sequence: 7, target: "c" } }]);
    expect(sent[0]?.body).not.toHaveProperty("origin");
  });

  test.each([{ target: "c", origin: "unknown" }, { target: "unknown" }])("ignores %o", (names) => {
    expect(new Speaker().receive("c", { kind: "ack", sequence: 1, digest: 1, ...names })).toEqual(
      [],
    );
  });
});

describe("push-pull", () => {
  test("begins when an acknowledgement has another digest, and is answered once", () => {
    const speaker = new Speaker();
    const ack = { kind: "ack", sequence: 1, target: "b", digest: 0 } as const;
    expect(speaker.receive("b", ack)).toMatchObject([{ body: { ...gossip, wantsReply: true } }]);
    expect(speaker.receive("b", { ...gossip, wantsReply: true })).toMatchObject([{ body: gossip }]);
    expect(speaker.receive("b", gossip)).toEqual([]);
  });

  test("doesn't happen in a quiet cluster", () => {
    const kinds = sentIn(FakeCluster.settled("abc").runUntil(3_300)).map(({ body }) => body.kind);
    expect(new Set(kinds)).toEqual(new Set(["ping", "ack"]));
  });
});

describe("a rumor", () => {
  test("of a death is sent to all members by an observer, but not by those that verify it", () => {
    const others = "bcdefghijklmnopqrst";
    const speaker = new Speaker(others);
    const probed = new Set(speaker.sent().map(({ to }) => to));
    const nodes = others.split("");
    const dead = nodes.map((node) => record(node, { state: "dead", isDown: true }));
    const broadcasts = (): Message[] => speaker.sent().filter(({ body }) => body.kind === "gossip");
    speaker.receive("b", gossip, dead);
    for (const node of nodes) speaker.cluster.powerOff(node);
    expect(speaker.cluster.runUntil(20).outputs("nodeDown")).toHaveLength(19 - probed.size);
    expect(broadcasts()).toEqual([]);
    speaker.cluster.runUntil(940);
    expect(broadcasts()).toHaveLength(8 * 19);
  });
});

test("a starting speaker tells all members at once that it doesn't serve yet", () => {
  expect(sentIn(new FakeCluster("ab").start("a"))).toMatchObject([
    { to: addressOf("b"), body: gossip, records: [{ node: "a", state: "left" }] },
  ]);
});

test("a pull is answered without waiting for the next probe", () => {
  const speaker = new Speaker();
  const claims = Array.from({ length: 2_000 }, (_, index) =>
    claimOf("leader", { address: `10.1.${index >> 8}.${index & 255}` }),
  );
  const update = { publisher: "b", base: 0, version: 1, info: infoOf("b"), claims, removed: [] };
  speaker.receive("b", { kind: "update", update });
  expect(speaker.cluster.outputs("dropped")).toEqual([]);
  speaker.receive("c", { kind: "pull", publishers: ["b"] });
  speaker.cluster.runUntil(0);
  expect(speaker.sent().map(({ body }) => body.kind)).toEqual(["update"]);
});

test("a speaker whose clock is behind publishes above the version of its predecessor", () => {
  const speaker = new Speaker("b");
  const claims = [claimOf("leader")];
  const update = { publisher: "a", base: 0, version: 9e9, info: infoOf("a"), claims, removed: [] };
  speaker.receive("b", { kind: "update", update });
  speaker.cluster.runUntil(1_000);
  expect(speaker.sent().find(({ body }) => body.kind === "update")).toMatchObject({
    body: { update: { version: 9e9 + 1, claims: [{ address: VIP }] } },
  });
});
