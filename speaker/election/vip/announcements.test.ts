import { describe, expect, test } from "vitest";
import type { AddressRow } from "../../../lib/placement/address-table.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import { linkOf, rowOf, SECOND_VIP, contextOf, VIP, macOf } from "../context-fake.ts";
import type { VipOutput } from "../election-protocol.ts";
import { Announcements } from "./announcements.ts";
import { describeInterfaces } from "./interfaces.ts";
import { BACKUP, type VipState } from "./vip-machine.ts";
import { VipTable } from "./vip-table.ts";

const eth0 = linkOf("c");
const eth1: NetworkInterface = { name: "eth1", index: 3, mac: macOf("z"), usable: true };
const address = VIP;
const leader = {
  kind: "leader",
  term: 7,
  reason: "LeaderDead",
  waitsForDataPlane: false,
  refreshAt: 0,
  defendedAt: 0,
} as const;
const releasing = { kind: "releasing", term: 7, successor: "b", deadline: 0 } as const;
const leads = { kind: "leads", address, interfaces: [eth0], waitsForDataPlane: false };
const announce = { kind: "announce", address };

class Node {
  readonly own = contextOf().own;
  readonly outputs: VipOutput[] = [];
  readonly announcements = new Announcements("c", this.own, (output) => this.outputs.push(output));

  constructor(first: VipState = BACKUP) {
    this.announcements.interfaces = [eth0, eth1];
    this.apply(first);
  }

  /** Returns the outputs that the state causes. */
  apply(state: VipState, rows: AddressRow[] = [rowOf()], isBlocked = false): VipOutput[] {
    const table = new VipTable();
    const [vip] = rows.flatMap((row) => table.upsert(row));
    const otherLeader = { node: "b", hasQuorum: true, state: "leader", term: 9 } as const;
    if (vip !== undefined) this.announcements.apply(vip, state, { isBlocked, otherLeader });
    return this.outputs.splice(0);
  }
}

describe("a leader", () => {
  test("is reported once, with the interfaces in the VIP's subnet", () => {
    const node = new Node();
    expect(node.apply(leader)).toEqual([{ ...leads, reason: "LeaderDead", taken: true }, announce]);
    expect(node.apply(leader)).toEqual([]);
    expect(node.own.get(VIP)).toEqual({ address, state: "leader", term: 7 });
  });

  test("has a pending claim until the node forwards the traffic", () => {
    const node = new Node();
    const waiting = { ...leader, waitsForDataPlane: true };
    node.announcements.forwarding(VIP);
    expect(node.apply(waiting)).toMatchObject([{ waitsForDataPlane: true }]);
    expect(node.own.get(VIP)?.state).toBe("pending");
    node.announcements.forwarding(VIP);
    expect(node.apply(waiting)).toEqual([announce]);
    expect(node.own.get(VIP)?.state).toBe("leader");
  });

  test.each([{ index: 9 }, { mac: "new" }])("reports a changed interface: %o", (change) => {
    const node = new Node(leader);
    const interfaces = [{ ...eth0, ...change }];
    node.announcements.interfaces = interfaces;
    expect(node.apply(leader)).toEqual([
      { ...leads, interfaces, reason: "InterfacesChanged", taken: false },
      { ...announce, except: [] },
    ]);
  });

  test("announces only on an interface that is new", () => {
    const node = new Node();
    node.own.setInfo(describeInterfaces([eth0, eth1]));
    node.apply(leader, [rowOf("c", { interfaces: ["eth0"] })]);
    const outputs = node.apply(leader, [rowOf("c", { interfaces: ["eth0", "eth1"] })]);
    expect(outputs.at(-1)).toEqual({ ...announce, except: [eth0.index] });
  });

  test("sends no gratuitous ARP while it waits for the data plane, or hands over", () => {
    const waiting = new Node({ ...leader, waitsForDataPlane: true });
    const leaving = new Node(leader);
    leaving.apply(releasing);
    for (const node of [waiting, leaving]) node.announcements.send("refresh", VIP);
    expect([...waiting.outputs, ...leaving.outputs]).toEqual([]);
  });

  test("takes an address that joins its group, without a gap for the first", () => {
    const rows = [rowOf(), rowOf("c", { address: SECOND_VIP })];
    expect(new Node(leader).apply(leader, rows)).toMatchObject([
      { kind: "leads", address: SECOND_VIP, reason: "GroupMerged", waitsForDataPlane: true },
    ]);
  });

  test("announces again after a handover has failed", () => {
    const node = new Node(leader);
    expect(node.apply(releasing)).toEqual([{ kind: "handingOver", address, to: "b" }]);
    expect(node.apply(releasing)).toEqual([]);
    expect(node.own.get(VIP)).toEqual({ address, state: "releasing", term: 7, successor: "b" });
    expect(node.apply(leader)).toEqual([{ kind: "announce", address }]);
  });

  const inConflict = { address, state: "conflict", term: 0, mac: "host" };
  test.each<[VipState, string, unknown]>([
    [{ kind: "backup", lost: "BetterClaim" }, "BetterClaim", undefined],
    [{ kind: "probing", sent: 0, deadline: 0 }, "NotFirstInRank", undefined],
    [{ kind: "probing", sent: 0, deadline: 0, mac: "host" }, "NotFirstInRank", inConflict],
    [{ kind: "conflict", mac: "host", deadline: 0 }, "InUse", inConflict],
  ])("that becomes %o has lost the VIP: %s", (state, reason, claim) => {
    const node = new Node(leader);
    expect(node.apply(state)).toEqual([{ kind: "lost", address, reason }]);
    expect(node.apply(state)).toEqual([]);
    expect(node.own.get(VIP)).toEqual(claim);
  });

  test("stops answering for an address that leaves the table", () => {
    const node = new Node(leader);
    node.announcements.remove(VIP);
    expect(node.outputs).toEqual([{ kind: "lost", address, reason: "Removed" }]);
  });
});

describe("an address without an interface", () => {
  const rows = [rowOf("c", { interfaces: ["eth9"] })];
  const blocked = { kind: "blocked", address, wanted: ["eth9"] };

  test("is reported once for each list of interfaces, and so is the end", () => {
    const node = new Node();
    expect(node.apply(BACKUP, rows, true)).toEqual([blocked]);
    expect(node.apply(BACKUP, rows, true)).toEqual([]);
    expect(node.apply(BACKUP, [rowOf()], true)).toEqual([{ ...blocked, wanted: "all" }]);
    expect(node.apply(BACKUP)).toMatchObject([{ kind: "lost" }]);
  });

  test("is lost and blocked, each time, while the node leads the rest of its group", () => {
    const node = new Node(leader);
    const outputs = [{ kind: "lost", address, reason: "NoUsableInterface" }, blocked];
    expect(node.apply(leader, rows)).toEqual(outputs);
    node.apply(leader);
    expect(node.apply(leader, rows)).toEqual(outputs);
    expect(node.apply(releasing, rows)).toEqual([]);
  });
});
