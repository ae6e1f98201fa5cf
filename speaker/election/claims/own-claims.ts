/** This node's claims. Changes are collected, and then published together as one new version. */

import { isDeepStrictEqual } from "node:util";
import { type Claim, type ClaimsUpdate, MAX_CLAIMS, type MemberInfo } from "../messages/message.ts";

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
  /** 0 until `publishFrom`. */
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

  /** There are changes for `nextUpdate` to publish. */
  get hasChanges(): boolean {
    return this.#version > 0 && (this.#hasNewInfo || this.#changed.size > 0);
  }

  get size(): number {
    return this.#claims.size;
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

  /** Returns true if something changed. */
  setInfo(change: Partial<MemberInfo>): boolean {
    const info = { ...this.#info, ...change };
    if (isDeepStrictEqual(this.#info, info)) return false;
    this.#info = info;
    this.#hasNewInfo = true;
    return true;
  }

  /** Jumps to `version`. Returns all claims, because no member has a base for a partial update. */
  publishFrom(version: number): ClaimsUpdate {
    this.#version = version;
    this.#changed.clear();
    this.#hasNewInfo = false;
    return this.fullUpdate();
  }

  fullUpdate(): ClaimsUpdate {
    const claims = [...this.#claims.values()].slice(0, MAX_CLAIMS);
    const version = this.#version;
    return { publisher: this.#node, base: 0, version, info: this.#info, claims, removed: [] };
  }

  /** The next version. Changes above the limit of a message stay for the next call. */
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
