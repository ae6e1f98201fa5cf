import type { KubeDependencies } from "../../lib/kube/dependencies.ts";
import { configurationStates } from "../../lib/kube/objects.ts";
import { CONTROLLER_STATE } from "../../lib/status/contested-services.ts";

/**
 * Changes fields in the status of the controller's ConfigurationState. It sends a merge patch,
 * because server-side apply fails if MetalLB's CRD lacks a field.
 *
 * @throws KubeError
 */
export async function patchControllerState(
  { client, namespace }: KubeDependencies,
  status: object,
): Promise<void> {
  const name = { namespace, name: CONTROLLER_STATE };
  await client.patch(configurationStates, name, { status }, { subresource: "status" });
}
