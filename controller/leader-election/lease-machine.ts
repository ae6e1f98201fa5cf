/**
 * Leader election by a Lease, with the rules of client-go. A leader renews the Lease. Another
 * candidate takes it when its content hasn't changed for the Lease's whole duration. Each process
 * uses its own monotonic clock only.
 *
 * There is no split brain. The leader's deadline (30 s) starts when it _sends_ its last successful
 * write. A candidate's wait (40 s) starts later, when it _receives_ that write. Only clocks whose
 * rates differ by more than a third can break this. Writes are conditional on the version that was
 * read, so one of two candidates wins.
 *
 * A watch reports changes of the Lease, so candidates don't poll. A candidate still reads before it
 * takes the Lease, so a watch that hangs or lags can only delay a takeover.
 */

import { invariant } from "../../lib/invariant.ts";
import { backoffMs } from "../../lib/kube/backoff.ts";

/** Monotonic milliseconds. */
type Instant = number;

/** The times of the leader election, named as in client-go. */
export interface LeaseTimings {
  /** A candidate takes a Lease that wasn't renewed for this time. */
  readonly leaseDurationMs: number;
  /**
   * A leader that can't renew steps down after this time. It must be shorter than
   * `leaseDurationMs`.
   */
  readonly renewDeadlineMs: number;
  /** Time between renewals. */
  readonly renewPeriodMs: number;
  /** Time until the next attempt after a request has failed. */
  readonly retryPeriodMs: number;
}

/**
 * The times that the controller uses. The renew period and the duration are those of a kubelet's
 * Lease. Shorter times would replace a dead replica sooner, but each renewal is a write to etcd.
 */
export const LEASE_TIMINGS: LeaseTimings = {
  leaseDurationMs: 40_000,
  renewDeadlineMs: 30_000,
  renewPeriodMs: 10_000,
  retryPeriodMs: 1_000,
};

/** The fields of a Lease that the election needs, as read from the API server. */
export interface ObservedLease {
  /** The identity of the Lease's holder. Undefined when the Lease is free. */
  readonly holder: string | undefined;
  readonly durationMs: number;
  readonly transitions: number;
  readonly resourceVersion: string;
  /** Any text that changes whenever the holder writes. */
  readonly fingerprint: string;
}

/**
 * The new content of the Lease. The caller adds the time of day as renewTime, and also as
 * acquireTime if `acquired` is true.
 */
export interface LeaseWrite {
  /** The identity of the new holder. Undefined releases the Lease. */
  readonly holder: string | undefined;
  readonly durationMs: number;
  readonly transitions: number;
  readonly acquired: boolean;
}

/**
 * An event for the state machine. In an answer or a failure, `request` is the number of the read or
 * write that it belongs to. Answers to requests that have timed out are ignored.
 */
export type LeaseInput =
  | { readonly kind: "start" }
  | { readonly kind: "timeout" }
  /** The answer to a read or write; `lease` is undefined when it doesn't exist. */
  | {
      readonly kind: "answered";
      readonly request: number;
      readonly lease: ObservedLease | undefined;
    }
  /** The watch reports a change; `lease` is undefined when it was deleted. */
  | { readonly kind: "changed"; readonly lease: ObservedLease | undefined }
  /**
   * A read or write has failed. `conflict` means that another candidate wrote in between.
   * `refusedMs` says for how long the API server has refused such requests.
   */
  | {
      readonly kind: "failed";
      readonly request: number;
      readonly conflict: boolean;
      readonly refusedMs?: number;
    }
  | { readonly kind: "stop" };

/** What the state machine asks of its caller: a request to the API server, or a notification. */
export type LeaseOutput =
  | { readonly kind: "read"; readonly request: number }
  /** Creates the Lease when `resourceVersion` is undefined, else changes that version of it. */
  | {
      readonly kind: "write";
      readonly request: number;
      readonly write: LeaseWrite;
      readonly resourceVersion: string | undefined;
    }
  | { readonly kind: "startedLeading" }
  | { readonly kind: "stoppedLeading"; readonly reason: "lost" | "released" }
  | { readonly kind: "newLeader"; readonly identity: string }
  /** The last output, after `stop`. */
  | { readonly kind: "stopped" };

interface Pending {
  readonly kind: "read" | "write" | "release";
  readonly request: number;
  readonly sentAt: Instant;
}

/** A retry is up to this fraction later, at random, to spread the candidates. */
const JITTER = 0.2;

/** The state machine of one candidate for the Lease. It does no I/O, and reads no clock. */
export class LeaseMachine {
  readonly #identity: string;
  readonly #predecessorPrefix: string | undefined;
  readonly #timings: LeaseTimings;
  readonly #random: { next(): number };
  #pending: Pending | undefined;
  #requests = 0;
  #observed: ObservedLease | undefined;
  /** Until this time, another candidate may lead. Undefined until the Lease is first seen. */
  #heldUntil: Instant | undefined;
  /**
   * Whether the watch has reported a change that needs a new request. The answer to a pending
   * request isn't enough, because it may be older than that change.
   */
  #mustLookAgain = false;
  #leading = false;
  /** When the last successful write was sent. */
  #renewedAt: Instant = 0;
  #nextAttemptAt: Instant | undefined;
  #reported: string | undefined;
  #stopping = false;
  #stopped = false;

  constructor(options: {
    readonly identity: string;
    /** A holder whose identity begins with this is a process that has ended. */
    readonly predecessorPrefix?: string | undefined;
    readonly timings: LeaseTimings;
    readonly random: { next(): number };
  }) {
    this.#identity = options.identity;
    this.#predecessorPrefix = options.predecessorPrefix;
    this.#timings = options.timings;
    this.#random = options.random;
  }

  get isLeader(): boolean {
    return this.#leading;
  }

  /** Processes one input, and returns the actions to take. Never throws. `now` never goes back. */
  handle(input: LeaseInput, now: Instant): LeaseOutput[] {
    const out: LeaseOutput[] = [];
    if (this.#stopped) return out;
    // The deadline is checked before the input, so that a late answer can't extend the leadership.
    if (this.#leading && now >= this.#renewedAt + this.#timings.renewDeadlineMs) {
      this.#stepDown("lost", out);
    }
    switch (input.kind) {
      case "start":
        this.#nextAttemptAt = now;
        break;
      case "timeout":
        break;
      case "answered":
        this.#answered(input, now, out);
        break;
      case "changed":
        this.#changed(input.lease, now, out);
        break;
      case "failed":
        this.#failed(input, now, out);
        break;
      case "stop":
        this.#stop(now, out);
        break;
    }
    if (this.#pending !== undefined && now >= this.#pending.sentAt + this.#requestTimeoutMs) {
      this.#failed({ kind: "failed", request: this.#pending.request, conflict: false }, now, out);
    }
    const isIdle = !this.#stopping && this.#pending === undefined;
    const isDue = this.#nextAttemptAt !== undefined && now >= this.#nextAttemptAt;
    if (isIdle && (isDue || this.#mustLookAgain)) this.#attempt(now, out);
    this.#checkInvariants(now);
    return out;
  }

  /** When to call `handle` with a timeout, if no other input comes first. */
  nextTimeout(): Instant | undefined {
    if (this.#stopped) return undefined;
    const deadlines: Instant[] = [];
    if (this.#leading) deadlines.push(this.#renewedAt + this.#timings.renewDeadlineMs);
    if (this.#pending !== undefined) {
      deadlines.push(this.#pending.sentAt + this.#requestTimeoutMs);
    } else if (!this.#stopping && this.#nextAttemptAt !== undefined) {
      deadlines.push(this.#nextAttemptAt);
    }
    return deadlines.length === 0 ? undefined : Math.min(...deadlines);
  }

  /** Longest wait for an answer. It leaves time for a second attempt before the renew deadline. */
  get #requestTimeoutMs(): number {
    return this.#timings.renewDeadlineMs / 3;
  }

  /** Asserts the rules whose violation would leave two replicas active, or none. */
  #checkInvariants(now: Instant): void {
    if (this.#leading) {
      const deadline = this.#renewedAt + this.#timings.renewDeadlineMs;
      invariant(now < deadline, "a replica leads only until its renew deadline");
      invariant(!this.#stopping, "a replica stops leading before it releases the Lease");
    }
    const isRunning = this.#requests > 0 && !this.#stopped;
    invariant(
      !isRunning || this.nextTimeout() !== undefined,
      "a candidate for the Lease always has a next step",
    );
  }

  #attempt(now: Instant, out: LeaseOutput[]): void {
    this.#mustLookAgain = false;
    // A leader knows the version that it wrote. It reads again only after a conflict.
    if (this.#leading && this.#observed !== undefined) this.#write(now, out);
    else this.#read(now, out);
  }

  #read(now: Instant, out: LeaseOutput[]): void {
    this.#requests += 1;
    this.#pending = { kind: "read", request: this.#requests, sentAt: now };
    out.push({ kind: "read", request: this.#requests });
  }

  #write(now: Instant, out: LeaseOutput[]): void {
    const observed = this.#observed;
    const ours = observed?.holder === this.#identity;
    invariant(
      now >= (this.#heldUntil ?? now),
      "a replica takes the Lease only after its holder's time has ended",
    );
    this.#requests += 1;
    this.#pending = { kind: "write", request: this.#requests, sentAt: now };
    out.push({
      kind: "write",
      request: this.#requests,
      write: {
        holder: this.#identity,
        durationMs: this.#timings.leaseDurationMs,
        transitions: observed === undefined ? 0 : observed.transitions + (ours ? 0 : 1),
        acquired: !ours,
      },
      resourceVersion: observed?.resourceVersion,
    });
  }

  #release(now: Instant, out: LeaseOutput[]): void {
    const observed = this.#observed;
    if (observed?.holder !== this.#identity) {
      this.#end(out);
      return;
    }
    this.#requests += 1;
    this.#pending = { kind: "release", request: this.#requests, sentAt: now };
    out.push({
      kind: "write",
      request: this.#requests,
      // A released Lease has a duration of one second, as in client-go, for candidates that check
      // only the duration, and not the holder.
      write: {
        holder: undefined,
        durationMs: 1_000,
        transitions: observed.transitions,
        acquired: true,
      },
      resourceVersion: observed.resourceVersion,
    });
  }

  #changed(lease: ObservedLease | undefined, now: Instant, out: LeaseOutput[]): void {
    if (this.#stopping || lease?.holder === this.#identity) return;
    const isHeld = lease?.holder !== undefined;
    if (this.#leading || !isHeld || this.#pending !== undefined) {
      this.#mustLookAgain = true;
      return;
    }
    this.#observe(lease, now, out);
    this.#nextAttemptAt = this.#heldUntil;
  }

  #answered(
    input: { request: number; lease: ObservedLease | undefined },
    now: Instant,
    out: LeaseOutput[],
  ): void {
    const pending = this.#pending;
    if (pending?.request !== input.request) return;
    this.#pending = undefined;
    this.#observe(input.lease, now, out);
    if (this.#stopping) {
      if (pending.kind === "release") this.#end(out);
      else this.#release(now, out);
      return;
    }
    if (pending.kind === "write") {
      this.#wrote(pending.sentAt, now, out);
      return;
    }
    const isTaken = this.#observed !== undefined && this.#observed.holder !== this.#identity;
    if (this.#leading && isTaken) this.#stepDown("lost", out);
    if (now >= (this.#heldUntil ?? now)) this.#write(now, out);
    else this.#nextAttemptAt = this.#heldUntil;
  }

  #wrote(sentAt: Instant, now: Instant, out: LeaseOutput[]): void {
    const { renewDeadlineMs, renewPeriodMs } = this.#timings;
    this.#nextAttemptAt = sentAt + renewPeriodMs;
    // The answer came after the renew deadline, so another candidate may have the Lease by now.
    if (now >= sentAt + renewDeadlineMs) return;
    this.#renewedAt = sentAt;
    if (!this.#leading) out.push({ kind: "startedLeading" });
    this.#leading = true;
  }

  #failed(input: Extract<LeaseInput, { kind: "failed" }>, now: Instant, out: LeaseOutput[]): void {
    if (this.#pending?.request !== input.request) return;
    this.#pending = undefined;
    if (input.conflict) {
      // Another candidate has written, or one of our writes took effect although it seemed to fail.
      this.#read(now, out);
    } else if (this.#stopping) {
      // A Lease that can't be released expires.
      this.#end(out);
    } else {
      // A leader continues to lead until its deadline.
      const lastedMs = this.#leading ? 0 : (input.refusedMs ?? 0);
      const { retryPeriodMs: shortestMs, renewPeriodMs } = this.#timings;
      const pauseMs = Math.min(backoffMs({ lastedMs, shortestMs }), renewPeriodMs);
      this.#nextAttemptAt = now + pauseMs * (1 + JITTER * this.#random.next());
    }
  }

  #observe(lease: ObservedLease | undefined, now: Instant, out: LeaseOutput[]): void {
    // Deleting the Lease doesn't stop its holder, so the wait continues.
    if (lease !== undefined && lease.fingerprint !== this.#observed?.fingerprint) {
      this.#heldUntil = now + this.#waitMsFor(lease);
    }
    this.#observed = lease;
    if (lease?.holder === undefined || lease.holder === this.#reported) return;
    this.#reported = lease.holder;
    out.push({ kind: "newLeader", identity: lease.holder });
  }

  /** How long this content must stay unchanged before this candidate may take the Lease. */
  #waitMsFor({ holder, durationMs }: ObservedLease): number {
    if (holder === undefined || holder === this.#identity) return 0;
    const prefix = this.#predecessorPrefix;
    // Only the holder that is seen first can be an ended predecessor. A holder that renews the
    // Lease after this process has started is alive, whatever its name.
    const isFirstSight = this.#heldUntil === undefined;
    if (!isFirstSight || prefix === undefined || !holder.startsWith(prefix)) return durationMs;
    // The ended process may still have writes in flight. They get the same time to finish as the
    // writes of a leader that has stepped down.
    const { leaseDurationMs, renewDeadlineMs } = this.#timings;
    return leaseDurationMs - renewDeadlineMs;
  }

  #stepDown(reason: "lost" | "released", out: LeaseOutput[]): void {
    this.#leading = false;
    out.push({ kind: "stoppedLeading", reason });
  }

  #stop(now: Instant, out: LeaseOutput[]): void {
    if (this.#stopping) return;
    this.#stopping = true;
    if (this.#leading) this.#stepDown("released", out);
    if (this.#pending === undefined) this.#release(now, out);
  }

  #end(out: LeaseOutput[]): void {
    this.#stopped = true;
    this.#pending = undefined;
    out.push({ kind: "stopped" });
  }
}
