/** What one speaker knows about a small cluster, for tests of the parts of the election. */

import type { AddressRow } from "../../lib/placement/address-table.ts";
import type { Candidate } from "../../lib/placement/eligibility.ts";
import type { NetworkInterface, OwnAddress } from "../layer2/network-interface.ts";
import { type MacAddress, parseMacAddress } from "../wire/mac-address.ts";
import { OwnClaims } from "./claims/own-claims.ts";
import { PeerClaims } from "./claims/peer-claims.ts";
import { Withdrawals } from "./claims/withdrawals.ts";
import { Membership, type MembershipEvents } from "./membership/membership.ts";
import type { Claim, MemberState, MemberInfo } from "./messages/message.ts";
import { InterfaceMatchCache } from "./vip/interface-match-cache.ts";
import { describeInterfaces } from "./vip/interfaces.ts";
import { Readiness } from "./vip/readiness.ts";
import type { VipContext } from "./vip/vip-context.ts";

/** For both of these addresses, the nodes "a" to "e" rank in alphabetical order. */
export const VIP = "10.0.0.81";
export const SECOND_VIP = "10.0.0.90";

/** `down`: dead, and its kernel is silent too. `unseen`: it has a pod, and has sent nothing. */
export type Condition = MemberState | "down" | "unseen";

export interface Peer {
  /** The default is `alive`. */
  readonly state?: Condition;
  /** Differences from a healthy node. */
  readonly info?: Partial<MemberInfo> | "unpublished";
  readonly claims?: readonly Claim[];
}

export interface ContextOptions extends Partial<Pick<VipContext, "failback" | "isIsolated">> {
  /** The default is "c". */
  readonly node?: string;
  readonly info?: Partial<MemberInfo>;
  readonly claims?: readonly Claim[];
  readonly peers?: Readonly<Record<string, Peer>>;
  readonly notReady?: readonly string[];
  readonly metalLbNodes?: readonly string[];
}

/** Node "a" has 10.0.0.1, node "b" has 10.0.0.2, and so on. */
export function addressOf(node: string): string {
  return `10.0.0.${node.charCodeAt(0) - "a".charCodeAt(0) + 1}`;
}

/** Node "a" has 02:00:00:00:00:61, and so on. */
export function macOf(node: string): MacAddress {
  return parseMacAddress(`02:00:00:00:00:${node.charCodeAt(0).toString(16)}`);
}

/** @param cidrs such as "10.0.0.1/24" */
export function addressesOf(...cidrs: readonly string[]): OwnAddress[] {
  return cidrs.map((cidr) => {
    const [address = "", length] = cidr.split("/");
    return { address, prefixLength: Number(length) };
  });
}

export function linkOf(node: string, address = addressOf(node)): NetworkInterface {
  const addresses = [{ address, prefixLength: 24 }];
  return { name: "eth0", index: 2, mac: macOf(node), usable: true, addresses };
}

/** A healthy node. */
export function infoOf(node: string, links = [linkOf(node)]): MemberInfo {
  return { isSynced: true, hasQuorum: true, isStopping: false, ...describeInterfaces(links) };
}

/** A node outside the subnet of the VIPs. */
export function routedInfoOf(node: string): MemberInfo {
  return infoOf(node, [linkOf(node, "192.0.2.1")]);
}

/**
 * @param nodes the candidates, one letter each
 * @param change its `interfaces` are those of all candidates
 */
export function rowOf(
  nodes = "abcde",
  { interfaces, ...change }: Partial<AddressRow> & Pick<Candidate, "interfaces"> = {},
): AddressRow {
  const candidates = nodes.split("").map((node) => ({ node, score: 0, interfaces }));
  return { address: VIP, group: VIP, candidates, ...change };
}

export function claimOf(state: Claim["state"], change: Partial<Claim> = {}): Claim {
  return { address: VIP, state, term: 10, ...change };
}

/** This node has the incarnation 100, and each member that was seen has 1. */
export function membershipOf(
  self: string,
  members: Readonly<Record<string, Condition>>,
  events: MembershipEvents = { changed: () => {}, forgotten: () => {} },
): Membership {
  const membership = new Membership(self, 100, events);
  membership.setListed(Object.keys(members).map((node) => ({ node, address: addressOf(node) })));
  for (const member of membership.all()) {
    const state = members[member.node] ?? "unseen";
    if (state === "unseen") continue;
    membership.merge({ node: member.node, incarnation: 1, state: "alive", isDown: false });
    if (state === "down") membership.declare(member, "dead", true);
    else if (state !== "alive") membership.declare(member, state);
  }
  return membership;
}

/** Each published list has the version 1. The wall clock stands at 1,000 ms. */
export function contextOf(given: ContextOptions = {}): VipContext {
  const { node = "c", failback = "sticky", isIsolated = () => false } = given;
  const members = Object.entries(given.peers ?? {});
  const states = members.map(([name, { state = "alive" }]) => [name, state] as const);
  const own = new OwnClaims(node);
  own.setInfo({ ...infoOf(node), ...given.info });
  for (const claim of given.claims ?? []) own.set(claim);
  const peers = new PeerClaims({
    claimChanged: () => {},
    quorumChanged: () => {},
    infoChanged: () => {},
  });
  for (const [publisher, { state, info: change, claims = [] }] of members) {
    if (state === "unseen" || change === "unpublished") continue;
    const info = { ...infoOf(publisher), ...change };
    peers.apply({ publisher, base: 0, version: 1, info, claims, removed: [] });
  }
  const readiness = new Readiness();
  readiness.set(given.notReady ?? [], 0);
  readiness.expire(Infinity);
  return {
    membership: membershipOf(node, Object.fromEntries(states)),
    own,
    peers,
    interfaceMatches: new InterfaceMatchCache(),
    random: { next: () => 0 },
    failback,
    readiness,
    withdrawals: new Withdrawals(own),
    isRecovering: () => false,
    observes: () => true,
    detachedFrom: () => undefined,
    lostLinks: () => [],
    metalLbNodes: new Set(given.metalLbNodes),
    isIsolated,
    wallMs: () => 1_000,
  };
}
