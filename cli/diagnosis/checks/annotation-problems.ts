/** Checks for Service annotations that have no effect, because they're misspelled or misplaced. */

import {
  ANNOTATIONS_READ,
  mistakeInLowercaseName,
  PREFERRED_NODE,
  unknownAnnotationWarning,
} from "../../../lib/config/annotations.ts";
import type { Explanation } from "../../../lib/diagnosis/explanation.ts";
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { namespacedNameOf, type ObjectMeta } from "../../../lib/kube/objects.ts";
import { shell } from "../../../lib/shell-command.ts";
import type { ClusterView } from "../view/cluster-view.ts";

const MAY_MOVE = "If it requests another IP or pool, the Service's address then changes.";

/**
 * Returns a warning for an unknown annotation, for an annotation that was written as a label, and
 * for a preferred node that doesn't exist.
 */
export function annotationProblems({ snapshot: { services, nodes } }: ClusterView): Problem[] {
  const nodeNames = new Set(nodes.map(({ metadata }) => metadata.name));
  return services.flatMap(({ metadata }) => {
    const { namespace, name } = namespacedNameOf(metadata);
    const subject = { kind: "Service", namespace, name };
    const command = shell`kubectl edit service ${name} --namespace ${namespace}`;
    return [...mistakesIn(metadata, nodeNames)].map((mistake): Problem => ({
      severity: "warning",
      subject,
      ...mistake,
      command,
    }));
  });
}

function* mistakesIn(metadata: ObjectMeta, nodes: ReadonlySet<string>): Iterable<Explanation> {
  const { annotations = {}, labels = {} } = metadata;
  const unknown = unknownAnnotationWarning(metadata);
  if (unknown !== undefined) {
    const nextStep = `Correct the annotation. ${MAY_MOVE}`;
    yield { reason: "UnknownAnnotation", message: unknown, nextStep };
  }

  const label = ANNOTATIONS_READ.find((key) => key in labels && !(key in annotations));
  if (label !== undefined) {
    const message = `${label} is a label of the Service. Herald reads it only as an annotation.`;
    const nextStep = `Add it to metadata.annotations. ${MAY_MOVE}`;
    yield { reason: "AnnotationAsLabel", message, nextStep };
  }

  // A tenant can write any text into the annotation, so the message doesn't quote it.
  const preferred = annotations[PREFERRED_NODE] ?? "";
  if (preferred !== "" && !nodes.has(preferred)) {
    const mistake = mistakeInLowercaseName(preferred);
    const message =
      `The annotation ${PREFERRED_NODE} names no existing node, so it has no effect.` +
      (mistake === undefined ? "" : ` Its value ${mistake}.`);
    const nextStep = "Use a name that 'kubectl get nodes' lists, or remove the annotation.";
    yield { reason: "UnknownPreferredNode", message, nextStep };
  }
}
