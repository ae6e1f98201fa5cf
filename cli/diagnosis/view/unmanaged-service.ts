/** Why Herald does nothing for a Service that the user names. */

import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { explainClass } from "../../../lib/diagnosis/reachability/reachability.ts";
import { serviceInfo } from "../../../lib/placement/object-info.ts";
import type { ClusterView } from "./cluster-view.ts";

/**
 * Returns a text that says why Herald doesn't handle the Service: it doesn't exist, or has another
 * type or class. The text includes the Service's problems, but not their commands.
 *
 * @param key "namespace/name" that isn't among the Services of the view
 * @param problems the Service's problems
 */
export function explainUnmanagedService(
  key: string,
  view: ClusterView,
  problems: readonly Problem[] = [],
): string {
  const texts = problems.map(({ message, nextStep }) => `${message} ${nextStep}`);
  const isExplained = problems.some(({ reason }) => reason === "OtherLoadBalancerClass");
  return (isExplained ? texts : [whyUnmanaged(key, view), ...texts]).join(" ");
}

function whyUnmanaged(key: string, { snapshot, cluster }: ClusterView): string {
  const info = snapshot.services.map(serviceInfo).find((each) => each.key === key);
  if (info === undefined) {
    return (
      `There is no Service ${key}. ` +
      "To list Services, run 'kubectl get services --all-namespaces'."
    );
  }
  if (info.type !== "LoadBalancer") {
    return (
      `${key} has the type ${info.type}. ` +
      "Only Services of the type LoadBalancer get an address from Herald."
    );
  }
  const { message, nextStep } = explainClass(info, cluster);
  return `${message} ${nextStep}`;
}
