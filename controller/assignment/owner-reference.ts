import {
  isForbidden,
  isNotFound,
  type KubeClient,
  type ObjectName,
} from "../../lib/kube/client.ts";
import {
  apiVersionOf,
  type KubeObject,
  type OwnerReference,
  type ResourceType,
} from "../../lib/kube/objects.ts";

/**
 * An owner reference to an object, for garbage collection. Undefined if the object doesn't exist,
 * or if Herald lacks the RBAC permission to read it.
 *
 * @throws KubeError if the API server is unavailable.
 */
export async function ownerReference<T extends KubeObject>(
  client: KubeClient,
  type: ResourceType<T>,
  name: ObjectName,
): Promise<OwnerReference | undefined> {
  try {
    const { uid } = (await client.get(type, name)).metadata;
    if (uid === undefined) return undefined;
    return { apiVersion: apiVersionOf(type), kind: type.kind, name: name.name, uid };
  } catch (error) {
    if (isForbidden(error) || isNotFound(error)) return undefined;
    throw error;
  }
}
