/**
 * Compares resource versions. The versions of one kind are comparable as numbers: Kubernetes
 * guarantees this since 1.35, and it has always been true with etcd.
 */
import type { Change } from "./informer.ts";
import type { KubeObject } from "./objects.ts";

/** The object's resourceVersion. 0 if it isn't a number. */
export function resourceVersionOf({ metadata: { resourceVersion = "" } }: KubeObject): bigint {
  return /^[0-9]+$/.test(resourceVersion) ? BigInt(resourceVersion) : 0n;
}

/** Whether the object went back to an earlier version, because etcd was restored from a backup. */
export function wasRestored({ object, previous }: Change<KubeObject>): boolean {
  return previous !== undefined && resourceVersionOf(object) < resourceVersionOf(previous);
}
