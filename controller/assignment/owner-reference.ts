import {
  isForbidden,
  isNotFound,
  type KubeClient,
  type ObjectName,
} from "../../lib/kube/client.ts";
import { type OwnerReference, pods } from "../../lib/kube/objects.ts";

/**
 * The owner for an object that must outlive the pod, but not the installation: the pod's
 * ReplicaSet, or else the pod itself. Undefined if the pod doesn't exist, or if Herald lacks the
 * RBAC permission to read it.
 *
 * @throws KubeError if the API server is unavailable.
 */
export async function workloadOf(
  client: KubeClient,
  pod: ObjectName,
): Promise<OwnerReference | undefined> {
  try {
    const { metadata } = await client.get(pods, pod);
    const itself = { apiVersion: "v1", kind: "Pod", name: pod.name, uid: metadata.uid };
    const replicaSet = metadata.ownerReferences?.find(({ kind }) => kind === "ReplicaSet");
    // Leave out blockOwnerDeletion, because setting it can require another RBAC permission.
    const { apiVersion, kind, name, uid } = replicaSet ?? itself;
    return uid === undefined ? undefined : { apiVersion, kind, name, uid };
  } catch (error) {
    if (isForbidden(error) || isNotFound(error)) return undefined;
    throw error;
  }
}
