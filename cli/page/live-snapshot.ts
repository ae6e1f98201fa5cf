/**
 * Follows all objects that the model reads, so that a page shows changes at once, without new
 * lists.
 */
import {
  selectionOf,
  SNAPSHOT_SOURCES,
  type Snapshot,
  type SnapshotLists,
} from "../../lib/diagnosis/cluster/snapshot.ts";
import { ApiFreshness } from "../../lib/kube/api-freshness.ts";
import type { KubeClient } from "../../lib/kube/client.ts";
import { Informer } from "../../lib/kube/informer.ts";
import type { KubeObject } from "../../lib/kube/objects.ts";
import { type Clock, rfc3339Seconds, sleep } from "../../lib/runtime/clock.ts";
import { createLogger } from "../../lib/runtime/log.ts";
import { systemRandom as random } from "../../lib/runtime/random.ts";

/**
 * Longest wait for the BGP sessions (milliseconds). Clusters with MetalLB's custom resource
 * definitions have none.
 */
const SESSIONS_WITHIN_MS = 1_000;

export interface LiveSnapshotOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  /** Herald's own namespace. */
  readonly namespace: string;
}

/** See the head of the file. Call `start` and `stop` once each. */
export class LiveSnapshot {
  readonly #options: LiveSnapshotOptions;
  readonly #informers: ReadonlyMap<string, Informer<KubeObject>>;
  readonly #freshness: ApiFreshness;
  #changes = 0;

  constructor(options: LiveSnapshotOptions) {
    this.#options = options;
    const { client, clock, namespace } = options;
    const common = { client, clock, random, log: createLogger("none") };
    const onChange = (): void => void (this.#changes += 1);
    this.#informers = new Map(
      Object.entries(SNAPSHOT_SOURCES).map(([name, source]) => [
        name,
        new Informer({
          // The model reads more fields than the speakers and the controller do.
          ...common,
          ...selectionOf(source, namespace),
          type: source.type,
          onChange,
          transform: (object) => object,
        }),
      ]),
    );
    this.#freshness = new ApiFreshness({ ...common, followed: this.#certain(), onChange });
  }

  /** Resolves when all objects are known. */
  async start(): Promise<void> {
    for (const informer of this.#informers.values()) informer.start();
    this.#freshness.start();
    await Promise.all(this.#certain().map((informer) => informer.whenSynced()));
    await Promise.race([
      this.#informers.get("bgpSessions")?.whenSynced(),
      sleep(this.#options.clock, SESSIONS_WITHIN_MS),
    ]);
  }

  /** The informers of the kinds that every cluster has. */
  #certain(): readonly Informer<KubeObject>[] {
    return [...this.#informers].flatMap(([name, informer]) =>
      name === "bgpSessions" ? [] : [informer],
    );
  }

  async stop(): Promise<void> {
    await Promise.all([this.#freshness, ...this.#informers.values()].map((each) => each.stop()));
  }

  /** Changes with every change of an object, and of `isConnected`. */
  get version(): number {
    return this.#changes;
  }

  /** Whether the API server answers. If not, the snapshot is from before. */
  get isConnected(): boolean {
    return this.#freshness.fresh;
  }

  read(): Snapshot {
    // Each list has objects of the type in SNAPSHOT_SOURCES.
    const lists = Object.fromEntries(
      [...this.#informers].map(([name, informer]) => [name, informer.list()]),
    ) as unknown as SnapshotLists;
    return {
      ...lists,
      namespace: this.#options.namespace,
      at: rfc3339Seconds(this.#options.clock.wallMs()),
    };
  }
}
