/**
 * The reconciler for the configuration. If an object has an error, its last valid version stays in
 * use. If a new configuration lacks an address that is still announced, the former pool stays until
 * the controller has moved that Service.
 */

import {
  type Config,
  describeFieldError,
  isSameConfig,
  type Pool,
} from "../../../lib/config/config.ts";
import { type ConfigResources, parseConfig } from "../../../lib/config/parse-config.ts";
import { formatIpRange } from "../../../lib/net/ip-address.ts";
import type { Clock, Timer } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { SharedMetrics } from "../../../lib/server/metrics.ts";
import { listOf } from "../../../lib/wording.ts";

/**
 * The delay from a change of a resource to the validation of all. Resources often change in bursts,
 * such as one `kubectl apply`, and only the state after the burst should be validated.
 */
const DEBOUNCE_MS = 20;
/**
 * How often to check whether Services whose IPs are in no pool have got new ones (milliseconds).
 * Each check validates the whole configuration, so a shorter time costs CPU time. With a longer
 * one, the problem is still reported after it has ended.
 */
const RECHECK_MS = 500;

/** Maximum number of Services in a message. */
const MAX_NAMES = 5;

/** The inputs and callbacks of `ConfigReconciler`. */
export interface ConfigReconcilerOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly metrics: Pick<SharedMetrics, "configLoaded">;
  readonly resources: () => ConfigResources;
  /** Keys of the announced Services whose addresses are not in a configuration. */
  readonly servicesOutside: (config: Config) => readonly string[];
  readonly onConfig: (config: Config) => void;
  /**
   * Called when the result of the check changes, with one text for each error. The list is empty if
   * the whole configuration is in use.
   */
  readonly onProblems: (problems: readonly string[]) => void;
}

/** Turns the IPAddressPools and L2Advertisements into the speaker's running configuration. */
export class ConfigReconciler {
  readonly #options: ConfigReconcilerOptions;
  #running: Config | undefined;
  #problems: string | undefined;
  #planned: { readonly at: number; readonly timer: Timer } | undefined;

  constructor(options: ConfigReconcilerOptions) {
    this.#options = options;
  }

  /** Schedules a validation of all resources. Call it when one of them has changed. */
  changed(): void {
    this.#reconcileIn(DEBOUNCE_MS);
  }

  /** Validates the resources now, applies the result if it has changed, and reports the errors. */
  reconcile(): void {
    this.stop();
    const { config: next, errors } = parseConfig(this.#options.resources(), this.#running);
    const problems = errors.map(describeFieldError);
    const outside = this.#options.servicesOutside(next);
    const config =
      outside.length > 0
        ? { ...next, pools: new Map([...next.pools, ...this.#formerPools()]) }
        : next;
    if (!isSameConfig(config, this.#running)) {
      this.#running = config;
      this.#options.onConfig(config);
      this.#options.log.info("configLoaded", {
        msg: "Loaded the address pools and advertisements",
        pools: config.pools.size,
        l2Advertisements: config.l2Advertisements.length,
      });
      this.#options.metrics.configLoaded.set(1);
    }
    if (outside.length > 0) {
      problems.push(
        `no pool holds the addresses of ${listOf(outside, MAX_NAMES)}, which are still announced`,
      );
      this.#reconcileIn(RECHECK_MS);
    }
    this.#reportProblems(problems);
  }

  /**
   * The pools of the running configuration, as entries for the map of pools. Add them after the new
   * pools, because the first pool that contains an address wins. Their keys contain a space, so
   * they can't collide with the name of a pool.
   */
  #formerPools(): readonly (readonly [string, Pool])[] {
    return [...(this.#running?.pools.values() ?? [])].map((pool) => [
      `${pool.name} ${pool.ranges.map(formatIpRange).join()}`,
      pool,
    ]);
  }

  /** Cancels the planned check. */
  stop(): void {
    this.#planned?.timer.cancel();
    this.#planned = undefined;
  }

  /**
   * Plans a check, unless an earlier one is planned. If each call postponed the check, resources
   * that change all the time would delay it indefinitely.
   */
  #reconcileIn(ms: number): void {
    const at = this.#options.clock.now() + ms;
    if (this.#planned !== undefined && this.#planned.at <= at) return;
    this.stop();
    this.#planned = { at, timer: this.#options.clock.after(ms, () => this.reconcile()) };
  }

  #reportProblems(problems: readonly string[]): void {
    const text = problems.join("\n");
    if (text === this.#problems) return;
    this.#problems = text;
    if (problems.length > 0) {
      this.#options.log.error("configRefused", {
        msg:
          "The configuration has errors. Herald uses the rest of it. " +
          "Correct the objects that the reason names",
        reason: problems.join("; "),
      });
    }
    this.#options.onProblems(problems);
  }
}
