import { nonEmpty } from "../non-empty.ts";
import { readTextFileIfPresent } from "../runtime/files.ts";

/** Kubernetes mounts the namespace of a pod's service account here. */
const NAMESPACE_FILE = "/var/run/secrets/kubernetes.io/serviceaccount/namespace";
/** The namespace that applies if none is given. It's the same as MetalLB's. */
export const DEFAULT_NAMESPACE = "metallb-system";

/**
 * The namespace of Herald's resources: from the flag, the service account, or the default.
 *
 * @param flag value of --namespace
 */
export function ownNamespace(
  flag: string | undefined,
  readFile: (path: string) => string | undefined = readTextFileIfPresent,
): string {
  return flag ?? nonEmpty(readFile(NAMESPACE_FILE)?.trim()) ?? DEFAULT_NAMESPACE;
}
