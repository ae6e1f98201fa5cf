/** The settings that the active controller reports in its ConfigurationState. */
import type { CustomResource } from "../kube/objects.ts";
import { nonEmpty } from "../non-empty.ts";
import { CONTROLLER_STATE } from "./contested-services.ts";
import { fieldsOf, textOf } from "./parse-statuses.ts";

/** The controller's flags that the diagnosis depends on. A flag that isn't set is undefined. */
export interface ControllerSettings {
  readonly loadBalancerClass: string | undefined;
  /** The Helm chart's warnings about its values, separated by empty lines. */
  readonly chartWarnings: string | undefined;
}

/**
 * Reads the settings from the controller's ConfigurationState. Undefined if no controller has
 * written one.
 *
 * @param states all ConfigurationStates
 */
export function controllerSettingsOf(
  states: readonly CustomResource[],
): ControllerSettings | undefined {
  const state = states.find(({ metadata }) => metadata.name === CONTROLLER_STATE);
  if (state?.status === undefined) return undefined;
  const { loadBalancerClass, chartWarnings } = fieldsOf(fieldsOf(state.status)["settings"]);
  return {
    loadBalancerClass: nonEmpty(textOf(loadBalancerClass)),
    chartWarnings: nonEmpty(textOf(chartWarnings)),
  };
}
