/**
 * Sets a pod's condition Ready to False, as the node lifecycle controller does 50 seconds after a
 * node's death. If the node is alive after all, its kubelet reverts that within 10 seconds.
 *
 * The status codes here are those of the chart's policy, templates/controller/pod-policy.yaml.
 */
import { type KubeClient, KubeError } from "../../lib/kube/client.ts";
import { pods } from "../../lib/kube/objects.ts";
import type { PodOnNode } from "./pods-to-mark.ts";

/** The reason of the condition, and of the event. */
export const NODE_DOWN = "NodeDown";

const FORBIDDEN = 403;
/** The pod is gone, was replaced, isn't on the node, or is no longer ready. */
const NOTHING_TO_DO = new Set([404, 409, 422]);

export interface Mark {
  readonly message: string;
  /** RFC 3339. */
  readonly at: string;
  /** Mark only if an admission policy limits what this controller can do to pods. */
  readonly requiresPolicy: boolean;
}

/** @throws KubeError, with code 403 if the controller lacks the RBAC permission */
export async function markPod(
  client: KubeClient,
  pod: PodOnNode,
  { message, at, requiresPolicy }: Mark,
): Promise<"marked" | "skipped" | "noPolicy"> {
  const { namespace, name, uid } = pod;
  const ready = { type: "Ready", status: "False", reason: NODE_DOWN, message };
  try {
    const hasPolicy = await verify(client, pod);
    if (requiresPolicy && !hasPolicy) return "noPolicy";
    await client.patch(
      pods,
      { namespace, name },
      { metadata: { uid }, status: { conditions: [{ ...ready, lastTransitionTime: at }] } },
      { subresource: "status", type: "strategic" },
    );
    return "marked";
  } catch (error) {
    if (error instanceof KubeError && NOTHING_TO_DO.has(error.code)) return "skipped";
    throw error;
  }
}

/**
 * Checks that the pod is on the node, which the controller can't read, with a dry run of a change
 * that the policy forbids. Returns whether the policy refused it.
 *
 * @throws KubeError with code 422 if it's another pod, or on another node
 */
async function verify(client: KubeClient, pod: PodOnNode): Promise<boolean> {
  const { namespace, name, uid, node } = pod;
  const operations = [
    { op: "test", path: "/metadata/uid", value: uid },
    { op: "test", path: "/spec/nodeName", value: node },
    { op: "add", path: "/status/message", value: "A dry run by Herald" },
  ];
  try {
    const options = { subresource: "status", type: "json", dryRun: true } as const;
    await client.patch(pods, { namespace, name }, operations, options);
    return false;
  } catch (error) {
    if (error instanceof KubeError && error.code === FORBIDDEN) return true;
    throw error;
  }
}
