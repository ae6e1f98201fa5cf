/**
 * Which owners tolerate that their pod is marked as not ready by mistake. Herald can make the pod
 * ready again, but can't undo what other controllers have done meanwhile: a DaemonSet deletes an
 * outdated pod as soon as it isn't ready, and a database's operator promotes a replica. So this is
 * an allow list.
 */
import { isForbidden, isNotFound, type KubeClient } from "../../lib/kube/client.ts";
import { type DaemonSet, daemonSets, namespacedNameOf, type Pod } from "../../lib/kube/objects.ts";
import type { PodOnNode } from "./pod-selection.ts";

/**
 * The keys of a DaemonSet's annotation and a pod's label, whose values are equal if the pod is up
 * to date. See `IsPodUpdated` in Kubernetes' pkg/controller/daemon/util.
 */
const TEMPLATE_GENERATION = {
  ofDaemonSet: "deprecated.daemonset.template.generation",
  ofPod: "pod-template-generation",
} as const;
/** A pod's generated name is its owner's name, a hyphen, and five more characters. */
const GENERATED_NAME = /^(.+)-[a-z0-9]{5}$/;
/** The name of a Deployment's ReplicaSet ends with a hash without vowels. */
const REPLICA_SET_NAME = /-[b-df-hj-np-tv-z2-9]{8,10}$/;

/**
 * Checks whether the owner of a pod tolerates that the pod is marked as not ready. It caches each
 * DaemonSet for good, so create a new instance for each pass of the reconciler.
 */
export class PodOwners {
  readonly #client: KubeClient;
  readonly #daemonSets = new Map<string, Promise<DaemonSet | undefined>>();

  constructor(client: KubeClient) {
    this.#client = client;
  }

  /** Starts to read the DaemonSet that the pod's name suggests, to save a round trip. */
  prefetch({ namespace, name }: PodOnNode): void {
    const owner = GENERATED_NAME.exec(name)?.[1];
    if (owner === undefined || REPLICA_SET_NAME.test(owner)) return;
    // The promise is cached, so `allowMarkingNotReady` gets the error if it needs this DaemonSet.
    this.#read(namespace, owner).catch(() => undefined);
  }

  /**
   * Whether the pod belongs to a ReplicaSet, or is known to be a current pod of a DaemonSet.
   *
   * @throws KubeError
   */
  async allowMarkingNotReady(pod: Pod): Promise<boolean> {
    const { namespace } = namespacedNameOf(pod.metadata);
    const { ownerReferences = [] } = pod.metadata;
    const owner = ownerReferences.find(({ controller }) => controller === true);
    if (owner?.apiVersion !== "apps/v1") return false;
    if (owner.kind !== "DaemonSet") return owner.kind === "ReplicaSet";
    const daemonSet = await this.#read(namespace, owner.name);
    return daemonSet?.metadata.uid === owner.uid && isCurrent(pod, daemonSet);
  }

  #read(namespace: string, name: string): Promise<DaemonSet | undefined> {
    const key = `${namespace}/${name}`;
    const result =
      this.#daemonSets.get(key) ??
      this.#client.get(daemonSets, { namespace, name }).catch((error: unknown) => {
        if (isForbidden(error) || isNotFound(error)) return undefined;
        throw error;
      });
    this.#daemonSets.set(key, result);
    return result;
  }
}

function isCurrent(pod: Pod, { metadata, status }: DaemonSet): boolean {
  const generation = metadata.annotations?.[TEMPLATE_GENERATION.ofDaemonSet];
  if (generation === undefined) return false;
  if (pod.metadata.labels?.[TEMPLATE_GENERATION.ofPod] === generation) return true;
  // After a rollback, pods of an earlier generation are current again. Only the DaemonSet's status
  // shows this, by counting all pods as updated.
  if (status === undefined || status.observedGeneration !== metadata.generation) return false;
  return status.updatedNumberScheduled === status.desiredNumberScheduled;
}
