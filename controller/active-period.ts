/**
 * The work that needs the Lease. Each term starts from nothing, as a new process does, because
 * another replica may have written in between. The webhooks and the marking of pods need no Lease,
 * and aren't part of a term.
 */
import type { KubeClient } from "../lib/kube/client.ts";
import { Controller, type ControllerOptions } from "./assignment/controller.ts";
import { Layer2Addresses } from "./installation/layer2-addresses.ts";
import { AnnouncedReporter } from "./status/announced-reporter.ts";

export interface ActivePeriodOptions extends ControllerOptions {
  /** A client that nothing else uses. The term closes it. */
  readonly client: KubeClient & { close(): void };
  /** The IP ranges of the Helm value with this name, if it's set. */
  readonly layer2Addresses?: readonly string[] | undefined;
}

/** The time from acquiring the Lease to losing or releasing it. */
export class ActivePeriod {
  readonly #client: ActivePeriodOptions["client"];
  readonly #controller: Controller;
  readonly #reporter: AnnouncedReporter;
  readonly #layer2Addresses: Layer2Addresses | undefined;

  constructor(options: ActivePeriodOptions) {
    const controller = new Controller(options);
    this.#client = options.client;
    this.#controller = controller;
    this.#reporter = new AnnouncedReporter({
      ...options,
      services: controller.services,
      pools: controller.pools,
      nodes: controller.nodes,
      speakerStatuses: controller.speakerStatuses,
      isBusy: () => controller.isBusy,
    });
    if (options.layer2Addresses === undefined) return;
    this.#layer2Addresses = new Layer2Addresses({
      ...options,
      addresses: options.layer2Addresses,
      report: (errors) => controller.state.report(errors, "layer2Addresses"),
    });
  }

  /** Reads the cluster, and starts to write. Does nothing if the term has ended. Call it once. */
  async start(): Promise<void> {
    await this.#controller.lead();
    await Promise.all([this.#reporter.start(), this.#layer2Addresses?.start()]);
  }

  /** Starts no new work. Resolves when the writes in flight have ended. */
  async finish(): Promise<void> {
    await Promise.all([
      this.#controller.stop(),
      this.#reporter.stop(),
      this.#layer2Addresses?.stop(),
    ]);
  }

  /**
   * Fences the term, as the end of the process would: its connections close, and it sends no other
   * request, not even one that is queued or being retried.
   */
  abort(): void {
    void this.finish();
    this.#client.close();
  }
}
