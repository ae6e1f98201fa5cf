/**
 * The work that needs the Lease, and that only the active replica does. Each time a replica becomes
 * active, it starts with empty caches, as a new process does, because another replica may have
 * written in between. The webhooks and the handling of down nodes need no Lease, and aren't here.
 */
import type { KubeClient } from "../lib/kube/client.ts";
import { Controller, type ControllerOptions } from "./assignment/controller.ts";
import { Layer2Addresses } from "./installation/layer2-addresses.ts";
import { AnnouncedReporter } from "./status/announced-reporter.ts";
import { RemovedNodeCleaner } from "./status/removed-nodes.ts";

/** The dependencies and settings of an `ActivePeriod`. */
export interface ActivePeriodOptions extends ControllerOptions {
  /** A client that nothing else uses, because `abort` closes it. */
  readonly client: KubeClient & { close(): void };
  /** The IP ranges of the Helm value with this name, if it's set. */
  readonly layer2Addresses?: readonly string[] | undefined;
}

/** Runs the active replica's reconcilers, from acquiring the Lease to losing or releasing it. */
export class ActivePeriod {
  readonly #client: ActivePeriodOptions["client"];
  readonly #controller: Controller;
  readonly #reporter: AnnouncedReporter;
  readonly #cleaner: RemovedNodeCleaner;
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
      configurationStates: controller.state.informer,
      refusals: controller.refusals,
      isBusy: () => controller.isBusy,
    });
    const { nodes, speakerStatuses } = controller;
    this.#cleaner = new RemovedNodeCleaner({ ...options, nodes, speakerStatuses });
    if (options.layer2Addresses === undefined) return;
    this.#layer2Addresses = new Layer2Addresses({
      ...options,
      addresses: options.layer2Addresses,
      report: (errors) => controller.state.report(errors, "layer2Addresses"),
    });
  }

  /** Reads the cluster, and starts to write, unless the period has ended. Call it once. */
  async start(): Promise<void> {
    await this.#controller.lead();
    this.#cleaner.start();
    await Promise.all([this.#reporter.start(), this.#layer2Addresses?.start()]);
  }

  /** Starts no new work. Resolves when the writes in flight have ended. */
  async finish(): Promise<void> {
    await Promise.all([
      this.#controller.stop(),
      this.#reporter.stop(),
      this.#cleaner.stop(),
      this.#layer2Addresses?.stop(),
    ]);
  }

  /**
   * Stops at once, as the end of the process would (fencing): the client's connections close, and
   * it sends no further request, not even one that is queued or being retried.
   */
  abort(): void {
    void this.finish();
    this.#client.close();
  }
}
