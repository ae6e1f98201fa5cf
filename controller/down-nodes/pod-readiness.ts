/**
 * Reads and writes the condition Ready of pods. To mark a pod as not ready is to set that condition
 * to False. Kubernetes does the same (`MarkPodsNotReady`), but only 50 seconds after the node went
 * down. If the node is alive, its kubelet makes the pod ready again within 10 seconds.
 *
 * The chart's policy, templates/controller/pod-policy.yaml, allows only the changes made here.
 */
import pLimit from "p-limit";
import {
  isConflict,
  isForbidden,
  isNotFound,
  type KubeClient,
  type ObjectName,
  undefinedIfNotFound,
} from "../../lib/kube/client.ts";
import { namespacedNameOf, type Pod, pods } from "../../lib/kube/objects.ts";
import type { PodOnNode } from "./pod-selection.ts";

/** The reason in the condition Ready of a pod that Herald marks as not ready, and in its event. */
export const NODE_DOWN = "NodeDown";
/**
 * The reason of the condition after Herald has marked the pod as ready again. A kubelet sets no
 * reason, so this one shows that Herald made the pod ready.
 */
const READY_AGAIN = "NodeDownMarkRemoved";

/**
 * How many pods are handled at the same time. Without a limit, each write would wait for all
 * reads.
 */
const CONCURRENCY = 16;

/** The fields of the condition Ready that vary when Herald marks a pod as not ready. */
export interface NodeDownCondition {
  /** The text for the user, which names the node and its speaker's process. */
  readonly message: string;
  /** The condition's `lastTransitionTime` (RFC 3339). */
  readonly at: string;
}

/**
 * The message of the condition Ready of a pod whose node is down. It names the speaker's process,
 * so that any replica can make the pod ready again when the same process answers. A condition has
 * no other field for that, so the message must end with "process ID." for `markOf`.
 */
export function nodeDownMessage(node: string, processId: string | undefined): string {
  const speaker = processId === undefined ? "" : ` Its speaker was process ${processId}.`;
  return (
    `Node ${node} is down: it answers neither Herald's speakers nor its controller. ` +
    "Herald marked this pod as not ready, so that Services stop using it until the node is back." +
    speaker
  );
}

/**
 * The pod that an EndpointSlice names. Undefined if it's gone, terminates, or isn't what the slice
 * says.
 *
 * @throws KubeError
 */
export async function readPod(
  client: KubeClient,
  endpoint: Omit<PodOnNode, "isReady">,
): Promise<Pod | undefined> {
  const name = namespacedNameOf(endpoint);
  const pod = await client.get(pods, name, { subresource: "status" }).catch(undefinedIfNotFound);
  if (pod === undefined) return undefined;
  const { uid, deletionTimestamp } = pod.metadata;
  const isSame = uid === endpoint.uid && pod.spec?.nodeName === endpoint.node;
  return isSame && deletionTimestamp === undefined ? pod : undefined;
}

/** Whether the pod's condition Ready is True. */
export function hasReadyCondition(pod: Pod): boolean {
  return isTrue(pod, "Ready");
}

/** Herald's mark on a pod whose node is down. Undefined if the pod has none. */
export function markOf({ status }: Pod): { readonly processId: string | undefined } | undefined {
  const ready = status?.conditions?.find(({ type }) => type === "Ready");
  if (ready?.status !== "False" || ready.reason !== NODE_DOWN) return undefined;
  return { processId: / process (\S+)\.$/.exec(ready.message ?? "")?.[1] };
}

/** Whether the pod is ready because Herald, and not its kubelet, has marked it as ready again. */
export function wasMarkedReadyAgain({ status }: Pod): boolean {
  return status?.conditions?.find(({ type }) => type === "Ready")?.reason === READY_AGAIN;
}

/** Whether the kubelet would call the pod ready, going by the rest of its status. */
export function wouldBeReady(pod: Pod): boolean {
  const gates = (pod.spec?.readinessGates ?? []).map(({ conditionType }) => conditionType);
  return ["ContainersReady", ...gates].every((type) => isTrue(pod, type));
}

/**
 * Sets the pod's condition Ready to False. Returns false if the pod has changed since it was read.
 *
 * @throws KubeError, with code 403 if the controller lacks the RBAC permission
 */
export function markPodNotReady(
  client: KubeClient,
  pod: Pod,
  { message, at }: NodeDownCondition,
): Promise<boolean> {
  const condition = { status: "False", reason: NODE_DOWN, message, lastTransitionTime: at };
  return setReady(client, pod, condition);
}

/**
 * Sets the pod's condition Ready to True. Returns false if the pod has changed since it was read.
 *
 * @throws KubeError
 */
export function markPodReadyAgain(client: KubeClient, pod: Pod, at: string): Promise<boolean> {
  const condition = { status: "True", reason: READY_AGAIN, message: null, lastTransitionTime: at };
  return setReady(client, pod, condition);
}

/**
 * Whether an admission policy limits this controller: a dry run of a forbidden change is refused.
 *
 * @throws KubeError
 */
export async function isPolicyEnforced(client: KubeClient, pod: ObjectName): Promise<boolean> {
  const patch = { status: { message: "A dry run by Herald" } };
  try {
    await client.patch(pods, pod, patch, { subresource: "status", dryRun: true });
    return false;
  } catch (error) {
    if (isForbidden(error)) return true;
    throw error;
  }
}

/**
 * Calls `visit` for all pods, a few at a time. A failure doesn't stop the other calls. Returns the
 * errors.
 */
export async function forEachPod(
  endpoints: readonly PodOnNode[],
  visit: (endpoint: PodOnNode) => Promise<void>,
): Promise<unknown[]> {
  const limit = pLimit(CONCURRENCY);
  const results = await Promise.allSettled(
    endpoints.map((endpoint) => limit(() => visit(endpoint))),
  );
  return results.flatMap((each): unknown[] => (each.status === "rejected" ? [each.reason] : []));
}

async function setReady(client: KubeClient, pod: Pod, condition: object): Promise<boolean> {
  const patch = {
    metadata: { resourceVersion: pod.metadata.resourceVersion },
    status: { conditions: [{ type: "Ready", ...condition }] },
  };
  try {
    const options = { subresource: "status", type: "strategic" } as const;
    await client.patch(pods, namespacedNameOf(pod.metadata), patch, options);
    return true;
  } catch (error) {
    if (isNotFound(error) || isConflict(error)) return false;
    throw error;
  }
}

function isTrue({ status }: Pod, type: string): boolean {
  return (status?.conditions ?? []).some((each) => each.type === type && each.status === "True");
}
