/**
 * The reconciler of this speaker's SpeakerStatus. A report of a dead node is on the path of a
 * failover, so each change is written at once, with one request.
 */
import { KubeError } from "../../lib/kube/client.ts";
import { speakerStatuses } from "../../lib/kube/objects.ts";
import { WorkQueue, type WorkResult } from "../../lib/kube/work-queue.ts";
import type { SpeakerStatus } from "../../lib/placement/speaker-status.ts";
import type { StatusObjectsOptions } from "./status-objects.ts";

const KEY = "status";
const FIELD_MANAGER = "herald-speaker";
/** Time until the next attempt if the CRD is missing, as among MetalLB's CRDs (milliseconds). */
const NO_CRD_MS = 60_000;

export class SpeakerStatusWriter {
  readonly #options: StatusObjectsOptions;
  readonly #queue: WorkQueue;
  #status: SpeakerStatus = {};

  constructor(options: StatusObjectsOptions) {
    this.#options = options;
    const { clock, random, log } = options;
    this.#queue = new WorkQueue({
      name: speakerStatuses.plural,
      clock,
      random,
      log,
      baseBackoffMs: 50,
      maxBackoffMs: 5_000,
    });
  }

  /** Starts to write, and replaces what an earlier process on this node reported. Call it once. */
  start(): void {
    this.#queue.run(() => this.#write());
    this.#queue.add(KEY);
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  /** Makes the next write use a new connection. */
  reconnect(): void {
    this.#options.client.closeIdleConnections();
  }

  /** Replaces these fields of the status. */
  update(fields: SpeakerStatus): void {
    this.#status = { ...this.#status, ...fields };
    this.#queue.add(KEY);
  }

  /** @throws KubeError */
  async #write(): Promise<WorkResult> {
    const { client, namespace, node, owner } = this.#options;
    const reference = owner();
    const metadata = reference === undefined ? {} : { ownerReferences: [reference] };
    try {
      await client.patch(
        speakerStatuses,
        { namespace, name: node },
        { metadata, status: this.#status },
        { type: "apply", fieldManager: FIELD_MANAGER, force: true },
      );
      return "done";
    } catch (error) {
      if (error instanceof KubeError && error.code === 404) {
        return { kind: "retryAfter", ms: NO_CRD_MS };
      }
      throw error;
    }
  }
}
