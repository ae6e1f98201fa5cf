import { expect, test } from "vitest";
import {
  infoOf,
  linkOf,
  rowOf,
  type ContextOptions,
  contextOf,
  VIP,
  macOf,
} from "../context-fake.ts";
import type { AddressReply } from "../election-protocol.ts";
import { ConflictDetector } from "./conflict-detector.ts";
import { Vip, VipTable } from "./vip-table.ts";

interface Case extends ContextOptions, Partial<Omit<AddressReply, "kind">> {
  readonly candidates?: string;
}

/** This node is "c". Unless the case says otherwise, it knows the live members "a" and "b". */
function identify(given: Case): string {
  const { address = VIP, mac = macOf("a"), leader, gateway, kernelsAnswer } = given;
  const peers = { a: {}, b: {}, ...given.peers };
  const detector = new ConflictDetector(contextOf({ ...given, peers }));
  const reply = { kind: "reply", address, mac, interfaceIndex: 2, leader, gateway } as const;
  const [vip = new Vip(VIP)] = new VipTable().upsert(rowOf(given.candidates));
  const responder = detector.identify({ ...reply, kernelsAnswer }, vip);
  return responder === undefined ? "nothing" : `${responder.by} ${responder.node ?? "?"}`;
}

const leader = { hasQuorum: false, isSynced: true, mac: macOf("a") };
const byA = { leader };
const unsynced = { ...leader, isSynced: false };
const startingOnE = {
  mac: "x",
  metalLbNodes: ["a", "e"],
  peers: { e: { state: "unseen" } },
} as const;
const hasVip = (node: string): Pick<Case, "info"> => ({ info: infoOf(node, [linkOf(node, VIP)]) });
const aIsDown = { peers: { a: { state: "down" } } } as const;

test.each<[string, string, Case]>([
  ["with this node's MAC address", "nothing", { mac: macOf("c") }],
  ["with a member's MAC address, but no nonce", "cache a", {}],
  ["with an unknown MAC address", "host ?", { mac: "other" }],
  ["that any node's kernel may send", "cache ?", { mac: "other", kernelsAnswer: true }],
  [
    "from the gateway, which may have a second address",
    "host ?",
    { mac: "other", gateway: "proxy" },
  ],
  ["from a gateway that has the address", "owner ?", { mac: "other", gateway: "owner" }],
  ["from a live speaker", "leader a", byA],
  ["from a speaker, with a rewritten MAC address", "leader a", { ...byA, mac: "other" }],
  ["from an unknown speaker", "leader ?", { mac: "x", leader: { ...leader, mac: "x" } }],
  ["from a speaker without quorum and API server", "nothing", { leader: unsynced }],
  ["from it, with a quorum", "leader a", { leader: { ...unsynced, hasQuorum: true } }],
  [
    "from it, if this node has none either",
    "leader a",
    { leader: unsynced, info: { isSynced: false, hasQuorum: false } },
  ],
  [
    "from it, if this node has a quorum",
    "nothing",
    { leader: unsynced, info: { isSynced: false } },
  ],
  ["from a member that is a proxy responder", "nothing", { ...byA, mac: macOf("b") }],
  [
    "from a proxy responder that sends no messages",
    "leader a",
    { ...byA, mac: macOf("b"), peers: { a: { state: "dead" } } },
  ],
  ["for the address of a listed speaker", "owner b", { address: "10.0.0.2", mac: "other" }],
  ["for it, from a member", "owner b", { address: "10.0.0.2" }],
  ["from a node that has the address", "owner a", { peers: { a: hasVip("a") } }],
  [
    "for an address that this node has too",
    "cache a",
    { peers: { a: hasVip("a") }, ...hasVip("c") },
  ],
  ["from a node with MetalLB", "metallb a", { metalLbNodes: ["a"] }],
  ["for a node with MetalLB that is down", "cache a", { metalLbNodes: ["a"], ...aIsDown }],
  ["that MetalLB on an unknown node may send", "metallb e", startingOnE],
  ["for a VIP that the unknown node can't have", "host ?", { ...startingOnE, candidates: "abc" }],
  [
    "from a node with MetalLB that is no candidate",
    "cache a",
    { metalLbNodes: ["a"], candidates: "c" },
  ],
  ["that no node with MetalLB sends", "host ?", { mac: "x", metalLbNodes: ["a", "c", "e"] }],
])("a reply %s means: %s", (_, expected, given) => {
  expect(identify(given)).toBe(expected);
});

test("a report names at most 20 members whose MAC addresses aren't known", () => {
  const names = Array.from({ length: 30 }, (_, index) => `node${index}`);
  const unseen = Object.fromEntries(names.map((name) => [name, { state: "unseen" } as const]));
  const detector = new ConflictDetector(contextOf({ peers: { a: {}, ...unseen } }));
  expect(detector.unknownPeers()).toEqual(names.slice(0, 20));
});
