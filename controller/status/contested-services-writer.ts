/** Writes `contestedServices` of the controller's ConfigurationState. */
import type { KubeDependencies } from "../../lib/kube/dependencies.ts";
import { WorkQueue } from "../../lib/kube/work-queue.ts";
import { rfc3339Seconds } from "../../lib/runtime/clock.ts";
import {
  type OverwriteReason,
  CONTESTED_ENTRY_TTL_MS,
  type ContestedService,
  MAX_CONTESTED_SERVICES,
} from "../../lib/status/contested-services.ts";
import { patchControllerState } from "./controller-state.ts";

const KEY = "contested";
/** Reports within this time become one write (milliseconds). */
const GATHER_MS = 1_000;

/**
 * Lists the Services whose status another program keeps overwriting, such as a second load
 * balancer. The list is in the ConfigurationState, because that program could overwrite a condition
 * too.
 */
export class ContestedServicesWriter {
  readonly #options: KubeDependencies;
  readonly #queue: WorkQueue;
  #contested: readonly ContestedService[] = [];

  constructor(options: KubeDependencies) {
    this.#options = options;
    this.#queue = new WorkQueue({ ...options, name: "contestedServices" });
    this.#queue.run(() => this.#write());
  }

  /** Records that another program has overwritten the status of a Service ("namespace/name"). */
  report(service: string, reason: OverwriteReason): void {
    const others = this.#contested.filter(
      (each) => each.service !== service && this.#isRecent(each),
    );
    const entry = { service, reason, at: rfc3339Seconds(this.#options.clock.wallMs()) };
    this.#contested = [...others, entry].slice(-MAX_CONTESTED_SERVICES);
    this.#queue.addAfter(KEY, GATHER_MS);
  }

  /** Whether another program has recently overwritten the addresses of this Service. */
  hasContestedAddresses(service: string): boolean {
    const entry = this.#contested.find((each) => each.service === service);
    return entry?.reason === "StatusContested" && this.#isRecent(entry);
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  #isRecent({ at }: ContestedService): boolean {
    return this.#options.clock.wallMs() - Date.parse(at) <= CONTESTED_ENTRY_TTL_MS;
  }

  /**
   * Writes the current list.
   *
   * @throws KubeError
   */
  async #write(): Promise<"done"> {
    await patchControllerState(this.#options, { contestedServices: this.#contested });
    return "done";
  }
}
