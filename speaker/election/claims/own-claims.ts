/** This node's claims. Changes are collected, and then published together as one new version. */

import { isDeepStrictEqual } from "node:util";
import {
  type Claim,
  type ClaimsUpdate,
  isLeading,
  MAX_CLAIMS,
  type MemberInfo,
} from "../messages/message.ts";

/** The VIPs that this node claims, and what it publishes about itself. */
export class OwnClaims {
  readonly #node: string;
  readonly #claims = new Map<string, Claim>();
  readonly #changed = new Set<string>();
  #info: MemberInfo = {
    isSynced: false,
    hasQuorum: false,
    isStopping: false,
    interfaces: [],
    macs: [],
  };
  #hasNewInfo = false;
  /** The version that was published last. It's 0 until the speaker first calls `publishFrom`. */
  #version = 0;

  constructor(node: string) {
    this.#node = node;
  }

  get info(): MemberInfo {
    return this.#info;
  }

  get version(): number {
    return this.#version;
  }

  /** Whether there are changes that `nextUpdate` hasn't published yet. */
  get hasChanges(): boolean {
    return this.#version > 0 && (this.#hasNewInfo || this.#changed.size > 0);
  }

  get leadsAny(): boolean {
    return this.#claims.values().some(isLeading);
  }

  get(address: string): Claim | undefined {
    return this.#claims.get(address);
  }

  set(claim: Claim): void {
    if (isDeepStrictEqual(this.#claims.get(claim.address), claim)) return;
    this.#claims.set(claim.address, claim);
    this.#changed.add(claim.address);
  }

  remove(address: string): void {
    if (this.#claims.delete(address)) this.#changed.add(address);
  }

  /** Ends the claim on an address that nobody leads. If this node was the last to, it says so. */
  retire(address: string): void {
    const claim = this.#claims.get(address);
    if (claim === undefined || claim.state === "conflict") this.remove(address);
    else this.set({ address, state: "former", term: claim.term });
  }

  /** Changes what this node publishes about itself. Returns true if any value is different now. */
  setInfo(change: Partial<MemberInfo>): boolean {
    const info = { ...this.#info, ...change };
    if (isDeepStrictEqual(this.#info, info)) return false;
    this.#info = info;
    this.#hasNewInfo = true;
    return true;
  }

  /**
   * Continues the numbering at `version`. Returns an update with all claims, because no member has
   * the version before it.
   */
  publishFrom(version: number): ClaimsUpdate {
    this.#version = version;
    this.#changed.clear();
    this.#hasNewInfo = false;
    return this.fullUpdate();
  }

  /** An update with all claims of the present version, for a member that lacks earlier ones. */
  fullUpdate(): ClaimsUpdate {
    const claims = [...this.#claims.values()].slice(0, MAX_CLAIMS);
    const version = this.#version;
    return { publisher: this.#node, base: 0, version, info: this.#info, claims, removed: [] };
  }

  /**
   * Starts the next version, and returns the changes since the last one. Changes that don't fit
   * into one message stay for the next call.
   */
  nextUpdate(): ClaimsUpdate {
    const changed = [...this.#changed].slice(0, MAX_CLAIMS);
    for (const address of changed) this.#changed.delete(address);
    const info = this.#hasNewInfo ? this.#info : undefined;
    this.#hasNewInfo = false;
    this.#version += 1;
    return {
      publisher: this.#node,
      base: this.#version - 1,
      version: this.#version,
      info,
      claims: changed.flatMap((address) => this.#claims.get(address) ?? []),
      removed: changed.filter((address) => !this.#claims.has(address)),
    };
  }
}
