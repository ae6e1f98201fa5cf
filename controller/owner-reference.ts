import { KubeError, type KubeClient, type ObjectName } from "../lib/kube/client.ts";
import type { KubeObject, OwnerReference, ResourceType } from "../lib/kube/objects.ts";

/**
 * The reference to an object, so that what Herald creates is deleted with it. Undefined when the
 * object doesn't exist or Herald may not read it.
 *
 * @throws KubeError when the API server doesn't answer now.
 */
export async function ownerReference<T extends KubeObject>(
  client: KubeClient,
  type: ResourceType<T>,
  name: ObjectName,
): Promise<OwnerReference | undefined> {
  try {
    const { uid } = (await client.get(type, name)).metadata;
    return uid === undefined
      ? undefined
      : {
          apiVersion: type.group === "" ? type.version : `${type.group}/${type.version}`,
          kind: type.kind,
          name: name.name,
          uid,
        };
  } catch (error) {
    if (error instanceof KubeError && [403, 404].includes(error.code)) return undefined;
    throw error;
  }
}
