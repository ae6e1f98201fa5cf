/**
 * Deletes the SpeakerStatus of each node that has left the cluster. Kubernetes can't do that: the
 * object belongs to the speakers' DaemonSet, and a second owner would only make it last longer.
 */
import type { KubeDependencies } from "../../lib/kube/dependencies.ts";
import type { Change, Informer } from "../../lib/kube/informer.ts";
import {
  type CustomResource,
  type KubeObject,
  nodes,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import type { CachedNode } from "../../lib/kube/strip.ts";
import { WorkQueue } from "../../lib/kube/work-queue.ts";

/**
 * Time until the deletion (milliseconds). A Node that registers again within it keeps its history.
 * It also slows down a write loop with a speaker that still runs on the removed node.
 */
const DELETE_AFTER_MS = 5_000;

/** The dependencies of a `RemovedNodeCleaner`. The caller starts the informers. */
export interface RemovedNodeCleanerOptions extends KubeDependencies {
  readonly nodes: Informer<CachedNode>;
  readonly speakerStatuses: Informer<CustomResource>;
}

/** The reconciler that deletes SpeakerStatuses without a Node. */
export class RemovedNodeCleaner {
  readonly #options: RemovedNodeCleanerOptions;
  readonly #queue: WorkQueue;

  constructor(options: RemovedNodeCleanerOptions) {
    this.#options = options;
    this.#queue = new WorkQueue({ ...options, name: "removedNodes" });
    const onChange = ({ object: { metadata } }: Change<KubeObject>): void => {
      if (this.#isLeftOver(metadata.name)) this.#queue.addAfter(metadata.name, DELETE_AFTER_MS);
    };
    options.nodes.listen({ onChange });
    options.speakerStatuses.listen({ onChange });
  }

  start(): void {
    this.#queue.run((name) => this.#clean(name));
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  #isLeftOver(name: string): boolean {
    const { namespace, nodes: known, speakerStatuses: statuses } = this.#options;
    return known.get(name) === undefined && statuses.get(`${namespace}/${name}`) !== undefined;
  }

  /**
   * Deletes the node's SpeakerStatus if the API server confirms that the Node is gone. The cache
   * can lack a new one.
   *
   * @throws KubeError, and the work queue retries. That includes a 404, which a starting API server
   *   also gives for an object that exists.
   */
  async #clean(name: string): Promise<"done"> {
    const { client, namespace } = this.#options;
    if (!this.#isLeftOver(name)) return "done";
    const { items } = await client.list(nodes, { fieldSelector: `metadata.name=${name}` });
    if (items.length === 0) await client.delete(speakerStatuses, { namespace, name });
    return "done";
  }
}
