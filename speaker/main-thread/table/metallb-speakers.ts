/** Finds the nodes on which a speaker of MetalLB runs, during a migration. */
import { Informer, type InformerOptions } from "../../../lib/kube/informer.ts";
import { isMetalLb, metalLbSelectors } from "../../../lib/kube/metallb-pods.ts";
import { type Pod, pods } from "../../../lib/kube/objects.ts";
import type { CachedPod } from "../../../lib/kube/strip.ts";

const NOT_RUNNING: readonly (string | undefined)[] = ["Pending", "Succeeded", "Failed"];

/** The dependencies and the callback of `MetalLbSpeakers`. */
export interface MetalLbSpeakersOptions extends Pick<
  InformerOptions<Pod>,
  "client" | "clock" | "random" | "log"
> {
  /** Herald's namespace, which it shares with MetalLB. */
  readonly namespace: string;
  /**
   * Receives the sorted names of the nodes that run a speaker of MetalLB, after each change. It
   * isn't called for the initial, empty list.
   */
  readonly onNodes: (nodes: readonly string[]) => void;
}

/** Watches MetalLB's speaker pods, and reports their nodes. */
export class MetalLbSpeakers {
  readonly #onNodes: MetalLbSpeakersOptions["onNodes"];
  readonly #informers: readonly Informer<CachedPod>[];
  #nodes: readonly string[] = [];

  constructor({ onNodes, ...options }: MetalLbSpeakersOptions) {
    this.#onNodes = onNodes;
    const onChange = (): void => this.#reportNodes();
    this.#informers = metalLbSelectors("speaker").map(
      (labelSelector) => new Informer({ ...options, type: pods, labelSelector, onChange }),
    );
  }

  /** Starts to watch. Call it once. */
  start(): void {
    for (const informer of this.#informers) informer.start();
  }

  async whenSynced(): Promise<void> {
    await Promise.all(this.#informers.map((informer) => informer.whenSynced()));
  }

  /** Whether a speaker of MetalLB runs on any node. */
  get isAnyRunning(): boolean {
    return this.#nodes.length > 0;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#informers.map((informer) => informer.stop()));
  }

  #reportNodes(): void {
    const running = this.#informers.flatMap((informer) => informer.list()).filter(runsMetalLb);
    const nodes = [...new Set(running.flatMap(({ spec }) => spec?.nodeName ?? []))].sort();
    if (nodes.join() === this.#nodes.join()) return;
    this.#nodes = nodes;
    this.#onNodes(nodes);
  }
}

/**
 * Whether the pod is a running speaker of MetalLB. A pod that is being deleted counts, because it
 * answers ARP until its process ends.
 */
function runsMetalLb(pod: Pod): boolean {
  return !NOT_RUNNING.includes(pod.status?.phase) && isMetalLb(pod);
}
