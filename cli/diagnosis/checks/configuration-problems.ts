/** Checks for errors in Herald's custom resources, such as IPAddressPools and BGPPeers. */

import type { FieldError } from "../../../lib/config/config.ts";
import { helmValueAdvice } from "../../../lib/diagnosis/helm-value-advice.ts";
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { shell } from "../../../lib/shell-command.ts";
import { fieldsOf, textOf } from "../../../lib/status/parse-statuses.ts";
import type { ClusterView } from "../view/cluster-view.ts";

const EFFECT =
  "Herald applies the rest, and keeps the last valid version, if any, until its pods restart.";

/** A speaker keeps the BGP resource that it had first, and a snapshot doesn't show that order. */
const OF_RIVALS = {
  effect: "Where both apply, the speaker refuses one of the two, as its ConfigurationState says.",
  nextStep: "Correct one of the two resources.",
};

/**
 * Returns one error for each invalid resource. If all resources are valid, returns the errors that
 * the controller and the speakers report in their ConfigurationStates.
 */
export function configurationProblems({
  errors,
  snapshot: { namespace, configurationStates, pools },
}: ClusterView): Problem[] {
  if (errors.length > 0) {
    return [...Map.groupBy(errors, ({ kind, name }) => `${kind} ${name}`).values()].map((own) => {
      const { kind = "", name = "" } = own[0] ?? {};
      const isInAddresses = own.some(({ path }) => path.startsWith("spec.addresses"));
      const usual = {
        effect: own.every(({ isApplied }) => isApplied) ? "Herald applies the rest." : EFFECT,
        nextStep: `Correct the resource.${isInAddresses ? helmValueAdvice(pools, name) : ""}`,
      };
      const { effect, nextStep } = own.every(namesBgpRival) ? OF_RIVALS : usual;
      const resource = [`${kind.toLowerCase()}.metallb.io`, name];
      return {
        severity: "error",
        subject: { kind, namespace, name },
        reason: "ConfigurationError",
        message: `${own.map(({ path, message }) => `${path}: ${message}`).join("; ")}. ${effect}`,
        nextStep,
        command: shell`kubectl edit ${resource} --namespace ${namespace}`,
      };
    });
  }
  // A speaker can refuse a configuration for a reason that a snapshot doesn't show, so its own
  // report counts too.
  return configurationStates.flatMap(({ metadata: { name }, status }): Problem[] => {
    const { result, errorSummary } = fieldsOf(status);
    if (result !== "Invalid") return [];
    // The text doesn't name the speaker, so an error that several of them report is one finding.
    return [
      {
        severity: "error",
        subject: { kind: "ConfigurationState", namespace, name },
        reason: "ConfigurationError",
        message: `${textOf(errorSummary).replace(/\.$/, "")}. ${EFFECT}`,
        nextStep:
          "Correct the resource that this message names. " +
          "If it names Services, add their addresses to a pool again. " +
          "If you removed them on purpose, wait: the Services lose them after a grace period." +
          helmValueAdvice(pools),
        command: shell`kubectl describe configurationstates.metallb.io --namespace ${namespace}`,
      },
    ];
  });
}

function namesBgpRival({ kind, isConflict, message }: FieldError): boolean {
  return isConflict === true && kind.startsWith("BGP") && message.includes(`${kind} "`);
}
