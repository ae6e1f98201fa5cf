/**
 * The causes, such as a missing permission, that would keep a controller from marking the pods of a
 * failed node as not ready. Each replica publishes its cause in `status.markingObstacles` of the
 * controller's ConfigurationState.
 */
import type { CustomResource } from "../kube/objects.ts";
import { CONTROLLER_STATE } from "./contested-services.ts";
import { fieldsOf, textOf } from "./parse-statuses.ts";

/**
 * Why a controller couldn't mark the pods of a failed node, and what to do about it, in whole
 * sentences.
 */
export interface SlowRecoveryCause {
  readonly message: string;
  readonly nextStep: string;
}

/**
 * The sentence that tells users the effect of a `SlowRecoveryCause`, which is the same for all
 * causes.
 */
export const SLOW_RECOVERY =
  "If a node fails, its pods may stay in their Services for about 50 seconds.";

/**
 * The published causes of a slow recovery, by name of the controller's pod, which may be gone.
 *
 * @param states all ConfigurationStates
 */
export function slowRecoveryCausesOf(
  states: readonly CustomResource[],
): ReadonlyMap<string, SlowRecoveryCause> {
  const state = states.find(({ metadata }) => metadata.name === CONTROLLER_STATE);
  const entries = Object.entries(fieldsOf(fieldsOf(state?.status)["markingObstacles"]));
  return new Map(
    entries.map(([pod, entry]) => {
      const { message, nextStep } = fieldsOf(entry);
      return [pod, { message: textOf(message), nextStep: textOf(nextStep) }];
    }),
  );
}
