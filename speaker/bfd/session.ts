/**
 * One BFD session in asynchronous mode (RFC 5880): both ends send small packets all the time, and
 * an end that receives none for the detection time reports a failure.
 *
 * - Down: the peer is silent, or its session is down too.
 * - Init: this node receives the peer's packets, but the peer hasn't confirmed receiving ours.
 * - Up: each end receives the other's packets.
 * - AdminDown: the session was shut down on purpose.
 *
 * The echo function, demand mode, and authentication are left out. Single-hop (RFC 5881) and
 * multihop (RFC 5883) sessions differ only in their port and in `minimumTtl`.
 */

import type { BfdProfile } from "../../lib/config/bgp/bfd-profile.ts";
import {
  earliest,
  type Instant,
  isDue,
  LONG_AGO,
  type Machine,
  type Random,
} from "../state-machine/machine.ts";
import { type BfdPacket, type BfdState, Diagnostic, encodeBfdPacket } from "./bfd-packet.ts";

/** The settings of one session: the values of its BFDProfile, and its discriminator. */
export interface BfdSettings extends Pick<
  BfdProfile,
  "transmitIntervalMs" | "receiveIntervalMs" | "detectMultiplier" | "passiveMode" | "minimumTtl"
> {
  /** The number that identifies this session in packets (My Discriminator). It must not be 0. */
  readonly discriminator: number;
}

/** What a BFD session reacts to: a packet from the peer, new settings, a shutdown, or its timer. */
export type BfdInput =
  /** `ttl` is the TTL, or hop limit, of the received IP packet. */
  | { readonly kind: "packet"; readonly packet: BfdPacket; readonly ttl: number }
  /** The settings have changed. The session continues, and the discriminator stays the same. */
  | { readonly kind: "settings"; readonly settings: BfdSettings }
  /** The session ends on purpose. The peer must not treat the end as a failure. */
  | { readonly kind: "stop" }
  | { readonly kind: "timeout" };

/**
 * What a BFD session asks of its caller: to send a packet, or to report a new state or a dropped
 * packet.
 */
export type BfdOutput =
  | { readonly kind: "send"; readonly bytes: Uint8Array }
  /** `isFailure`: the session was up, and the path to the peer or the peer itself failed. */
  | { readonly kind: "changed"; readonly state: BfdState; readonly isFailure: boolean }
  | { readonly kind: "dropped"; readonly reason: "bfdTtl" | "bfdUnknownSession" };

/** Shortest interval between packets while the session isn't up. RFC 5880 section 6.8.3. */
const SLOW_INTERVAL_MS = 1_000;
/**
 * Each transmit interval is multiplied by a random factor from this value to 1, so that sessions
 * don't send in step. RFC 5880 section 6.8.7.
 */
const MIN_JITTER = 0.75;
const US_PER_MS = 1_000;

/** The state machine of one BFD session. It does no I/O: the caller passes packets and the time. */
export class BfdSession implements Machine<BfdInput, BfdOutput> {
  #settings: BfdSettings;
  /**
   * The intervals in effect. A slower transmit interval or a shorter receive interval takes effect
   * only when the peer has confirmed the change. RFC 5880 section 6.8.3.
   */
  #inEffect: Pick<BfdSettings, "transmitIntervalMs" | "receiveIntervalMs">;
  readonly #random: Random;
  #state: BfdState = "Down";
  #diagnostic: number = Diagnostic.none;
  /** The last packet of the peer. Undefined if none came within the detection time. */
  #remote: BfdPacket | undefined;
  /** Whether a poll sequence is under way: the peer hasn't confirmed the new intervals yet. */
  #isPolling = false;
  #sentAt: Instant = LONG_AGO;
  /** The interval from which `#sendAt` was computed. */
  #intervalMs: number | undefined;
  #sendAt: Instant | undefined;
  /** When the detection time expires, unless another packet arrives. */
  #detectAt: Instant | undefined;
  #outputs: BfdOutput[] = [];

  constructor(settings: BfdSettings, random: Random) {
    this.#settings = settings;
    this.#inEffect = settings;
    this.#random = random;
    this.#planSending();
  }

  get state(): BfdState {
    return this.#state;
  }

  nextTimeout(): Instant | undefined {
    return earliest(this.#sendAt, this.#detectAt);
  }

  handle(input: BfdInput, now: Instant): BfdOutput[] {
    this.#outputs = [];
    switch (input.kind) {
      case "packet":
        if (input.ttl < this.#settings.minimumTtl) {
          this.#outputs.push({ kind: "dropped", reason: "bfdTtl" });
        } else if ([0, this.#settings.discriminator].includes(input.packet.yourDiscriminator)) {
          this.#receive(input.packet, now);
        } else {
          this.#discardStale(input.packet, now);
        }
        break;
      case "settings":
        this.#change(input.settings, now);
        break;
      case "stop":
        this.#stop(now);
        break;
      case "timeout":
        this.#timeout(now);
        break;
    }
    return this.#outputs;
  }

  #receive(packet: BfdPacket, now: Instant): void {
    if (this.#state === "AdminDown") return;
    this.#remote = packet;
    if (packet.final) {
      this.#isPolling = false;
      this.#inEffect = this.#settings;
    }
    const remoteIntervalMs = packet.desiredMinTxInterval / US_PER_MS;
    const intervalMs = Math.max(this.#inEffect.receiveIntervalMs, remoteIntervalMs);
    // The detection time. RFC 5880 section 6.8.4.
    this.#detectAt = now + packet.detectMultiplier * intervalMs;
    const hasChanged = this.#enter(
      stateAfter(this.#state, packet.state),
      Diagnostic.neighborSignaledDown,
    );
    // The peer learns about a new state at once, not after the rest of the interval.
    if (hasChanged || packet.poll) this.#send(now, { isFinal: packet.poll });
    this.#planSending();
  }

  /**
   * Discards a packet for a former session of this node (RFC 5880 section 6.8.6). While FRR's
   * session is down, FRR never forgets this node's last discriminator (`bfd_recvtimer_cb` in
   * bfdd/bfd.c), so in passive mode this node would wait forever. It therefore sends one packet
   * with the new discriminator, even in passive mode.
   */
  #discardStale(packet: BfdPacket, now: Instant): void {
    this.#outputs.push({ kind: "dropped", reason: "bfdUnknownSession" });
    const isSilent = this.#state === "Down" && this.#sendAt === undefined;
    const maySend = now >= this.#sentAt + SLOW_INTERVAL_MS;
    if (isSilent && maySend && packet.state === "Down") this.#send(now);
  }

  #timeout(now: Instant): void {
    if (isDue(this.#detectAt, now)) {
      this.#detectAt = undefined;
      this.#remote = undefined;
      const hasChanged = this.#enter("Down", Diagnostic.detectionTimeExpired);
      if (hasChanged && !this.#settings.passiveMode) this.#send(now);
      this.#planSending();
    }
    if (isDue(this.#sendAt, now)) this.#send(now);
    this.#planSending();
  }

  #change(settings: BfdSettings, now: Instant): void {
    const { transmitIntervalMs, receiveIntervalMs } = this.#inEffect;
    this.#settings = settings;
    this.#inEffect = settings;
    if (this.#state === "Up") {
      this.#inEffect = {
        transmitIntervalMs: Math.min(transmitIntervalMs, settings.transmitIntervalMs),
        receiveIntervalMs: Math.max(receiveIntervalMs, settings.receiveIntervalMs),
      };
      this.#isPolling = true;
      this.#send(now);
    }
    this.#planSending();
  }

  #stop(now: Instant): void {
    this.#enter("AdminDown", Diagnostic.administrativelyDown);
    // No packet follows, so send this one `detectMultiplier` times. The peer then misses it only
    // after as many losses as would end the session anyway.
    for (let sent = 0; sent < this.#settings.detectMultiplier; sent++) this.#send(now);
    this.#sendAt = undefined;
    this.#detectAt = undefined;
  }

  /** Moves the session to this state, and reports it. Returns false if nothing has changed. */
  #enter(state: BfdState, diagnostic: number): boolean {
    if (state === this.#state) return false;
    const isFailure =
      this.#state === "Up" && state === "Down" && this.#remote?.state !== "AdminDown";
    this.#state = state;
    this.#diagnostic = state === "Up" || state === "Init" ? Diagnostic.none : diagnostic;
    // The interval changes when the session comes up, which needs a poll. RFC 5880 section 6.8.3.
    this.#isPolling = state === "Up";
    this.#inEffect = this.#settings;
    this.#outputs.push({ kind: "changed", state, isFailure });
    return true;
  }

  #send(now: Instant, { isFinal = false } = {}): void {
    const { discriminator, detectMultiplier, transmitIntervalMs, receiveIntervalMs } =
      this.#settings;
    const bytes = encodeBfdPacket({
      diagnostic: this.#diagnostic,
      state: this.#state,
      poll: this.#isPolling && !isFinal,
      final: isFinal,
      detectMultiplier,
      myDiscriminator: discriminator,
      yourDiscriminator: this.#remote?.myDiscriminator ?? 0,
      desiredMinTxInterval: this.#atLeastSlow(transmitIntervalMs) * US_PER_MS,
      requiredMinRxInterval: receiveIntervalMs * US_PER_MS,
    });
    this.#outputs.push({ kind: "send", bytes });
    this.#sentAt = now;
    this.#intervalMs = undefined;
  }

  /** The interval, or SLOW_INTERVAL_MS if the session isn't up and the interval is shorter. */
  #atLeastSlow(intervalMs: number): number {
    return this.#state === "Up" ? intervalMs : Math.max(SLOW_INTERVAL_MS, intervalMs);
  }

  /**
   * Plans the next packet, after a packet was sent or the interval has changed. A new interval
   * counts from the last packet, because the peer expects the next one within that interval.
   */
  #planSending(): void {
    const intervalMs = this.#periodMs();
    if (intervalMs !== undefined && intervalMs === this.#intervalMs) return;
    this.#intervalMs = intervalMs;
    this.#sendAt =
      intervalMs === undefined
        ? undefined
        : this.#sentAt + intervalMs * (MIN_JITTER + (1 - MIN_JITTER) * this.#random.next());
  }

  /**
   * The interval between two packets. Undefined if this end waits for the peer's first packet, or
   * if the peer wants no periodic packets. RFC 5880 section 6.8.7.
   */
  #periodMs(): number | undefined {
    if (this.#remote === undefined && this.#settings.passiveMode) return undefined;
    if (this.#remote?.requiredMinRxInterval === 0) return undefined;
    return Math.max(
      this.#atLeastSlow(this.#inEffect.transmitIntervalMs),
      (this.#remote?.requiredMinRxInterval ?? 0) / US_PER_MS,
    );
  }
}

/** The next state of this end after a packet with the peer's state. RFC 5880 section 6.8.6. */
function stateAfter(local: BfdState, remote: BfdState): BfdState {
  if (remote === "AdminDown") return "Down";
  if (local === "Down") {
    if (remote === "Down") return "Init";
    return remote === "Init" ? "Up" : "Down";
  }
  if (local === "Init") return remote === "Down" ? "Init" : "Up";
  return remote === "Down" ? "Down" : "Up";
}
