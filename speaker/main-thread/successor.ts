/** Whether the DaemonSet can start another speaker on a node, after it has deleted this one. */
import type { Node, Pod } from "../../lib/kube/objects.ts";

type PodSpec = NonNullable<Pod["spec"]>;
type Taint = NonNullable<NonNullable<Node["spec"]>["taints"]>[number];
type Toleration = NonNullable<PodSpec["tolerations"]>[number];

/**
 * False if the Node has a taint that keeps a pod like this one away, or no longer matches the pod's
 * `nodeSelector`. That is how nodes are retired. True if the pod or the Node isn't known.
 */
export function mayHaveSuccessor(pod: PodSpec | undefined, node: Node | undefined): boolean {
  if (pod === undefined || node === undefined) return true;
  const { nodeSelector = {}, tolerations = [] } = pod;
  const { labels = {} } = node.metadata;
  const isSelected = Object.entries(nodeSelector).every(([key, value]) => labels[key] === value);
  const barring = (node.spec?.taints ?? []).filter(({ effect }) => effect !== "PreferNoSchedule");
  return isSelected && barring.every((taint) => tolerations.some((each) => tolerates(each, taint)));
}

/** In a toleration, an empty key or effect matches every taint. */
function tolerates(
  { key = "", effect = "", operator, value = "" }: Toleration,
  taint: Taint,
): boolean {
  if (key !== "" && key !== taint.key) return false;
  if (effect !== "" && effect !== taint.effect) return false;
  return operator === "Exists" || value === (taint.value ?? "");
}
