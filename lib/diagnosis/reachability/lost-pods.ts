/** Pods that Kubernetes still sends connections to, although their node is down. */
import type { DownNodes } from "../../status/down-nodes.ts";
import { countOf, listOf } from "../../wording.ts";
import { type Unreachable, unreachable } from "./result.ts";
import type { ServiceState } from "./service-state.ts";

/** The pods of one Service that still count as ready on nodes that are down. */
export interface LostPods {
  /** The nodes that are down and have ready pods of the Service, sorted. */
  readonly nodes: readonly string[];
  /** The number of ready endpoints on the nodes that are down. */
  readonly lost: number;
  /** The number of ready endpoints on all nodes, including `lost`. */
  readonly ready: number;
}

/**
 * Finds the Service's ready pods on nodes that are down. Undefined if no connection goes to such a
 * pod.
 */
export function lostPodsOf(
  { info, serving }: Pick<ServiceState, "info" | "serving">,
  downNodes: DownNodes | ReadonlySet<string>,
): LostPods | undefined {
  const countOn = (names: readonly string[]): number =>
    names.reduce((sum, node) => sum + (serving.nodes.get(node) ?? 0), 0);
  const nodes = [...downNodes.keys()].filter((node) => serving.nodes.has(node)).toSorted();
  const lost = countOn(nodes);
  const ready = countOn([...serving.nodes.keys()]);
  // With the policy Local, the VIP moves to a node that uses only its own pods.
  const isAvoided = info.localTraffic && lost < ready;
  return lost === 0 || isAvoided ? undefined : { nodes, lost, ready };
}

/**
 * Says in a sentence how many endpoints are on nodes that are down, and what that means for
 * clients.
 */
export function describeLostPods({ nodes, lost, ready }: LostPods): string {
  const where = `${listOf(nodes)}, which ${nodes.length === 1 ? "is" : "are"} down`;
  return (
    `${lost} of ${countOf(ready, "ready endpoint")} ${lost === 1 ? "is" : "are"} on ${where}, ` +
    `so ${lost < ready ? "some" : "all"} connections fail.`
  );
}

/**
 * Explains that all pods of the Service are on these nodes, which are down. Undefined if one isn't.
 * The text stays the same when the pods are marked as not ready, so that takes no second write.
 */
export function explainAllPodsLost(
  { readyEndpoints, serving, endpointNodes }: ServiceState,
  down: Pick<ReadonlySet<string>, "has">,
): Unreachable | undefined {
  // Without a ready pod, connections go to the terminating pods that still serve.
  const terminating = [...serving.nodes.keys()];
  const used = [readyEndpoints, terminating].find(({ length }) => length > 0) ?? endpointNodes;
  const lost = used.filter((node) => node !== undefined).filter((node) => down.has(node));
  if (lost.length === 0 || lost.length < used.length) return undefined;
  const nodes = listOf([...new Set(lost)].toSorted());
  const hasOthers = endpointNodes.some((node) => node === undefined || !down.has(node));
  const pods = hasOthers ? "usable pods" : "pods";
  const message = `The Service has ${pods} only on nodes that are down: ${nodes}.`;
  const fault = unreachable("NoReadyEndpoint", message, "Start those nodes, or move the pods.");
  return { ...fault, hasLostAllPods: true };
}
