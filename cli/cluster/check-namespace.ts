/** Keeps a mistyped namespace from looking like one without problems. */
import { isForbidden, type KubeClient, undefinedIfNotFound } from "../../lib/kube/client.ts";
import { namespaces } from "../../lib/kube/objects.ts";
import { CliError } from "../context.ts";
import { note } from "../output/print.ts";
import type { Cluster } from "./open-cluster.ts";

/**
 * Checks that the namespace that the user has chosen exists. With -A, none is chosen. If the user
 * may not find out, says so on standard error.
 *
 * @param name by default, the one from -n
 * @throws CliError if there is no such namespace
 */
export async function checkNamespace(
  { client, context, flags, view: { snapshot } }: Cluster,
  name = flags.namespace,
): Promise<void> {
  if (name === undefined || flags.allNamespaces) return;
  // The API server refuses to delete the namespace "default".
  if (name === "default" || name === snapshot.namespace) return;
  if (snapshot.services.some(({ metadata }) => metadata.namespace === name)) return;
  try {
    if (await exists(client, name)) return;
  } catch (error) {
    if (!isForbidden(error)) throw error;
    note(
      context,
      `The namespace ${name} has no Services, or doesn't exist. ` +
        "You lack the RBAC permission to find out which.",
    );
    return;
  }
  throw new CliError(
    `There is no namespace ${name}. To list namespaces, run 'kubectl get namespaces'.`,
  );
}

/** Works with either permission: a tenant can often get its own namespace, but list none. */
async function exists(client: KubeClient, name: string): Promise<boolean> {
  try {
    return (await client.get(namespaces, { name }).catch(undefinedIfNotFound)) !== undefined;
  } catch (error) {
    if (!isForbidden(error)) throw error;
    const { items } = await client.list(namespaces);
    return items.some(({ metadata }) => metadata.name === name);
  }
}
