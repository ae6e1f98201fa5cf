/** Watches all objects of a snapshot with informers, so that the page shows changes at once. */
import {
  listOptionsOf,
  SNAPSHOT_SOURCES,
  type Snapshot,
  type SnapshotLists,
} from "../../lib/diagnosis/cluster/snapshot.ts";
import { ApiFreshness } from "../../lib/kube/api-freshness.ts";
import { isNotFound, type KubeClient, KubeError } from "../../lib/kube/client.ts";
import { Informer } from "../../lib/kube/informer.ts";
import { type KubeObject, namespaces } from "../../lib/kube/objects.ts";
import { type Clock, rfc3339Seconds, sleep } from "../../lib/runtime/clock.ts";
import { createLogger } from "../../lib/runtime/log.ts";
import { systemRandom as random } from "../../lib/runtime/random.ts";
import { isOptional } from "./read-snapshot.ts";
import { StorageHeartbeat } from "./storage-heartbeat.ts";

/** While a login takes longer than this, the snapshot counts as out of date. */
const LOGIN_WITHIN_MS = 10_000;
/** Time between two checks whether a missing CRD has been installed. */
const MISSING_KIND_MS = 5_000;
/** The resource version of the empty list that stands for a missing kind. */
const MISSING = "missing";

/** What a `LiveSnapshot` needs to watch a cluster. */
export interface LiveSnapshotOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  /** Herald's own namespace. */
  readonly namespace: string;
  /** Called when an object or `isConnected` has changed. */
  readonly onChange?: () => void;
  /** Called with the error of each list, watch, or probe that fails. */
  readonly onError?: (error: unknown) => void;
}

/** A snapshot that stays up to date. Call `start` and `stop` once each. */
export class LiveSnapshot {
  readonly #options: LiveSnapshotOptions;
  readonly #informers: ReadonlyMap<string, Informer<KubeObject>>;
  readonly #freshness: ApiFreshness;
  readonly #heartbeat: StorageHeartbeat;
  readonly #waiting = new Set<() => void>();
  #changes = 0;

  constructor(options: LiveSnapshotOptions) {
    this.#options = options;
    const { clock, namespace } = options;
    const client = adapt(options);
    const common = { client, clock, random, log: createLogger("none") };
    const onChange = (): void => {
      this.#changes += 1;
      options.onChange?.();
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
    const informers = [...this.#informers.values()];
    this.#freshness = new ApiFreshness({ ...common, informers, onChange });
    this.#heartbeat = new StorageHeartbeat({ ...options, onChange });
  }

  /** Starts the informers, and resolves when they have listed all objects. */
  async start(): Promise<void> {
    for (const informer of this.#informers.values()) informer.start();
    this.#freshness.start();
    this.#heartbeat.start();
    await Promise.all(this.#informers.values().map((informer) => informer.whenSynced()));
  }

  async stop(): Promise<void> {
    this.#heartbeat.stop();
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
    return this.#freshness.fresh && this.#heartbeat.isAlive;
  }

  /** When the objects were last known to be current (RFC 3339). An outage is noticed later. */
  get currentAt(): string {
    return rfc3339Seconds(this.#heartbeat.answeredWallMs);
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

/**
 * Adapts a client in two ways. A kind whose CRD is missing counts as empty, because MetalLB's CRDs
 * lack some of Herald's. And a probe fails while it waits for a login, which can take any time.
 */
function adapt(live: LiveSnapshotOptions): Pick<KubeClient, "list" | "watch" | "probe"> {
  const { client, clock, namespace } = live;
  const fail = (error: unknown): never => {
    live.onError?.(error);
    throw error;
  };
  return {
    list: (type, options) =>
      client.list(type, options).catch(async (error: unknown) => {
        if (isOptional(type, error)) return { items: [], resourceVersion: MISSING };
        if (!isNotFound(error)) fail(error);
        // A proxy that has lost the API server can answer 404 to everything. Then this throws.
        await client
          .list(namespaces, listOptionsOf(SNAPSHOT_SOURCES.namespaces, namespace))
          .catch((refusal: unknown) => {
            if (!isOptional(namespaces, refusal)) throw refusal;
          });
        return { items: [], resourceVersion: MISSING };
      }),
    async *watch(type, options) {
      try {
        if (options.resourceVersion !== MISSING) return yield* client.watch(type, options);
      } catch (error) {
        fail(error);
      }
      options.onOpen?.();
      await sleep(clock, MISSING_KIND_MS, options.signal);
      // This error makes the informer list again.
      throw new KubeError({ code: 410, reason: "Expired", message: "the kind may exist now" });
    },
    probe: (timeoutMs) =>
      new Promise((resolve, reject) => {
        const timer = clock.after(LOGIN_WITHIN_MS, () => reject(new Error("a login is waiting")));
        const probed = client.probe(timeoutMs).finally(() => timer.cancel());
        probed.catch(fail).then(resolve, reject);
      }),
  };
}
