/**
 * Checks, while all is well, whether the controller could mark the pods of a failed node as not
 * ready, so that users don't learn of a closed port when a node dies. The result goes to the log
 * and to `doctor`, as the warning SlowRecovery. It has no effect on what the controller does when a
 * node fails.
 */
import { isDeepStrictEqual } from "node:util";
import { backoffMs } from "../../lib/kube/backoff.ts";
import { configurationStates } from "../../lib/kube/objects.ts";
import { WorkQueue, type WorkResult } from "../../lib/kube/work-queue.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { Random } from "../../lib/runtime/random.ts";
import { CONTROLLER_STATE } from "../../lib/status/contested-services.ts";
import {
  type SlowRecoveryCause,
  slowRecoveryCausesOf,
  SLOW_RECOVERY,
} from "../../lib/status/slow-recovery.ts";
import { patchControllerState } from "../status/controller-state.ts";
import { findSlowRecoveryCause, type SlowRecoveryCauseOptions } from "./slow-recovery-cause.ts";
import { listOptional, listOwnPods } from "./workloads.ts";

/**
 * Time until the next check (milliseconds). The check mostly depends on settings of the cluster,
 * which seldom change, so it can be rare once it has passed. `soon` decides how soon a warning
 * appears, and how soon a new one ends after a fix. Each check lists all Nodes, so a failure that
 * lasts is checked less often, as `backoffMs` says.
 */
const INTERVAL_MS = { rare: 3_600_000, soon: 30_000 } as const;
/**
 * The number of failed checks in a row that cause a warning. Three span a minute, which is longer
 * than a dead node stays Ready (50 seconds), so such a node isn't mistaken for a closed port.
 */
const FAILURES_TO_WARN = 3;

/** The dependencies of a `SlowRecoveryCheck`. */
export interface SlowRecoveryCheckOptions extends SlowRecoveryCauseOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** Periodically warns if this replica couldn't take a failed node's pods out of their Services. */
export class SlowRecoveryCheck {
  readonly #options: SlowRecoveryCheckOptions;
  /** Checks that have failed in a row. */
  #failures = 0;
  /** When the first of them ran (monotonic milliseconds). */
  #failingSince = 0;
  #isFirst = true;
  #logged: SlowRecoveryCause | undefined;

  constructor(options: SlowRecoveryCheckOptions) {
    this.#options = options;
  }

  /** Checks now, and then until the process ends. Call it once. */
  start(): void {
    const queue = new WorkQueue({ ...this.#options, name: "markingCheck", baseBackoffMs: 1_000 });
    queue.run(() => this.#check());
    queue.add("cluster");
  }

  /**
   * Runs one check, reports a pass or a lasting failure, and schedules the next check.
   *
   * @throws KubeError
   */
  async #check(): Promise<WorkResult> {
    const cause = await findSlowRecoveryCause(this.#options);
    const hasPassed = cause === undefined;
    const now = this.#options.clock.now();
    this.#failures = hasPassed ? 0 : this.#failures + 1;
    if (this.#failures <= 1) this.#failingSince = now;
    if (hasPassed || this.#failures >= FAILURES_TO_WARN) {
      this.#log(cause);
      await this.#publish(cause);
    }
    const soonMs = backoffMs({ lastedMs: now - this.#failingSince, shortestMs: INTERVAL_MS.soon });
    // The first check can pass too early: kube-router, as in k3s, applies NetworkPolicies only
    // about a second after a pod has started.
    const ms = hasPassed && !this.#isFirst ? INTERVAL_MS.rare : soonMs;
    this.#isFirst = false;
    return { kind: "retryAfter", ms };
  }

  #log(cause: SlowRecoveryCause | undefined): void {
    if (isDeepStrictEqual(cause, this.#logged)) return;
    this.#logged = cause;
    const { log } = this.#options;
    if (cause === undefined) {
      log.info("slowRecoveryEnded", {
        msg: "The controller finds no more obstacle to marking pods",
      });
    } else {
      log.warn("slowRecovery", {
        msg: `${SLOW_RECOVERY} ${cause.message} ${cause.nextStep}`,
      });
    }
  }

  /**
   * Writes this replica's entry if it has changed, and then removes those of pods that are gone.
   *
   * @throws KubeError
   */
  async #publish(cause: SlowRecoveryCause | undefined): Promise<void> {
    const { client, namespace, podName } = this.#options;
    const fieldSelector = `metadata.name=${CONTROLLER_STATE}`;
    const states = await listOptional(client, configurationStates, { namespace, fieldSelector });
    const stored = slowRecoveryCausesOf(states);
    if (states.length === 0 || isDeepStrictEqual(stored.get(podName), cause)) return;

    const running = new Set(
      (await listOwnPods(this.#options)).map(({ metadata }) => metadata.name),
    );
    const removals = [...stored.keys()]
      .filter((pod) => !running.has(pod))
      .map((pod) => [pod, null]);
    const markingObstacles = { ...Object.fromEntries(removals), [podName]: cause ?? null };
    await patchControllerState(this.#options, { markingObstacles });
  }
}
