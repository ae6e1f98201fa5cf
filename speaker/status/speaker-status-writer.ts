/**
 * The reconciler of one part of this speaker's SpeakerStatus. Each part has its own field manager
 * and its own requests, so that the report that a node is down waits for nothing else.
 */
import { KubeError } from "../../lib/kube/client.ts";
import { speakerStatuses } from "../../lib/kube/objects.ts";
import { WorkQueue, type WorkResult } from "../../lib/kube/work-queue.ts";
import type { SpeakerStatus } from "../../lib/placement/speaker-status.ts";
import { GATHER_MS, type StatusObjectsOptions } from "./status-objects.ts";

const KEY = "status";
const PARTS = {
  /** They are on the path of a failover, so each change is written at once. */
  deadNodes: { fieldManager: "herald-speaker", gatherMs: 0 },
  /** All other fields. The hundreds of moves after a node's death become one write. */
  reports: { fieldManager: "herald-speaker-reports", gatherMs: GATHER_MS },
} as const;
/** Time until the next attempt if the CRD is missing, as among MetalLB's CRDs (milliseconds). */
const NO_CRD_MS = 60_000;
/**
 * Time until the same content is written again, in case the object was deleted or restored from a
 * backup (milliseconds). Without a difference, the API server stores nothing.
 */
export const REWRITE_MS = 300_000;

export class SpeakerStatusWriter {
  readonly #options: StatusObjectsOptions;
  readonly #part: (typeof PARTS)[keyof typeof PARTS];
  readonly #queue: WorkQueue;
  #status: SpeakerStatus = {};

  constructor(part: keyof typeof PARTS, options: StatusObjectsOptions) {
    this.#options = options;
    this.#part = PARTS[part];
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
    this.#queue.addAfter(KEY, this.#part.gatherMs);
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
        { type: "apply", fieldManager: this.#part.fieldManager, force: true },
      );
      return { kind: "retryAfter", ms: REWRITE_MS };
    } catch (error) {
      if (error instanceof KubeError && error.code === 404) {
        return { kind: "retryAfter", ms: NO_CRD_MS };
      }
      throw error;
    }
  }
}
