/**
 * Runs the BGP sessions of this node: connects their state machines to sockets and to the clock. A
 * change or an error in one session doesn't affect the others.
 */

import type { Routes } from "../../../lib/placement/route.ts";
import { type Clock, sleep, type Timer } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { Random } from "../../../lib/runtime/random.ts";
import type { SessionReason } from "../../../lib/status/session-reason.ts";
import {
  BgpSession,
  type SessionInput,
  type SessionSettings,
  type SessionStatus,
} from "../../bgp/session.ts";
import type {
  ConnectToRouter,
  RouterConnection,
  RouterTarget,
} from "../../linux/sockets/router-connection.ts";

/** How to reach a peer and what to announce to it. */
export interface SessionPlan {
  readonly target: RouterTarget;
  readonly settings: SessionSettings;
  /** See `BgpPeer`. */
  readonly hasHoldTime: boolean;
  readonly routes: Routes;
}

export interface PeerStatus extends SessionStatus {
  /** This node's address in the last attempt to connect. */
  readonly sourceAddress: string | undefined;
  readonly reason: SessionReason | undefined;
}

export interface BgpSessionsOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly connect: ConnectToRouter;
  /**
   * How long to wait before this node replaces a working session, so that the nodes do it one after
   * the other (milliseconds).
   */
  readonly turnMs: (peer: string) => number;
  /** Called when the status of this peer may have changed. */
  readonly onChanged: (peer: string) => void;
}

export class BgpSessions {
  readonly #options: BgpSessionsOptions;
  /**
   * By name of the BGPPeer. Stopped sessions stay here, because a new session with the same peer
   * must wait until the router has noticed the end of the old one.
   */
  readonly #sessions = new Map<string, PeerSession>();

  constructor(options: BgpSessionsOptions) {
    this.#options = options;
  }

  /** Starts, updates, and stops sessions, so that they match the plans (by name of the BGPPeer). */
  replace(plans: ReadonlyMap<string, SessionPlan>): void {
    for (const [peer, session] of this.#sessions) {
      if (plans.has(peer) || session.isStopped) continue;
      const renamed = [...plans].find(
        ([name, plan]) => !this.#sessions.has(name) && session.canFollow(plan),
      );
      if (renamed === undefined) continue;
      const [newName] = renamed;
      this.#sessions.delete(peer);
      this.#sessions.set(newName, session);
      session.peer = newName;
    }
    for (const [peer, session] of this.#sessions) {
      if (!plans.has(peer) && !session.isStopped) session.stop({ keepsRoutes: false });
    }
    for (const [peer, plan] of plans) {
      const session = this.#sessions.get(peer);
      if (session === undefined) {
        this.#sessions.set(peer, new PeerSession(peer, plan, this.#options));
      } else {
        session.follow(plan);
      }
    }
  }

  /** Undefined if there is no such session. */
  status(peer: string): PeerStatus | undefined {
    return this.#sessions.get(peer)?.status;
  }

  /**
   * What the present session with this peer connects to. If the BGPPeer names an interface, the
   * address is that of the router that was discovered there.
   */
  targetOf(peer: string): RouterTarget | undefined {
    return this.#sessions.get(peer)?.target;
  }

  /** BFD reports that the path to the peer is down. */
  bfdDown(peer: string): void {
    this.#sessions.get(peer)?.handle({ kind: "bfdDown" });
  }

  /** Ends all sessions. With `keepsRoutes`, routers with graceful restart keep the routes. */
  stop(options: { readonly keepsRoutes: boolean }): void {
    for (const session of this.#sessions.values()) session.stop(options);
    this.#sessions.clear();
  }
}

/**
 * Time from the end of a session to the start of its replacement (milliseconds). FRR deletes a
 * dynamic neighbor some time after it has closed the connection. A new connection that arrives
 * before the deletion can get lost, and then this node has no session for minutes.
 */
export const REPLACE_AFTER_MS = 1_000;

/**
 * The session with one peer. When the plan changes too much, a new session replaces the old
 * one.
 */
class PeerSession {
  /** Name of the BGPPeer. */
  peer: string;
  readonly #options: BgpSessionsOptions;
  /** The newest plan. */
  #plan: SessionPlan;
  /**
   * The plan of the present session. It differs from `#plan` while a replacement waits for its
   * turn.
   */
  #current: SessionPlan;
  #machine: BgpSession;
  #connection: RouterConnection | undefined;
  #timer: Timer | undefined;
  /** Set while a plan that needs another session waits for this node's turn. */
  #turn: Timer | undefined;
  #router: string | undefined;
  #sourceAddress: string | undefined;
  /** Why the last connection ended, until the next one has a result. */
  #reason: SessionReason | undefined;
  /** Resolves when the router has closed the last connection. Undefined if there was none. */
  #closed: Promise<void> | undefined;
  #isPaused = false;
  #isStopped = false;

  constructor(peer: string, plan: SessionPlan, options: BgpSessionsOptions) {
    this.peer = peer;
    this.#options = options;
    this.#plan = plan;
    this.#current = plan;
    this.#machine = new BgpSession(plan.settings, options.random, plan.routes);
    this.#setTimer();
  }

  get status(): PeerStatus {
    const reason = this.#turn === undefined ? this.#reason : "WaitingForTurn";
    return { ...this.#machine.status, sourceAddress: this.#sourceAddress, reason };
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  get target(): RouterTarget {
    const { target } = this.#current;
    return { ...target, address: target.address ?? this.#router };
  }

  /** Whether the present session can continue with this plan. */
  canFollow(plan: SessionPlan): boolean {
    return identityOf(plan) === identityOf(this.#current);
  }

  /**
   * Adopts this plan. If the present session can't follow it, the session is replaced in this
   * node's turn.
   */
  follow(plan: SessionPlan): void {
    this.#plan = plan;
    if (this.#isStopped) {
      void this.#replace();
      return;
    }
    if (!this.canFollow(plan)) {
      const { clock, turnMs } = this.#options;
      this.#turn ??= clock.after(turnMs(this.peer), () => void this.#replace());
    } else {
      this.#turn?.cancel();
      this.#turn = undefined;
      this.#current = plan;
      this.handle({ kind: "timers", settings: plan.settings });
    }
    this.handle({ kind: "routes", routes: plan.routes });
  }

  stop({ keepsRoutes }: { readonly keepsRoutes: boolean }): void {
    this.#turn?.cancel();
    this.#turn = undefined;
    this.#isStopped = true;
    this.handle({ kind: "stop", keepsRoutes });
  }

  handle(input: SessionInput): void {
    try {
      this.#perform(input);
    } catch (error) {
      const { log } = this.#options;
      log.error("bgpSessionFailed", {
        msg:
          "An unexpected error ended a BGP session. " +
          "Other sessions continue, and this node reconnects",
        name: this.peer,
        reason: error,
      });
      this.#perform({ kind: "failed", error });
      // Close the connection here, because the error may have kept the session from doing so.
      this.#closed = this.#connection?.close() ?? this.#closed;
      this.#connection = undefined;
    }
    // Turns only protect working sessions, so replace a session that isn't established at once.
    if (this.#turn !== undefined && this.status.state !== "Established") void this.#replace();
    this.#setTimer();
  }

  #perform(input: SessionInput): void {
    // Check whether the addresses of this end have changed. They rarely do, and a node can have
    // thousands, so read them only on timeouts. A session without a hold time has no timeouts, so
    // it reads them when the routes change.
    const replacesTimeout = input.kind === "routes" && this.#machine.nextTimeout() === undefined;
    const checksAddresses = input.kind === "timeout" || replacesTimeout;
    const local = checksAddresses ? this.#connection?.localEnd() : undefined;
    if (local !== undefined) this.#perform({ kind: "moved", local });
    for (const output of this.#machine.handle(input, this.#options.clock.now())) {
      switch (output.kind) {
        case "connect":
          this.#connection = this.#options.connect(this.#current.target, {
            onSource: (address) => {
              this.#sourceAddress = address;
            },
            onConnected: (local, router) => {
              this.#router = router;
              this.#reason = undefined;
              this.handle({ kind: "connected", local });
            },
            onReceived: (bytes) => this.handle({ kind: "received", bytes }),
            onEnd: (why, reason) => {
              this.handle({ kind: "disconnected", reason: why });
              this.#reason = reason;
              if (reason !== undefined) this.#options.onChanged(this.peer);
            },
          });
          break;
        case "send":
          this.#connection?.send(output.bytes);
          break;
        case "close":
          this.#reason = undefined;
          this.#closed = this.#connection?.close();
          this.#connection = undefined;
          break;
        case "changed":
          this.#options.onChanged(this.peer);
          break;
      }
    }
  }

  /** Ends the session, and starts one with the newest plan when the router is ready for it. */
  async #replace(): Promise<void> {
    const { clock, random } = this.#options;
    const isSamePath = pathOf(this.#current) === pathOf(this.#plan);
    this.stop({ keepsRoutes: this.#current.settings.gracefulRestart && isSamePath });
    this.#current = this.#plan;
    const machine = new BgpSession(this.#plan.settings, random, this.#plan.routes);
    this.#machine = machine;
    this.#isStopped = false;
    this.#isPaused = true;
    if (this.#closed !== undefined) {
      await this.#closed;
      await sleep(clock, REPLACE_AFTER_MS);
    }
    // If the plan has changed again during the wait, a later call starts the session.
    if (this.#machine !== machine) return;
    this.#isPaused = false;
    this.#setTimer();
  }

  #setTimer(): void {
    this.#timer?.cancel();
    if (this.#isPaused) return;
    const { clock } = this.#options;
    const at = this.#machine.nextTimeout();
    this.#timer =
      at === undefined
        ? undefined
        : clock.after(at - clock.now(), () => this.handle({ kind: "timeout" }));
  }
}

/**
 * A text that is equal for all plans that one session can follow. A change of any field needs a new
 * session, except for the timers that aren't negotiated, and what follows from those.
 */
function identityOf({ target, settings, hasHoldTime }: SessionPlan): string {
  const holdTimeSeconds = hasHoldTime ? settings.holdTimeSeconds : undefined;
  return JSON.stringify([
    { ...target, maxSilenceMs: 0 },
    { ...settings, holdTimeSeconds, connectTimeSeconds: 0, keepaliveTimeSeconds: 0 },
  ]);
}

/**
 * A text that is equal for plans whose connections have the same two ends. Only then does the
 * router replace the routes of the former session with those of the new one.
 */
function pathOf({ target: { address, port, sourceAddress, device } }: SessionPlan): string {
  return JSON.stringify([address, port, sourceAddress, device]);
}
