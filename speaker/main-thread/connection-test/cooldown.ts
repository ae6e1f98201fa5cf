/**
 * Spaces out the tests of a Service with one pod, or with any number of machines, which count as
 * one pod. They can have `ufw limit`. That allows five connections in 30 seconds: two of tests, and
 * three of a client that connects every 15 seconds.
 */
import type { TestResult } from "./connection-test.ts";

/**
 * The time between two tests. `Silence` can mean that the pod's rate limit is exceeded. It then
 * counts each rejected SYN twice, so an earlier test would keep it exceeded.
 */
const COOLDOWN_MS = { usual: 30_000, afterSilence: 50_000 } as const;
/**
 * The time that an application gets to start listening before an early retry. With less, one that
 * is 5 seconds late would count as broken for a whole cooldown. More delays the good result.
 */
const EARLY_RETRY_MS = 6_000;

/** The recent tests of one Service through one leader. Times are milliseconds on one clock. */
export class Cooldown {
  /** The node that leads the Service. With another leader, the pod sees another source IP. */
  readonly leader: string | undefined;
  #lastTestAt = -Infinity;
  #secondLastTestAt = -Infinity;
  #earlyRetryAt = Infinity;
  #wasSilent = false;
  /** Whether the pod has refused a connection since it last changed or accepted one. */
  #hasRefused = false;

  constructor(leader: string | undefined) {
    this.leader = leader;
  }

  /** When the next test may start. Even an early retry is never the third test in 30 seconds. */
  get endsAt(): number {
    const { usual, afterSilence } = COOLDOWN_MS;
    if (this.#wasSilent) return this.#lastTestAt + afterSilence;
    const retryAt = Math.max(this.#earlyRetryAt, this.#secondLastTestAt + usual);
    return Math.min(retryAt, this.#lastTestAt + usual);
  }

  /** Starts the cooldown after a test. Returns whether the result is the pod's first refusal. */
  start(result: TestResult | undefined, now: number): boolean {
    this.#secondLastTestAt = this.#lastTestAt;
    this.#lastTestAt = now;
    this.#earlyRetryAt = Infinity;
    this.#wasSilent = result === "Silence";
    const isFirstRefusal = result === "Refused" && !this.#hasRefused;
    if (isFirstRefusal) this.#hasRefused = true;
    if (result === "Connected") this.#hasRefused = false;
    return isFirstRefusal;
  }

  /** Allows one test before the usual end, when a starting application has had time to listen. */
  allowEarlyRetry(now: number): void {
    this.#earlyRetryAt = now + EARLY_RETRY_MS;
  }

  /**
   * Makes the next refusal a first one, because the application may be starting again. If the last
   * refusal can be that of a former pod, the time for an early retry starts now.
   */
  podChanged(now: number): void {
    if (this.#hasRefused || this.#earlyRetryAt !== Infinity) this.allowEarlyRetry(now);
    this.#hasRefused = false;
  }
}
