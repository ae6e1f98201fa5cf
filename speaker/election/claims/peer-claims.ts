/**
 * Copies of the claims that the other nodes have published, indexed by address. A node's claims
 * stay while its speaker restarts, and are dropped when the member is dead.
 */

import { isDeepStrictEqual } from "node:util";
import { dropOldest } from "../../../lib/drop-oldest.ts";
import { type Claim, type ClaimsUpdate, MAX_CLAIMS, type MemberInfo } from "../messages/message.ts";

/**
 * The most MAC addresses of other nodes that are remembered: ten for each of the 5,000 nodes that
 * Kubernetes supports. The oldest is forgotten first, and then no longer identifies its node.
 */
const MAX_KNOWN_MACS = 50_000;

/** The callbacks by which `PeerClaims` reports what has changed. */
export interface PeerClaimsEvents {
  /** A claim on the address has changed. `claim` is undefined if it's gone. */
  claimChanged(address: string, claim: Claim | undefined): void;
  /** A node has published new info about itself. */
  infoChanged(node: string, info: MemberInfo, before: MemberInfo | undefined): void;
  /** The node has published its info again, and nothing but `hasQuorum` can have changed. */
  quorumChanged(node: string): void;
}

interface Copy {
  readonly version: number;
  readonly info: MemberInfo;
  readonly claims: Map<string, Claim>;
  /** The claims were dropped when the member died, so only a whole list can update the copy. */
  areClaimsDropped: boolean;
}

/** The VIPs that the other nodes claim, and what they publish about themselves. */
export class PeerClaims {
  readonly #events: PeerClaimsEvents;
  readonly #copies = new Map<string, Copy>();
  /** All claims, by address and then by node. */
  readonly #index = new Map<string, Map<string, Claim>>();
  /** The node of each MAC address. Former members stay, because a switch may answer for them. */
  readonly #nodeOfMac = new Map<string, string>();

  constructor(events: PeerClaimsEvents) {
    this.#events = events;
  }

  /** What the node has last published about itself. Undefined if it never has. */
  infoOf(node: string): MemberInfo | undefined {
    return this.#copies.get(node)?.info;
  }

  /** The version of the node's claims that this node can pass on, or 0 if it has none. */
  versionOf(node: string): number {
    const copy = this.#copies.get(node);
    return copy === undefined || copy.areClaimsDropped ? 0 : copy.version;
  }

  /** The claims on an address, by node. */
  on(address: string): ReadonlyMap<string, Claim> | undefined {
    return this.#index.get(address);
  }

  addressesOf(node: string): Iterable<string> {
    return this.#copies.get(node)?.claims.keys() ?? [];
  }

  nodeOfMac(mac: string): string | undefined {
    return this.#nodeOfMac.get(mac);
  }

  /**
   * Whether `version` is newer than the copy of the node's claims. After a member was dead, the
   * version that it had before counts as new only if the member serves again.
   */
  lacks(node: string, version: number, isServing: boolean): boolean {
    const copy = this.#copies.get(node);
    return version > (isServing ? this.versionOf(node) : (copy?.version ?? 0));
  }

  /** Applies an update that the copy lacks. Returns false if earlier updates are missing. */
  apply({ publisher, base, version, info, claims, removed }: ClaimsUpdate): boolean {
    const before = this.#copies.get(publisher);
    const newInfo = info ?? before?.info;
    const lacksBase = base !== 0 && base !== this.versionOf(publisher);
    if (newInfo === undefined || lacksBase) return false;
    const copy = {
      version,
      info: newInfo,
      claims: before?.claims ?? new Map(),
      areClaimsDropped: false,
    };
    this.#copies.set(publisher, copy);
    const kept = new Set(claims.map(({ address }) => address));
    const gone = base === 0 ? [...copy.claims.keys()].filter((each) => !kept.has(each)) : removed;
    for (const address of gone) this.#remove(publisher, copy, address);
    for (const claim of claims) this.#set(publisher, copy, claim);
    if (info === undefined) return true;
    for (const mac of info.macs) this.#rememberMac(mac, publisher);
    const expected = { ...before?.info, hasQuorum: info.hasQuorum };
    const isKnown = before?.areClaimsDropped === false && isDeepStrictEqual(expected, info);
    if (isKnown) this.#events.quorumChanged(publisher);
    else this.#events.infoChanged(publisher, info, before?.info);
    return true;
  }

  /** All claims of the node, for a member that lacks them. */
  fullUpdate(publisher: string): ClaimsUpdate | undefined {
    const copy = this.#copies.get(publisher);
    if (copy === undefined || copy.areClaimsDropped) return undefined;
    const { version, info, claims } = copy;
    return { publisher, base: 0, version, info, claims: [...claims.values()], removed: [] };
  }

  /** Drops the claims of a member that is dead, but keeps its info. */
  dropClaims(node: string): void {
    const copy = this.#copies.get(node);
    if (copy === undefined) return;
    copy.areClaimsDropped = true;
    for (const address of copy.claims.keys()) this.#remove(node, copy, address);
  }

  forget(node: string): void {
    this.dropClaims(node);
    this.#copies.delete(node);
  }

  #set(node: string, { claims }: Copy, claim: Claim): void {
    const { address } = claim;
    if (!claims.has(address) && claims.size >= MAX_CLAIMS) return;
    claims.set(address, claim);
    const byNode = this.#index.get(address) ?? new Map<string, Claim>();
    this.#index.set(address, byNode.set(node, claim));
    this.#events.claimChanged(address, claim);
  }

  #remove(node: string, { claims }: Copy, address: string): void {
    if (!claims.delete(address)) return;
    const byNode = this.#index.get(address);
    byNode?.delete(node);
    if (byNode?.size === 0) this.#index.delete(address);
    this.#events.claimChanged(address, undefined);
  }

  #rememberMac(mac: string, node: string): void {
    this.#nodeOfMac.delete(mac);
    this.#nodeOfMac.set(mac, node);
    dropOldest(this.#nodeOfMac, MAX_KNOWN_MACS);
  }
}
