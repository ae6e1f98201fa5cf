/** What would keep a controller from marking the pods of a node that goes down. */
import type { CustomResource } from "../kube/objects.ts";
import { CONTROLLER_STATE } from "./contested-services.ts";
import { fieldsOf, textOf } from "./parse-statuses.ts";

/** The cause, and what to do about it, in whole sentences. */
export interface MarkingObstacle {
  readonly message: string;
  readonly nextStep: string;
}

/** What each obstacle means for users. */
export const SLOW_RECOVERY =
  "If a node fails, its pods may stay in their Services for about 50 seconds.";

/**
 * By name of the controller's pod, which may be gone.
 *
 * @param states all ConfigurationStates
 */
export function markingObstaclesOf(
  states: readonly CustomResource[],
): ReadonlyMap<string, MarkingObstacle> {
  const state = states.find(({ metadata }) => metadata.name === CONTROLLER_STATE);
  const entries = Object.entries(fieldsOf(fieldsOf(state?.status)["markingObstacles"]));
  return new Map(
    entries.map(([pod, entry]) => {
      const { message, nextStep } = fieldsOf(entry);
      return [pod, { message: textOf(message), nextStep: textOf(nextStep) }];
    }),
  );
}
