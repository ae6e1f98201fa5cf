/**
 * The situation of this node: whether it may take addresses, and whether it receives messages from
 * a majority of the speakers.
 */
import type { Instant } from "../../machine.ts";
import type { Peer } from "./peer.ts";

/**
 * Time for which a speaker that has loaded its table takes no address. It learns what the others
 * lead, and what it led before its restart. In a cold start, it gives other nodes the chance to get
 * their share.
 */
export const START_AFTER_MS = 1000;

/** In larger clusters, each node receives heartbeats from only a few others. */
const HEARD_AS_A_WHOLE = 16;
/** The nodes whose heartbeats arrived within this time are a sample of a large cluster. */
const SAMPLE_WITHIN_MS = 3000;
/**
 * More than half of the sample must have sent a heartbeat within two intervals, and at least within
 * this time.
 */
const SAMPLE_HEARD_WITHIN_MS = 600;

/** A node that has received nothing for this time takes no address. */
const DEAF_AFTER_MS = 3000;
export class LocalStatus {
  readonly #node: string;
  readonly #peer: (node: string) => Peer | undefined;
  readonly #sampleHeardWithinMs: number;
  ready = false;
  readyAt: Instant = 0;
  fresh = false;
  /** Nodes whose condition Ready isn't true. */
  notReady: ReadonlySet<string> = new Set();
  settled = false;
  /** This node hands everything over, because it stops. */
  stopping = false;
  /** The nodes that count for a majority. Undefined until the first `setKnown`. */
  #known: ReadonlySet<string> | undefined;
  #heardAt: Instant | undefined;
  #majoritySince: Instant | undefined;

  /** @param heartbeatMs the time in which each of the others sends a heartbeat */
  constructor(node: string, peer: (node: string) => Peer | undefined, heartbeatMs: number) {
    this.#node = node;
    this.#peer = peer;
    this.#sampleHeardWithinMs = Math.max(SAMPLE_HEARD_WITHIN_MS, 2 * heartbeatMs);
  }

  /** This node may take addresses that have no leader. */
  get canClaim(): boolean {
    return this.ready && this.settled && !this.stopping;
  }

  /** The cluster has only this node, so nothing can arrive from others. */
  get isAlone(): boolean {
    return this.#known?.size === 1;
  }

  /** A frame or message from another machine arrived. Returns true if there was none for long. */
  heard(now: Instant): boolean {
    const wasDeaf = !this.hears(now);
    this.#heardAt = now;
    return wasDeaf;
  }

  /** True if this node receives something from others. */
  hears(now: Instant): boolean {
    return this.isAlone || (this.#heardAt !== undefined && now - this.#heardAt <= DEAF_AFTER_MS);
  }

  /** Start of the time in which messages from a majority arrived without a break. */
  get majoritySince(): Instant | undefined {
    return this.#majoritySince;
  }

  /** Returns true if the nodes are different from before. */
  setKnown(nodes: readonly string[], now: Instant): boolean {
    const known = new Set([this.#node, ...nodes]);
    if (
      this.#known?.size === known.size &&
      nodes.every((node) => this.#known?.has(node) === true)
    ) {
      return false;
    }
    this.#known = known;
    this.updateMajority(now);
    return true;
  }

  /** A heartbeat arrived from this member. */
  said(node: string, now: Instant): void {
    const peer = this.#peer(node);
    if (peer === undefined) return;
    peer.saidAt = now;
    if (this.#majoritySince === undefined) this.updateMajority(now);
  }

  /**
   * Counts the nodes that are alive and missed no heartbeat, and decides whether they are a
   * majority. In a large cluster, this node knows the state of most others only from reports. If it
   * is cut off, these reports are wrong for some seconds. So it also checks the nodes whose
   * heartbeats it receives itself.
   */
  updateMajority(now: Instant): void {
    const known = this.#known ?? new Set([this.#node]);
    let [heard, sample, sampleHeard] = [1, 0, 0];
    for (const node of known) {
      const peer = node === this.#node ? undefined : this.#peer(node);
      if (peer === undefined) continue;
      if (peer.isHeard) heard += 1;
      if (now - peer.saidAt > SAMPLE_WITHIN_MS) continue;
      sample += 1;
      if (peer.isHeard && now - peer.saidAt <= this.#sampleHeardWithinMs) sampleHeard += 1;
    }
    const isSound = known.size <= HEARD_AS_A_WHOLE || sampleHeard > sample / 2;
    const isMajority = heard > known.size / 2 && isSound;
    if (!isMajority) this.#majoritySince = undefined;
    else this.#majoritySince ??= now;
  }
}
