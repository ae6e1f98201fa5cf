/**
 * Checks what marking pods needs while all is well, so that users don't learn of a closed port when
 * a node dies. The result goes to the log and to `doctor`. It never decides whether a pod is
 * marked.
 */
import { isDeepStrictEqual } from "node:util";
import { configurationStates } from "../../lib/kube/objects.ts";
import { WorkQueue, type WorkResult } from "../../lib/kube/work-queue.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { Random } from "../../lib/runtime/random.ts";
import { CONTROLLER_STATE } from "../../lib/status/contested-services.ts";
import {
  type MarkingObstacle,
  markingObstaclesOf,
  SLOW_RECOVERY,
} from "../../lib/status/marking-obstacles.ts";
import { findObstacle, type ObstacleOptions } from "./marking-obstacle.ts";
import { listOptional, listOwnPods } from "./workloads.ts";

/** Time until the next check (milliseconds). */
const INTERVAL_MS = { passed: 3_600_000, failed: 30_000 } as const;
/** This many checks outlast the 50 seconds for which a Node stays Ready without its kubelet. */
const FAILURES_TO_WARN = 3;

export interface MarkingCheckOptions extends ObstacleOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export class MarkingCheck {
  readonly #options: MarkingCheckOptions;
  /** Checks that have failed in a row. */
  #failures = 0;
  #logged: MarkingObstacle | undefined;

  constructor(options: MarkingCheckOptions) {
    this.#options = options;
  }

  /** Checks now, and then until the process ends. Call it once. */
  start(): void {
    const queue = new WorkQueue({ ...this.#options, name: "markingCheck", baseBackoffMs: 1_000 });
    queue.run(() => this.#check());
    queue.add("cluster");
  }

  /** @throws KubeError */
  async #check(): Promise<WorkResult> {
    const obstacle = await findObstacle(this.#options);
    const hasPassed = obstacle === undefined;
    this.#failures = hasPassed ? 0 : this.#failures + 1;
    if (hasPassed || this.#failures >= FAILURES_TO_WARN) {
      this.#log(obstacle);
      await this.#publish(obstacle);
    }
    return { kind: "retryAfter", ms: INTERVAL_MS[hasPassed ? "passed" : "failed"] };
  }

  #log(obstacle: MarkingObstacle | undefined): void {
    if (isDeepStrictEqual(obstacle, this.#logged)) return;
    this.#logged = obstacle;
    const { log } = this.#options;
    if (obstacle === undefined) {
      log.info("slowRecoveryEnded", {
        msg: "The controller finds no more obstacle to marking pods",
      });
    } else {
      log.warn("slowRecovery", {
        msg: `${SLOW_RECOVERY} ${obstacle.message} ${obstacle.nextStep}`,
      });
    }
  }

  /**
   * Writes this replica's entry if it has changed, and then removes those of pods that are gone.
   *
   * @throws KubeError
   */
  async #publish(obstacle: MarkingObstacle | undefined): Promise<void> {
    const { client, namespace, podName } = this.#options;
    const fieldSelector = `metadata.name=${CONTROLLER_STATE}`;
    const states = await listOptional(client, configurationStates, { namespace, fieldSelector });
    const stored = markingObstaclesOf(states);
    if (states.length === 0 || isDeepStrictEqual(stored.get(podName), obstacle)) return;

    const running = new Set(
      (await listOwnPods(this.#options)).map(({ metadata }) => metadata.name),
    );
    const removals = [...stored.keys()]
      .filter((pod) => !running.has(pod))
      .map((pod) => [pod, null]);
    await client.patch(
      configurationStates,
      { namespace, name: CONTROLLER_STATE },
      {
        status: {
          markingObstacles: { ...Object.fromEntries(removals), [podName]: obstacle ?? null },
        },
      },
      { subresource: "status" },
    );
  }
}
