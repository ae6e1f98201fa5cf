/** Watches all objects of a snapshot with informers, so that the page shows changes at once. */
import {
  listOptionsOf,
  SNAPSHOT_SOURCES,
  type Snapshot,
  type SnapshotLists,
} from "../../lib/diagnosis/cluster/snapshot.ts";
import { ApiFreshness } from "../../lib/kube/api-freshness.ts";
import type { KubeClient } from "../../lib/kube/client.ts";
import { Informer } from "../../lib/kube/informer.ts";
import type { KubeObject } from "../../lib/kube/objects.ts";
import { type Clock, rfc3339Seconds } from "../../lib/runtime/clock.ts";
import { createLogger } from "../../lib/runtime/log.ts";
import { systemRandom as random } from "../../lib/runtime/random.ts";

/**
 * The longest time for which `start` waits for the optional kinds. Clusters with MetalLB's CRDs
 * don't have them, so their informers never sync there, and each start takes this much longer.
 */
const OPTIONAL_WITHIN_MS = 1_000;

/** What a `LiveSnapshot` needs to watch a cluster. */
export interface LiveSnapshotOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  /** Herald's own namespace. */
  readonly namespace: string;
}

/** A snapshot that stays up to date. Call `start` and `stop` once each. */
export class LiveSnapshot {
  readonly #options: LiveSnapshotOptions;
  readonly #informers: ReadonlyMap<string, Informer<KubeObject>>;
  readonly #freshness: ApiFreshness;
  readonly #waiting = new Set<() => void>();
  #changes = 0;

  constructor(options: LiveSnapshotOptions) {
    this.#options = options;
    const { client, clock, namespace } = options;
    const common = { client, clock, random, log: createLogger("none") };
    const onChange = (): void => {
      this.#changes += 1;
      for (const wake of this.#waiting) wake();
    };
    this.#informers = new Map(
      Object.entries(SNAPSHOT_SOURCES).map(([name, source]) => [
        name,
        new Informer({
          ...common,
          ...listOptionsOf(source, namespace),
          type: source.type,
          onChange,
          // Keep whole objects, because the diagnosis reads more fields than the speakers and the
          // controller do.
          transform: (object) => object,
        }),
      ]),
    );
    this.#freshness = new ApiFreshness({ ...common, informers: this.#required(), onChange });
  }

  /** Starts the informers, and resolves when they have listed all objects. */
  async start(): Promise<void> {
    for (const informer of this.#informers.values()) informer.start();
    this.#freshness.start();
    await Promise.all(this.#required().map((informer) => informer.whenSynced()));
    await Promise.all(
      this.#informers.values().map((informer) => informer.whenSyncedWithin(OPTIONAL_WITHIN_MS)),
    );
  }

  /** The informers of the kinds that every cluster has. */
  #required(): readonly Informer<KubeObject>[] {
    return Object.entries(SNAPSHOT_SOURCES)
      .filter(([, { isOptional }]) => isOptional !== true)
      .flatMap(([name]) => this.#informers.get(name) ?? []);
  }

  async stop(): Promise<void> {
    await Promise.all([this.#freshness, ...this.#informers.values()].map((each) => each.stop()));
  }

  /** A number that changes whenever an object or `isConnected` changes. */
  get version(): number {
    return this.#changes;
  }

  /** Resolves when `version` changes, or when `signal` is aborted. */
  nextChange(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#waiting.delete(wake);
        resolve();
      };
      this.#waiting.add(wake);
      signal.addEventListener("abort", wake, { once: true });
    });
  }

  /** Whether the API server answers. If not, the snapshot may be out of date. */
  get isConnected(): boolean {
    return this.#freshness.fresh;
  }

  /** Returns the objects that the informers have now, without a request to the API server. */
  read(): Snapshot {
    // The cast is safe, because each list has objects of the type that SNAPSHOT_SOURCES names.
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
