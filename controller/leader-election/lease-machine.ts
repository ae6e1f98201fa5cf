/**
 * Leader election by a Lease, with the rules of client-go. A leader renews the Lease. Another
 * candidate takes it when its content hasn't changed for the Lease's whole duration. Each process
 * uses its own monotonic clock only.
 *
 * There is no split brain. The leader's deadline (10 s) starts when it _sends_ its last
 * successful write. A candidate's wait (15 s) starts later, when it _receives_ that write. Only
 * clocks whose rates differ by more than half can break this. Writes are conditional on the version
 * that was read, so one of two candidates wins.
 */

/** Monotonic milliseconds. */
type Instant = number;

export interface LeaseTimings {
  /** A candidate takes a Lease that wasn't renewed for this time. */
  readonly leaseDurationMs: number;
  /**
   * A leader that can't renew steps down after this time. It must be shorter than
   * `leaseDurationMs`.
   */
  readonly renewDeadlineMs: number;
  /**
   * Time between renewals. A candidate polls twice as often, to take a released Lease within about
   * a second.
   */
  readonly retryPeriodMs: number;
}

/** The defaults of client-go. */
export const LEASE_TIMINGS: LeaseTimings = {
  leaseDurationMs: 15_000,
  renewDeadlineMs: 10_000,
  retryPeriodMs: 2_000,
};

/** A Lease as the machine sees it. */
export interface ObservedLease {
  /** Empty when the Lease is free. */
  readonly holder: string;
  readonly durationMs: number;
  readonly transitions: number;
  readonly resourceVersion: string;
  /** Any text that changes whenever the holder writes. */
  readonly fingerprint: string;
}

/**
 * The content to write. The caller adds the time of day as renewTime, and as acquireTime when
 * `acquired`.
 */
export interface LeaseWrite {
  readonly holder: string;
  readonly durationMs: number;
  readonly transitions: number;
  readonly acquired: boolean;
}

/** `request` is the number from the output. Answers to requests that were given up are ignored. */
export type LeaseInput =
  | { readonly kind: "start" }
  | { readonly kind: "timeout" }
  /** The answer to a read or write; `lease` is undefined when it doesn't exist. */
  | {
      readonly kind: "answered";
      readonly request: number;
      readonly lease: ObservedLease | undefined;
    }
  /** `conflict`: another candidate wrote in between. */
  | { readonly kind: "failed"; readonly request: number; readonly conflict: boolean }
  | { readonly kind: "stop" };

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

/** A candidate's wait is up to this fraction longer, at random, to spread the candidates. */
const JITTER = 0.2;

/** The election of one candidate. */
export class LeaseMachine {
  readonly #identity: string;
  readonly #timings: LeaseTimings;
  readonly #random: { next(): number };
  #pending: Pending | undefined;
  #requests = 0;
  #observed: ObservedLease | undefined;
  #observedAt: Instant = 0;
  #leading = false;
  /** When the last successful write was sent. */
  #renewedAt: Instant = 0;
  #nextAttemptAt: Instant | undefined;
  #reported = "";
  #stopping = false;
  #stopped = false;

  constructor(options: {
    readonly identity: string;
    readonly timings: LeaseTimings;
    readonly random: { next(): number };
  }) {
    this.#identity = options.identity;
    this.#timings = options.timings;
    this.#random = options.random;
  }

  get isLeader(): boolean {
    return this.#leading;
  }

  /** Runs to completion; never throws. `now` never goes back. */
  handle(input: LeaseInput, now: Instant): LeaseOutput[] {
    const out: LeaseOutput[] = [];
    if (this.#stopped) return out;
    // This comes first: after the deadline no late answer can help.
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
      case "failed":
        this.#failed(input, now, out);
        break;
      case "stop":
        this.#stop(now, out);
        break;
    }
    if (this.#pending !== undefined && now >= this.#pending.sentAt + this.#requestTimeoutMs) {
      this.#failed({ request: this.#pending.request, conflict: false }, now, out);
    }
    const isIdle = !this.#stopping && this.#pending === undefined;
    const isDue = this.#nextAttemptAt !== undefined && now >= this.#nextAttemptAt;
    if (isIdle && isDue) this.#attempt(now, out);
    return out;
  }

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
    return this.#timings.renewDeadlineMs / 2;
  }

  #attempt(now: Instant, out: LeaseOutput[]): void {
    // A leader knows the version that it wrote. It reads again only after a failure.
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
      // client-go writes one second too, for candidates that look at the duration only.
      write: { holder: "", durationMs: 1_000, transitions: observed.transitions, acquired: true },
      resourceVersion: observed.resourceVersion,
    });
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
    if (this.#mayTake(now)) this.#write(now, out);
    else this.#schedule(now);
  }

  #wrote(sentAt: Instant, now: Instant, out: LeaseOutput[]): void {
    // After the whole deadline another candidate may have the Lease.
    if (now < sentAt + this.#timings.renewDeadlineMs) {
      this.#renewedAt = sentAt;
      if (!this.#leading) {
        this.#leading = true;
        out.push({ kind: "startedLeading" });
      }
    }
    this.#schedule(now);
  }

  #failed(input: { request: number; conflict: boolean }, now: Instant, out: LeaseOutput[]): void {
    const pending = this.#pending;
    if (pending?.request !== input.request) return;
    this.#pending = undefined;
    if (this.#stopping) {
      // A Lease that can't be released expires.
      this.#end(out);
    } else if (pending.kind === "write" && (this.#leading || input.conflict)) {
      // The write may have succeeded, so the Lease's version is unknown. A leader continues to
      // lead until its deadline.
      this.#read(now, out);
    } else {
      this.#schedule(now);
    }
  }

  #observe(lease: ObservedLease | undefined, now: Instant, out: LeaseOutput[]): void {
    if (lease?.fingerprint !== this.#observed?.fingerprint) this.#observedAt = now;
    this.#observed = lease;
    if (lease === undefined || lease.holder === "" || lease.holder === this.#reported) return;
    this.#reported = lease.holder;
    out.push({ kind: "newLeader", identity: lease.holder });
  }

  #mayTake(now: Instant): boolean {
    const lease = this.#observed;
    if (lease === undefined || lease.holder === "" || lease.holder === this.#identity) return true;
    return now >= this.#observedAt + lease.durationMs;
  }

  #schedule(now: Instant): void {
    const { retryPeriodMs } = this.#timings;
    if (this.#leading) this.#nextAttemptAt = now + retryPeriodMs;
    else this.#nextAttemptAt = now + (retryPeriodMs / 2) * (1 + JITTER * this.#random.next());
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
