/**
 * Finds out whether a controller still renews its Lease. The time in a Lease is by the controller's
 * clock, so it only raises a suspicion. The evidence is that the Lease doesn't change for a while.
 */
import type { KubeClient } from "../../lib/kube/client.ts";
import { LEASE_NAME, type Lease, leases } from "../../lib/kube/objects.ts";
import { type Clock, sleep } from "../../lib/runtime/clock.ts";

/**
 * How long a Lease that looks expired must stay unchanged (milliseconds). A controller renews it
 * every 10 seconds, and the rest is for a slow API server. `doctor` can wait this long.
 */
const UNCHANGED_MS = 15_000;
/** After a longer pause between two reads, the API server may have been down in between. */
const MAX_PAUSE_MS = 30_000;
const POLL_MS = 500;

/** `unknown`: there is no Lease, or it looks expired but wasn't observed for long enough. */
export type LeaseState = "renewed" | "abandoned" | "unknown";

/** Observes the controllers' Lease over several reads. */
export class LeaseObserver {
  readonly #client: KubeClient;
  readonly #clock: Clock;
  #last: { readonly version: unknown; readonly since: number; readonly at: number } | undefined;

  constructor(client: KubeClient, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /**
   * Reads the Lease. With `waits`, reads it again until its state is known.
   *
   * @throws KubeError
   */
  async read(namespace: string, { waits }: { readonly waits: boolean }): Promise<LeaseState> {
    const fieldSelector = `metadata.name=${LEASE_NAME}`;
    for (;;) {
      const last = this.#last;
      // A failed read ends the observation, because the controllers may have failed then too.
      this.#last = undefined;
      const [lease] = (await this.#client.list(leases, { namespace, fieldSelector })).items;
      if (lease === undefined) return "unknown";
      const at = this.#clock.now();
      const version = lease.metadata.resourceVersion;
      const before = last !== undefined && at - last.at <= MAX_PAUSE_MS ? last : undefined;
      const hasChanged = before !== undefined && before.version !== version;
      const since = before === undefined || hasChanged ? at : before.since;
      this.#last = { version, since, at };
      if (hasChanged || this.#looksCurrent(lease)) return "renewed";
      if (at - since >= UNCHANGED_MS) return "abandoned";
      if (!waits) return "unknown";
      await sleep(this.#clock, POLL_MS);
    }
  }

  #looksCurrent({ spec }: Lease): boolean {
    const ageMs = this.#clock.wallMs() - Date.parse(spec?.renewTime ?? "");
    return Math.abs(ageMs) <= 1000 * (spec?.leaseDurationSeconds ?? 0);
  }
}
