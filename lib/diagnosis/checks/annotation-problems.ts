/** Annotations of Services that look like Herald's, and have no effect. */
import { unknownAnnotation } from "../../config/annotations.ts";
import { namespacedNameOf } from "../../kube/objects.ts";
import type { Problem } from "../problem.ts";
import type { ClusterView } from "../view/cluster-view.ts";

export function annotationProblems({ snapshot: { services } }: ClusterView): Problem[] {
  return services.flatMap(({ metadata }): Problem[] => {
    const { namespace, name } = namespacedNameOf(metadata);
    const unknown = unknownAnnotation(metadata);
    if (unknown === undefined) return [];
    return [
      {
        severity: "warning",
        subject: { kind: "Service", namespace, name },
        reason: "UnknownAnnotation",
        message: unknown,
        nextStep: "Correct the name of the annotation.",
        command: `kubectl edit service ${name} --namespace ${namespace}`,
      },
    ];
  });
}
