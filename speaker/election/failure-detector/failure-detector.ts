/**
 * Finds dead nodes. SWIM's probes only show that a speaker is silent. This machine also asks the
 * kernel of its node, because the kernel continues to forward traffic when the speaker has
 * stopped.
 *
 * Every speaker sends heartbeats to its observers (`observers.ts`). An observer that misses a
 * heartbeat asks the kernel of the silent node (`peer-watch.ts`). If the kernel is silent as well,
 * the observer repeatedly sends a report to all speakers. Each speaker decides by itself:
 *
 * - An observer must notice the silence itself, and needs one other observer that does too, unless it
 *   receives nothing from other observers.
 * - A speaker that doesn't observe the node needs the reports of two. Any message of the node's
 *   speaker ends suspicion, reports, and decision.
 *
 * **Without a connection.** A node that receives nothing at all decides nothing (`reception.ts`).
 *
 * **After a pause.** If this process was paused for more than WOKE_LAG_MS, the pause doesn't count
 * as silence.
 *
 * Limits: state per listed peer; reports per peer, one of each listed peer.
 */

import { strict as assert } from "node:assert";
import type { Instant, Machine } from "../../machine.ts";
import type {
  FailureDetectorInput,
  FailureDetectorOutput,
  DetectionProfile,
  WatchedPeer,
} from "./failure-detector-protocol.ts";
import {
  observedBy,
  observerRing,
  type ObserverRing,
  observersOf,
  receiversOf,
} from "./observers.ts";
import { PeerWatch } from "./peer-watch.ts";
import { Reception } from "./reception.ts";

export interface FailureDetectorOptions {
  /** This node's name, as peers list it. */
  readonly node: string;
  readonly profile: DetectionProfile;
}

/** Interval at which an observer repeats its report. */
export const REPORT_INTERVAL_MS = 250;
/** Time for which a report counts: three may be lost. */
export const REPORT_TTL_MS = 1_000;
/** A pause of this process after which silences of others don't count. */
const WOKE_LAG_MS = 100;

/**
 * Silence of a speaker on a node that lives, after which the user should look at the port. A
 * speaker that isn't a member may only be starting, and pulling its image.
 */
export const UNREACHABLE_AFTER_MS = { member: 10_000, absent: 90_000 } as const;

interface Peer {
  readonly node: string;
  address: string;
  isLive: boolean;
  /** Boot ID in its last message. 0 before that. */
  boot: number;
  heardAt: Instant;
  /** Undefined if this node isn't one of its observers. Then only the reports of others count. */
  watch: PeerWatch | undefined;
  /** When this node last reported its silence. Undefined after it has withdrawn the report. */
  reportedAt: Instant | undefined;
  /** `suspected` is out, `cleared` is not. */
  isSuspect: boolean;
  isUnreachable: boolean;
  /** The observers that report its silence, and until when each report counts. */
  readonly reports: Map<string, Instant>;
}

export class FailureDetector implements Machine<FailureDetectorInput, FailureDetectorOutput> {
  readonly #node: string;
  readonly #profile: DetectionProfile;
  readonly #reception: Reception;
  readonly #peers = new Map<string, Peer>();
  #ring: ObserverRing = [];
  /** The nodes that get its heartbeats. */
  #receivers: readonly string[] = [];
  #nextBeat: Instant | undefined;
  /** The last time that all that was due was done. */
  #lastLook: Instant = -Infinity;
  #lastNow: Instant = -Infinity;

  constructor({ node, profile }: FailureDetectorOptions) {
    this.#node = node;
    this.#profile = profile;
    this.#reception = new Reception(profile);
  }

  handle(input: FailureDetectorInput, now: Instant): FailureDetectorOutput[] {
    assert.ok(now >= this.#lastNow, "time went back");
    this.#lastNow = now;
    const outputs: FailureDetectorOutput[] = [];
    switch (input.kind) {
      case "peers":
        this.#setPeers(input.peers, now, outputs);
        break;
      case "heard":
        this.#heard(input.node, input.boot, now, outputs);
        break;
      case "answer":
        this.#answered(input.address, now, outputs);
        break;
      case "frame":
        this.#reception.received(now);
        break;
      case "report":
        this.#takeReport(input, now, outputs);
        break;
      case "woke":
        if (input.lagMs > WOKE_LAG_MS) this.#wake(now, input.lagMs);
        break;
      case "timeout":
        this.#timeout(now, outputs);
        break;
    }
    return outputs;
  }

  nextTimeout(): Instant | undefined {
    let next = this.#nextBeat;
    for (const { watch, reports } of this.#peers.values()) {
      if (watch !== undefined) next = earlier(next, watch.nextLook(this.#lastLook));
      else for (const expiresAt of reports.values()) next = earlier(next, expiresAt);
    }
    return next;
  }

  /**
   * This node watches the speaker itself, and receives its messages. So the reports of others don't
   * matter.
   */
  hears(node: string): boolean {
    const peer = this.#peers.get(node);
    return peer?.watch !== undefined && !peer.isSuspect;
  }

  #setPeers(peers: readonly WatchedPeer[], now: Instant, outputs: FailureDetectorOutput[]): void {
    const listed = new Map(peers.map((peer) => [peer.node, peer]));
    listed.delete(this.#node);
    const before = this.#peers.size;
    for (const peer of this.#peers.values()) {
      if (!listed.has(peer.node)) this.#forget(peer, outputs);
    }
    const areSame = this.#peers.size === before && listed.size === before;
    for (const { node, address, isLive } of listed.values()) {
      const known = this.#peers.get(node);
      if (known === undefined) {
        this.#peers.set(node, {
          node,
          address,
          isLive,
          boot: 0,
          heardAt: now,
          watch: undefined,
          reportedAt: undefined,
          isSuspect: false,
          isUnreachable: false,
          reports: new Map(),
        });
      } else {
        known.address = address;
        known.isLive = isLive;
      }
    }
    // A node that was found dead has left the peers before, and is still on the ring.
    if (!areSame || this.#ring.length !== this.#peers.size + 1) {
      this.#ring = observerRing([this.#node, ...this.#peers.keys()]);
    }
    this.#observeNeighbors(now, outputs);
    this.#receivers = receiversOf(this.#node, this.#ring, this.#isLive);
    this.#nextBeat = this.#receivers.length === 0 ? undefined : (this.#nextBeat ?? now);
  }

  #forget(peer: Peer, outputs: FailureDetectorOutput[]): void {
    setUnreachable(peer, false, outputs);
    this.#peers.delete(peer.node);
    for (const { reports } of this.#peers.values()) reports.delete(peer.node);
  }

  readonly #isLive = (node: string): boolean =>
    node === this.#node || this.#peers.get(node)?.isLive === true;

  #observeNeighbors(now: Instant, outputs: FailureDetectorOutput[]): void {
    const observed = new Set(observedBy(this.#node, this.#ring, this.#isLive));
    for (const peer of this.#peers.values()) {
      if (observed.has(peer.node)) {
        peer.watch ??= new PeerWatch(this.#profile, now);
      } else if (peer.watch !== undefined) {
        peer.watch = undefined;
        peer.reportedAt = undefined;
        if (peer.reports.size === 0) clear(peer, outputs);
      }
    }
  }

  #heard(node: string, boot: number, now: Instant, outputs: FailureDetectorOutput[]): void {
    const peer = this.#peers.get(node);
    if (peer === undefined || boot < peer.boot) return;
    this.#reception.received(now);
    peer.boot = boot;
    peer.heardAt = now;
    peer.reports.clear();
    peer.watch?.restart(now);
    if (peer.reportedAt !== undefined) this.#report(peer, false, now, outputs);
    setUnreachable(peer, false, outputs);
    clear(peer, outputs);
  }

  #answered(address: string, now: Instant, outputs: FailureDetectorOutput[]): void {
    this.#reception.received(now);
    for (const peer of this.#peers.values()) {
      if (peer.address !== address) continue;
      peer.watch?.answered(now);
      this.#look(peer, now, outputs);
    }
  }

  #takeReport(
    { from, about, boot, class: reported }: Extract<FailureDetectorInput, { kind: "report" }>,
    now: Instant,
    outputs: FailureDetectorOutput[],
  ): void {
    const peer = this.#peers.get(about);
    // A report about an earlier start says nothing about this one.
    if (peer === undefined || from === about || !this.#peers.has(from) || boot < peer.boot) return;
    if (reported === "heard" || reported === "away") peer.reports.delete(from);
    else peer.reports.set(from, now + REPORT_TTL_MS);
    this.#look(peer, now, outputs);
  }

  #wake(now: Instant, lagMs: number): void {
    for (const peer of this.#peers.values()) {
      peer.watch?.skip(lagMs, now);
      peer.reportedAt = undefined;
      // They came in before this process paused; those that still hold come again.
      peer.reports.clear();
    }
    this.#nextBeat = this.#nextBeat === undefined ? undefined : now;
  }

  #timeout(now: Instant, outputs: FailureDetectorOutput[]): void {
    this.#lastLook = now;
    this.#beat(now, outputs);
    for (const peer of this.#peers.values()) this.#look(peer, now, outputs);
  }

  #beat(now: Instant, outputs: FailureDetectorOutput[]): void {
    if (this.#nextBeat === undefined || now < this.#nextBeat) return;
    for (const node of this.#receivers) outputs.push({ kind: "heartbeat", to: node });
    // Keeps the rhythm when it is a little late, and begins a new one when it is very late.
    const next = this.#nextBeat + this.#profile.beatIntervalMs;
    this.#nextBeat = next > now ? next : now + this.#profile.beatIntervalMs;
  }

  #look(peer: Peer, now: Instant, outputs: FailureDetectorOutput[]): void {
    dropExpired(peer.reports, now);
    if (peer.watch === undefined) this.#lookAtReports(peer, now, outputs);
    else this.#observe(peer, peer.watch, now, outputs);
  }

  #observe(peer: Peer, watch: PeerWatch, now: Instant, outputs: FailureDetectorOutput[]): void {
    if (watch.suspect(now)) suspect(peer, outputs);
    if (!watch.isSuspected) return;
    if (watch.takeAsk(now)) outputs.push({ kind: "ask", address: peer.address });
    const patienceMs = UNREACHABLE_AFTER_MS[peer.isLive ? "member" : "absent"];
    if (!watch.isDead(now) && now - watch.silentSince >= patienceMs) {
      setUnreachable(peer, true, outputs);
    }
    const isSilent = watch.isDead(now) && this.#reception.provesSilenceSince(watch.lastSignAt, now);
    if (!isSilent) {
      if (peer.reportedAt !== undefined) this.#report(peer, false, now, outputs);
      return;
    }
    if (peer.reportedAt === undefined || now >= peer.reportedAt + REPORT_INTERVAL_MS) {
      this.#report(peer, true, now, outputs);
    }
    if (peer.reports.size > 0 || !this.#hearsAnotherObserver(peer)) {
      this.#declareDead(peer, now - watch.silentSince, outputs);
    }
  }

  #lookAtReports(peer: Peer, now: Instant, outputs: FailureDetectorOutput[]): void {
    if (peer.reports.size === 0) {
      clear(peer, outputs);
      return;
    }
    suspect(peer, outputs);
    if (peer.reports.size >= 2) this.#declareDead(peer, now - peer.heardAt, outputs);
  }

  #declareDead(peer: Peer, silentForMs: number, outputs: FailureDetectorOutput[]): void {
    this.#forget(peer, outputs);
    outputs.push({ kind: "nodeDead", node: peer.node, silentForMs });
  }

  /** Whether a second opinion can be had. */
  #hearsAnotherObserver(peer: Peer): boolean {
    return observersOf(peer.node, this.#ring, this.#isLive).some(
      (node) => node !== this.#node && this.#peers.get(node)?.isSuspect === false,
    );
  }

  #report(peer: Peer, isSilent: boolean, now: Instant, outputs: FailureDetectorOutput[]): void {
    peer.reportedAt = isSilent ? now : undefined;
    outputs.push({
      kind: "report",
      about: peer.node,
      boot: peer.boot,
      class: isSilent ? "silent" : "heard",
    });
  }
}

function setUnreachable(
  peer: Peer,
  isUnreachable: boolean,
  outputs: FailureDetectorOutput[],
): void {
  if (peer.isUnreachable === isUnreachable) return;
  peer.isUnreachable = isUnreachable;
  outputs.push({ kind: "unreachable", node: peer.node, isUnreachable });
}

function suspect(peer: Peer, outputs: FailureDetectorOutput[]): void {
  if (peer.isSuspect) return;
  peer.isSuspect = true;
  outputs.push({ kind: "suspected", node: peer.node });
}

function clear(peer: Peer, outputs: FailureDetectorOutput[]): void {
  if (!peer.isSuspect) return;
  peer.isSuspect = false;
  outputs.push({ kind: "cleared", node: peer.node });
}

function dropExpired(reports: Map<string, Instant>, now: Instant): void {
  for (const [from, expiresAt] of reports) if (expiresAt <= now) reports.delete(from);
}

function earlier(a: Instant | undefined, b: Instant): Instant {
  return a === undefined || b < a ? b : a;
}
