/**
 * Reports the failures of a work queue: a warning when a cause persists, a reminder every hour, and
 * a line when the last failure has ended. An exception that isn't a KubeError is a bug.
 */
import type { Clock } from "../runtime/clock.ts";
import type { Logger } from "../runtime/log.ts";
import { isConflict, isForbidden, isNotFound, KubeError } from "./client.ts";

/**
 * How long a key must fail before it's reported (milliseconds). Routine failures get more time: a
 * 409 Conflict, and a worker that asks for a retry without an error.
 */
const PERSISTS_MS = { error: 5_000, routine: 60_000 } as const;
/**
 * Time until a lasting failure with the same cause is logged again. With less, it fills the log.
 * With more, the recent part of the log may not show it.
 */
const REMINDER_MS = 3_600_000;

/** The logs of this process that have failing keys. */
const logsWithFailures = new Set<FailureLog>();

/** How many keys keep failing in the work queues of this process, by the name of the queue. */
export function failingKeys(): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { queue, size } of logsWithFailures) {
    counts.set(queue, (counts.get(queue) ?? 0) + size);
  }
  return counts;
}

/** Logs the failures of one work queue's keys, without repeating a warning for each retry. */
export class FailureLog {
  readonly queue: string;
  readonly #clock: Clock;
  readonly #log: Logger;
  /** The keys whose failure persists. */
  readonly #keys = new Set<string>();
  /** By HTTP status: when the last warning about it was logged. */
  readonly #warnedAt = new Map<number | undefined, number>();
  /** By class of the exception: when it was last logged. */
  readonly #bugLoggedAt = new Map<string, number>();

  constructor(options: { readonly name: string; readonly clock: Clock; readonly log: Logger }) {
    this.queue = options.name;
    this.#clock = options.clock;
    this.#log = options.log;
  }

  get size(): number {
    return this.#keys.size;
  }

  /**
   * Records that the work on a key has failed, and warns if the failure persists.
   *
   * @param lastedMs for how long the key has failed in this way
   */
  failed(key: string, error: unknown, lastedMs: number): void {
    const fields = { queue: this.queue, key, reason: error };
    this.#log.debug("workRetried", { msg: "An update failed; trying again", ...fields });
    const isRoutine = error === undefined || isConflict(error);
    const persists = lastedMs >= PERSISTS_MS[isRoutine ? "routine" : "error"];
    if (persists) {
      this.#keys.add(key);
      logsWithFailures.add(this);
    }
    if (error !== undefined && !(error instanceof KubeError)) {
      this.#logBug(error, fields);
      return;
    }
    // An unreachable API server needs no warning here, because the informers already log one.
    if (!persists || error?.reason === "Unreachable") return;
    if (!this.#isDue(this.#warnedAt, error?.code)) return;
    this.#log.warn("updatesFailing", {
      msg: `Updates of ${this.queue} keep failing, and Herald keeps trying. ${adviceOn(error)}`,
      ...fields,
    });
  }

  /** Records that the work on a key has succeeded, and logs the recovery once no key fails. */
  succeeded(key: string): void {
    if (!this.#keys.delete(key) || this.#keys.size > 0) return;
    logsWithFailures.delete(this);
    if (this.#warnedAt.size === 0) return;
    this.#warnedAt.clear();
    this.#log.info("updatesRecovered", {
      msg: `Updates of ${this.queue} no longer fail`,
      queue: this.queue,
    });
  }

  stop(): void {
    logsWithFailures.delete(this);
  }

  #logBug(error: unknown, fields: object): void {
    const { name, stack } = error instanceof Error ? error : new Error(String(error));
    if (!this.#isDue(this.#bugLoggedAt, name)) return;
    this.#log.error("reconcilerFailed", {
      msg: "An update failed because of a bug in Herald. Please report it with this log",
      ...fields,
      stack,
    });
  }

  #isDue<Cause>(loggedAt: Map<Cause, number>, cause: Cause): boolean {
    const now = this.#clock.now();
    if (now < (loggedAt.get(cause) ?? -Infinity) + REMINDER_MS) return false;
    loggedAt.set(cause, now);
    return true;
  }
}

function adviceOn(error: KubeError | undefined): string {
  if (error === undefined || isConflict(error)) {
    return "Check which other program keeps changing the object";
  }
  if (isNotFound(error)) return "Check that Herald's CRDs are installed";
  if (isForbidden(error)) return "Check the RBAC rule, policy, or quota that the reason names";
  return "Check the API server, or the webhook, policy, or limit that the reason names";
}
