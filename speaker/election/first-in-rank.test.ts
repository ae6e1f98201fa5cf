import fc from "fast-check";
import { beforeEach, describe, expect, test } from "vitest";
import { rank } from "../../lib/placement/rank.ts";
import type { NetworkInterface } from "../layer2/network-interface.ts";
import type { AddressRow } from "./claims/claims-protocol.ts";
import type { ElectionInput } from "./election-protocol.ts";
import { FirstInRank } from "./first-in-rank.ts";

const eth0: NetworkInterface = { name: "eth0", index: 2, mac: "02:00:00:00:00:0a", usable: true };
const eth1: NetworkInterface = { name: "eth1", index: 3, mac: "02:00:00:00:00:0b", usable: true };
const down: NetworkInterface = { ...eth0, usable: false, reason: "down" };
const mine = [{ node: "me", score: 0 }];
const theirs = [{ node: "you", score: 0 }];

function row(change: Partial<AddressRow> = {}): AddressRow {
  return {
    address: "192.0.2.80",
    group: "192.0.2.80",
    interfaces: "all",
    candidates: mine,
    ...change,
  };
}

let leaders: FirstInRank;
beforeEach(() => {
  leaders = new FirstInRank("me");
  leaders.handle({ kind: "interfaces", interfaces: [eth0, eth1] });
});

describe("leaders", () => {
  test("leads on every usable interface what it is first for, and says so once", () => {
    expect(leaders.handle({ kind: "row", row: row() })).toEqual([
      {
        kind: "leads",
        address: "192.0.2.80",
        reason: "FirstInRank",
        interfaces: [eth0, eth1],
        taken: true,
      },
    ]);
    expect(leaders.handle({ kind: "row", row: row() })).toEqual([]);
  });

  test.each([[theirs], [[]]])(
    "doesn't announce what another node ranks first for, or no node: %j",
    (candidates) => {
      expect(leaders.handle({ kind: "row", row: row({ candidates }) })).toEqual([]);
    },
  );

  test("gives up what another becomes first for", () => {
    leaders.handle({ kind: "row", row: row() });
    expect(
      leaders.handle({
        kind: "row",
        row: row({ candidates: [...mine, { node: "you", score: 1 }] }),
      }),
    ).toEqual([{ kind: "lost", address: "192.0.2.80", reason: "NotFirstInRank" }]);
  });

  test("follows a change of the wanted interfaces without losing the address", () => {
    leaders.handle({ kind: "row", row: row() });
    expect(leaders.handle({ kind: "row", row: row({ interfaces: ["eth1", "eth9"] }) })).toEqual([
      {
        kind: "leads",
        address: "192.0.2.80",
        reason: "InterfacesChanged",
        interfaces: [eth1],
        taken: false,
      },
    ]);
  });

  test("is blocked while no wanted interface is usable", () => {
    expect(leaders.handle({ kind: "row", row: row({ interfaces: ["eth9"] }) })).toEqual([
      { kind: "blocked", address: "192.0.2.80", wanted: ["eth9"] },
    ]);
    expect(
      leaders.handle({ kind: "interfaces", interfaces: [eth0, { ...eth1, name: "eth9" }] }),
    ).toMatchObject([{ kind: "leads", reason: "InterfacesChanged", taken: true }]);
  });

  test("reports again that it is blocked when other interfaces are wanted and none is usable", () => {
    leaders.handle({ kind: "row", row: row({ interfaces: ["eth9"] }) });
    expect(leaders.handle({ kind: "row", row: row({ interfaces: ["eth9"] }) })).toEqual([]);
    expect(leaders.handle({ kind: "row", row: row({ interfaces: ["eth8"] }) })).toEqual([
      { kind: "blocked", address: "192.0.2.80", wanted: ["eth8"] },
    ]);
  });

  test("loses an address with its last interface, and is blocked from then on", () => {
    leaders.handle({ kind: "row", row: row({ interfaces: ["eth0"] }) });
    expect(leaders.handle({ kind: "interfaces", interfaces: [down, eth1] })).toEqual([
      { kind: "lost", address: "192.0.2.80", reason: "NoUsableInterface" },
      { kind: "blocked", address: "192.0.2.80", wanted: ["eth0"] },
    ]);
    expect(leaders.handle({ kind: "removeRow", address: "192.0.2.80" })).toEqual([
      { kind: "lost", address: "192.0.2.80", reason: "Removed" },
    ]);
  });

  test("releases everything at the end", () => {
    leaders.handle({ kind: "row", row: row() });
    leaders.handle({ kind: "row", row: row({ address: "192.0.2.81", candidates: theirs }) });
    expect(leaders.handle({ kind: "stop", handsOver: true })).toEqual([
      { kind: "lost", address: "192.0.2.80", reason: "Stopping" },
      { kind: "stopped" },
    ]);
  });

  test("has no use for what concerns other nodes, and no deadline", () => {
    leaders.handle({ kind: "row", row: row() });
    const inputs: ElectionInput[] = [
      { kind: "ready" },
      { kind: "fresh", fresh: false },
      { kind: "peers", peers: [] },
      { kind: "woke", lagMs: 5_000 },
      { kind: "frame" },
      { kind: "timeout" },
    ];
    for (const input of inputs) expect(leaders.handle(input)).toEqual([]);
    expect(leaders.nextTimeout()).toBeUndefined();
  });

  test("nodes with the same table: each address has exactly one leader, and it is the first in rank", () => {
    const nodes = ["a", "b", "c"];
    const candidates = fc
      .subarray(nodes)
      .chain((some) =>
        fc.tuple(
          ...some.map((node) => fc.record({ node: fc.constant(node), score: fc.nat({ max: 1 }) })),
        ),
      );
    fc.assert(
      fc.property(fc.array(candidates, { maxLength: 10 }), (steps) => {
        const machines = nodes.map((node) => new FirstInRank(node));
        for (const machine of machines) machine.handle({ kind: "interfaces", interfaces: [eth0] });
        const leaders = new Set<string>();
        for (const step of steps) {
          for (const [index, node] of nodes.entries()) {
            for (const output of machines[index]?.handle({
              kind: "row",
              row: row({ candidates: step }),
            }) ?? []) {
              if (output.kind === "leads") leaders.add(node);
              else leaders.delete(node);
            }
          }
          expect([...leaders]).toEqual(rank("192.0.2.80", step).slice(0, 1));
        }
      }),
    );
  });
});
