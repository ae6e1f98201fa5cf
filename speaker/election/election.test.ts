/** The nodes rank in alphabetical order. In a settled cluster, "a" leads, and it's 3,000 ms. */
import { describe, expect, test } from "vitest";
import { FakeCluster } from "./cluster-fake.ts";
import { addressOf, linkOf, rowOf, VIP, macOf } from "./context-fake.ts";
import type { ElectionInput } from "./election-protocol.ts";
import { Envelopes } from "./messages/envelope.ts";

const stop = { kind: "stop", handsOver: false } as const;
const handOver = { kind: "stop", handsOver: true } as const;

function listOf(nodes: string): ElectionInput {
  const peers = nodes.split("").map((node) => ({ node, address: addressOf(node) }));
  return { kind: "peers", peers };
}

function hasQuorum(cluster: FakeCluster, node: string): boolean {
  return cluster.election(node).identity.hasQuorum;
}

describe("a speaker that starts", () => {
  test("listens for 1 s, probes for 105 ms, and then leads", () => {
    const cluster = new FakeCluster("a").start("a").runUntil(500);
    cluster.tell("a", { kind: "ready" }).runUntil(3_000);
    expect(cluster.outputs("settled")).toMatchObject([{ at: 1_000 }]);
    expect(cluster.outputs("probe").map(({ at }) => at)).toEqual([1_000, 1_035, 1_070]);
    expect(cluster.moves()).toEqual(["1105 a leads FirstInRank"]);
  });

  test.each([
    [400, 1_200],
    [1_150, 1_250],
    [3_000, 3_100],
  ])("knows its peers at 200 ms and its VIPs at %i ms, and serves at %i ms", (readyAt, at) => {
    const cluster = new FakeCluster("ab").load("a").runUntil(200);
    cluster.tell("a", listOf("b")).runUntil(readyAt);
    cluster.tell("a", { kind: "ready" }).runUntil(4_000);
    expect(cluster.outputs("settled")).toMatchObject([{ at }]);
  });

  test("is electing until the VIP has a leader, whichever node that is", () => {
    const cluster = new FakeCluster("ab").start("a").start("b").runUntil(1_100);
    const electing = (): boolean[] => ["a", "b"].map((node) => cluster.election(node).isElecting);
    expect(electing()).toEqual([true, true]);
    cluster.runUntil(1_200);
    expect(electing()).toEqual([false, false]);
  });

  test("leaves a new VIP to a better candidate that starts a little later", () => {
    const cluster = new FakeCluster("ab").start("b").runUntil(500).start("a").runUntil(5_000);
    expect(cluster.moves()).toEqual(["1605 a leads FirstInRank"]);
    expect(cluster.election("b").leaderOf(VIP)).toBe("a");
  });

  test("gets a VIP from its first leader during the installation", () => {
    const cluster = new FakeCluster("ab").start("b").runUntil(3_000).start("a").runUntil(5_000);
    expect(cluster.moves()).toEqual([
      "2605 b leads FirstInRank",
      "4000 a leads HandedOver",
      "4000 b lost HandedOver",
    ]);
  });

  test.each([
    ["stop", (cluster: FakeCluster) => cluster.tell("a", stop)],
    ["crash", (cluster: FakeCluster) => cluster.crash("a")],
  ])("resumes its VIP after a %s, and has a proxy responder meanwhile", (_, end) => {
    const cluster = FakeCluster.settled("abc");
    const proxies = (): unknown[] => ["b", "c"].map((n) => cluster.election(n).proxyMac(VIP, 2));
    end(cluster).runUntil(4_500);
    expect(proxies()).toEqual([macOf("a"), undefined]);
    cluster.start("a").runUntil(9_000);
    expect(cluster.moves()).toEqual(["5500 a leads Resumed"]);
    expect(proxies()).toEqual([undefined, undefined]);
  });

  test("doesn't lead an address that has left the table", () => {
    const cluster = FakeCluster.settled("ab").tell("a", stop);
    cluster.rows = [];
    cluster.start("a").runUntil(6_000);
    expect(cluster.moves()).toEqual(["5605 b leads FirstInRank"]);
  });

  test.each([
    ["sticky", []],
    ["rank", ["6000 a leads HandedOver", "6000 b lost HandedOver"]],
  ] as const)("after a failover, with the failback %s, causes the moves %j", (failback, moves) => {
    const cluster = FakeCluster.settled("abc", { failback }).powerOff("a").runUntil(5_000);
    expect(cluster.forgetOutputs().start("a", { failback }).runUntil(7_000).moves()).toEqual(moves);
  });
});

describe("a speaker that stops", () => {
  test("hands its VIP over before it goes", () => {
    const cluster = FakeCluster.settled("ab").tell("a", handOver).runUntil(4_000);
    expect(cluster.moves()).toEqual(["3000 b leads HandedOver", "3000 a lost HandedOver"]);
    expect(cluster.outputs("stopped")).toMatchObject([{ at: 3_000, on: "a" }]);
  });

  test("waits 3 s for a successor that doesn't react", () => {
    const cluster = FakeCluster.settled("ab").crash("b").tell("a", handOver).runUntil(7_000);
    expect(cluster.moves()).toEqual(["6000 a lost Stopping"]);
    expect(cluster.outputs("stopped")).toMatchObject([{ at: 6_000 }]);
  });

  test("goes at once while it's still joining, and does nothing more", () => {
    const cluster = new FakeCluster("a").start("a").tell("a", handOver);
    expect(cluster.outputs("stopped")).toHaveLength(1);
    expect(cluster.tell("a", stop).outputs("stopped")).toHaveLength(1);
    expect(cluster.election("a").nextTimeout()).toBeUndefined();
  });

  test("keeps its VIP for 20 s without a handover, and doesn't cost the quorum", () => {
    const cluster = FakeCluster.settled("ab").tell("a", stop).runUntil(22_000);
    expect(cluster.outputs("member")).toMatchObject([{ at: 3_000, node: "a", state: "away" }]);
    expect(hasQuorum(cluster, "b")).toBe(true);
    expect(cluster.runUntil(24_000).moves()).toEqual(["23105 b leads LeaderDead"]);
  });
});

describe("a failure", () => {
  test("of the node moves the VIP after 1.24 s at most, without ARP probes", () => {
    const cluster = FakeCluster.settled("abc").powerOff("a").runUntil(6_000);
    expect(cluster.moves()).toEqual(["4240 b leads LeaderDead"]);
    expect(cluster.outputs("nodeDown")).toMatchObject([
      { on: "b", node: "a", silentForMs: 940, isObserved: true },
      { on: "c", node: "a", silentForMs: 940 },
    ]);
  });

  test("of the node ends when its kernel answers again, even without a speaker", () => {
    const cluster = FakeCluster.settled("ab").powerOff("a").runUntil(6_000).forgetOutputs();
    cluster.tell("b", { kind: "kernelAlive", address: addressOf("a") });
    expect(cluster.outputs("member")).toMatchObject([{ state: "away", before: "down" }]);
  });

  test("of the node ends when its pod is gone", () => {
    const cluster = FakeCluster.settled("ab").powerOff("a").runUntil(6_000).forgetOutputs();
    cluster.tell("b", listOf("b"));
    expect(cluster.outputs("member")).toMatchObject([{ state: "away", before: "down" }]);
  });

  test("of only the speaker moves the VIP after 4 s, and is reported 5 s later", () => {
    const cluster = FakeCluster.settled("ab").crash("a").runUntil(13_000);
    expect(cluster.moves()).toEqual(["7105 b leads LeaderDead"]);
    expect(cluster.outputs("nodeDown")).toEqual([]);
    expect(cluster.outputs("unreachable")).toMatchObject([{ at: 12_000, isUnreachable: true }]);
    cluster.forgetOutputs().tell("b", listOf("b"));
    expect(cluster.outputs("unreachable")).toMatchObject([{ isUnreachable: false }]);
  });

  test("of the only other speaker is noticed without a gateway, by its kernel's answers", () => {
    const cluster = FakeCluster.settled("ab").crash("a");
    cluster.hasGateway = false;
    expect(cluster.runUntil(8_000).moves()).toEqual(["7105 b leads LeaderDead"]);
  });

  test("of all other hosts delays the takeover by the suspicion timeout", () => {
    const cluster = FakeCluster.settled("ab").powerOff("a");
    cluster.hasGateway = false;
    expect(cluster.runUntil(9_000).moves()).toEqual(["7425 b leads LeaderDead"]);
  });

  test("of one link changes nothing, because a third node relays probes and claims", () => {
    const cluster = FakeCluster.settled("abc");
    cluster.blocked.add("ab").add("ba");
    expect(cluster.runUntil(8_000).outputs("member", "leads", "lost")).toEqual([]);
    cluster.tell("abc", { kind: "row", row: rowOf("c") }).runUntil(9_000);
    cluster.tell("abc", { kind: "row", row: rowOf("a") }).runUntil(10_000);
    expect(cluster.election("b").leaderOf(VIP)).toBe("a");
  });
});

describe("the quorum", () => {
  test("comes 1 s after a majority has begun to serve", () => {
    const cluster = new FakeCluster("abc").start("a").start("b");
    expect(hasQuorum(cluster.runUntil(1_999), "a")).toBe(false);
    expect(hasQuorum(cluster.runUntil(2_000), "a")).toBe(true);
  });

  test("ends with the first suspicion, and returns when the dead pod is gone", () => {
    const cluster = FakeCluster.settled("ab").powerOff("b");
    expect(hasQuorum(cluster.runUntil(3_419), "a")).toBe(true);
    expect(hasQuorum(cluster.runUntil(3_420), "a")).toBe(false);
    cluster.runUntil(5_000).tell("a", listOf("a"));
    expect(hasQuorum(cluster.runUntil(6_000), "a")).toBe(true);
  });

  test("decides after a partition, and the winner announces the VIP again", () => {
    const cluster = FakeCluster.settled("abc").isolate("b").runUntil(5_000);
    expect(cluster.moves()).toEqual(["4345 b leads LeaderDead"]);
    cluster.forgetOutputs().blocked.clear();
    expect(cluster.runUntil(7_000).moves()).toEqual(["5100 b lost BetterClaim"]);
    expect(cluster.outputs("announce")).toContainEqual(expect.objectContaining({ on: "a" }));
  });
});

describe("a stall of the process", () => {
  /** The next timeout of "a" was due at 3,300 ms. */
  function stalledUntil(end: number): FakeCluster {
    const cluster = FakeCluster.settled("abc");
    cluster.paused.add("a");
    cluster.runUntil(end).paused.clear();
    return cluster.runUntil(end);
  }

  test("of 900 ms changes nothing", () => {
    const cluster = stalledUntil(4_200);
    expect(hasQuorum(cluster, "a")).toBe(true);
    expect(cluster.runUntil(6_000).outputs("member", "leads", "lost")).toEqual([]);
  });

  test("of more than 900 ms suspends the quorum for 1 s", () => {
    const cluster = stalledUntil(4_201);
    expect(hasQuorum(cluster.runUntil(5_200), "a")).toBe(false);
    expect(hasQuorum(cluster.runUntil(5_201), "a")).toBe(true);
  });

  test("beyond the suspicion timeout loses the VIP, and suspects nobody", () => {
    const cluster = stalledUntil(8_000).runUntil(10_000);
    expect(cluster.moves()).toEqual(["7105 b leads LeaderDead", "8000 a lost BetterClaim"]);
    expect(cluster.outputs("member").filter(({ on }) => on === "a")).toEqual([]);
  });
});

describe("an interface", () => {
  const up = { kind: "interfaces", interfaces: [linkOf("a")] } as const;
  const down = { kind: "interfaces", interfaces: [{ ...linkOf("a"), usable: false }] } as const;

  test("that returns within 900 ms changes nothing", () => {
    const cluster = FakeCluster.settled("ab").tell("a", down).runUntil(3_899);
    expect(cluster.tell("a", up).runUntil(6_000).moves()).toEqual([]);
  });

  test("that stays down costs the VIP 900 ms after the first report", () => {
    const cluster = FakeCluster.settled("ab").runUntil(3_050).tell("a", down).runUntil(3_500);
    expect(cluster.tell("a", down).runUntil(6_000).moves()).toEqual([
      "3950 b leads HandedOver",
      "3950 a lost HandedOver",
    ]);
  });

  test("that is new counts at once", () => {
    const interfaces = [linkOf("a"), { ...linkOf("a"), name: "eth1", index: 3 }];
    const cluster = FakeCluster.settled("a").tell("a", { kind: "interfaces", interfaces });
    expect(cluster.runUntil(5_000).moves()).toEqual(["3000 a leads InterfacesChanged"]);
  });

  test("that is replaced by one with the same name gets the VIP at once", () => {
    const interfaces = [{ ...linkOf("a"), index: 9 }];
    const cluster = FakeCluster.settled("a").tell("a", { kind: "interfaces", interfaces });
    expect(cluster.runUntil(5_000).moves()).toEqual(["3000 a leads InterfacesChanged"]);
  });

  test("that is replaced by one in the VIP's subnet takes no VIP from a leader for 15 s", () => {
    const cluster = FakeCluster.settled("ab");
    for (const node of "ab") {
      const interfaces = [{ ...linkOf(node), addresses: [] }];
      cluster.tell(node, { kind: "interfaces", interfaces });
    }
    const interfaces = [{ ...linkOf("b"), index: 9 }];
    cluster.runUntil(20_000).tell("b", { kind: "interfaces", interfaces });
    expect(cluster.runUntil(34_000).election("a").leaderOf(VIP)).toBe("a");
    expect(cluster.runUntil(36_000).election("a").leaderOf(VIP)).toBe("b");
  });
});

describe("a VIP that is withdrawn", () => {
  /** "b" leads the VIP, although "a" is first in rank. Then the VIP is withdrawn. */
  function withdrawn(): FakeCluster {
    const cluster = FakeCluster.settled("abc").powerOff("a").runUntil(6_000);
    return cluster.start("a").runUntil(10_000).tell("abc", { kind: "removeRow", address: VIP });
  }

  function afterReturn(cluster: FakeCluster, at: number): string[] {
    cluster.runUntil(at).forgetOutputs();
    return cluster
      .tell("abc", { kind: "row", row: rowOf("abc") })
      .runUntil(at + 5_000)
      .moves();
  }

  test.each([
    [299, "309105 b leads FirstInRank"],
    [301, "311105 a leads FirstInRank"],
  ])("for %i s causes: %s", (seconds, move) => {
    expect(afterReturn(withdrawn(), 10_000 + 1000 * seconds)).toEqual([move]);
  });

  test.each(["a", "b"])("returns to its leader after a restart of the speaker on %s", (node) => {
    const cluster = withdrawn().runUntil(11_000).tell(node, stop).runUntil(12_000);
    cluster.rows = [];
    expect(afterReturn(cluster.start(node), 20_000)).toEqual(["20105 b leads FirstInRank"]);
  });

  test("doesn't wait for a leader whose speaker is away", () => {
    expect(afterReturn(withdrawn().runUntil(10_500).tell("b", stop), 11_000)).toEqual([
      "11105 a leads FirstInRank",
    ]);
  });

  test("is forgotten after 5,000 later withdrawals", () => {
    const cluster = withdrawn();
    for (let index = 0; index < 5_000; index++) {
      cluster.tell("b", { kind: "removeRow", address: `10.1.${index >> 8}.${index & 255}` });
    }
    expect(afterReturn(cluster, 11_000)).toEqual(["11105 a leads FirstInRank"]);
  });
});

test("a new list of speakers is probed at once", () => {
  const cluster = FakeCluster.settled("ab").runUntil(3_100).tell("a", listOf("abc"));
  expect(cluster.runUntil(3_100).outputs("probeKernel")).toMatchObject([
    { address: addressOf("c") },
  ]);
});

test("a datagram with another key, or from a node that isn't listed, is dropped", () => {
  const withKey = new FakeCluster("ab").start("a", { keys: [new Uint8Array(32)] }).start("b");
  const reasons = withKey
    .runUntil(0)
    .outputs("dropped")
    .map(({ reason }) => reason);
  expect(new Set(reasons)).toEqual(new Set(["notEncrypted", "otherKey"]));
  expect(withKey.runUntil(10_000).outputs("unreachable")).toMatchObject([
    { isUnreachable: true, hasOtherKey: true },
    { isUnreachable: true, hasOtherKey: true },
  ]);
  const unlisted = new FakeCluster("ab").start("a").tell("a", listOf("a")).start("b");
  expect(unlisted.runUntil(0).outputs("dropped")[0]).toMatchObject({ reason: "notAMember" });
});

test("a speaker with the right key, but another format, is reported once", () => {
  const keys = [new Uint8Array(32)];
  const cluster = FakeCluster.settled("abc", { keys });
  const send = (node: string, key: Uint8Array): void => {
    const message = { sender: node, records: [], body: { kind: "new" } as never };
    for (const bytes of new Envelopes([key], { next: () => 0 }).pack(message)) {
      cluster.tell("a", { kind: "datagram", from: addressOf(node), bytes });
    }
  };
  for (const node of "bbd") send(node, new Uint8Array(32));
  send("c", new Uint8Array(32).fill(1));
  expect(cluster.outputs("unreadable")).toMatchObject([{ node: "b" }]);
});

test("time must not go back", () => {
  const election = FakeCluster.settled("a").election("a");
  expect(() => election.handle({ kind: "frame" }, 2_999)).toThrow("time never goes back");
});

test("a broadcast storm that never ends delays a failover only to 4.3 s", () => {
  const cluster = FakeCluster.settled("abc").powerOff("a");
  while (cluster.now < 9_000) {
    for (const node of "bc") cluster.tell(node, { kind: "storm" });
    cluster.runUntil(cluster.now + 100);
  }
  expect(cluster.moves()).toEqual(["7320 b leads LeaderDead"]);
});
