/**
 * Follows the addresses that dual-stack Services have gained beside one that they had. Such an
 * address doesn't move with the other one until it has passed the check for conflicts:
 *
 * 1. The controller records in the Service's condition that the address is new.
 * 2. The speakers hold an election for it alone, whose winner probes for conflicts.
 * 3. Once a node announces the address, it says so in its SpeakerStatus.
 * 4. The controller deletes its record, and the address joins the other one on all nodes.
 */
import { gainedAddressOf } from "../../../lib/config/service-conditions.ts";
import type { Change } from "../../../lib/kube/informer.ts";
import { keyOf, type Service } from "../../../lib/kube/objects.ts";
import type { AddressTable } from "../../../lib/placement/address-table.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import { MAX_REPORTS, type SpeakerStatus } from "../../../lib/status/speaker-status.ts";
import type { FromPacketThread } from "../../both-threads/thread-protocol.ts";

/** The dependencies of `GainedAddresses`. */
export interface GainedAddressesOptions {
  readonly clock: Clock;
  readonly table: AddressTable;
  /** Whether this node announces the address in layer 2 mode. */
  readonly leads: (address: string) => boolean;
  /** The Services ("namespace/name") that this node advertises over BGP. */
  readonly advertised: () => readonly string[];
  readonly report: (status: SpeakerStatus) => void;
}

/** Reports the gained addresses that this node announces. */
export class GainedAddresses {
  readonly #options: GainedAddressesOptions;
  /** Each Service's gained address, while the controller records it as new. */
  readonly #ofService = new Map<string, string>();
  #hasReported = false;
  #isScheduled = false;

  constructor(options: GainedAddressesOptions) {
    this.#options = options;
  }

  serviceChanged({ kind, object }: Change<Service>): void {
    const address = kind === "deleted" ? undefined : gainedAddressOf(object);
    if (address === undefined) this.#ofService.delete(keyOf(object));
    else this.#ofService.set(keyOf(object), address);
  }

  onThreadMessage({ kind }: FromPacketThread): void {
    if (kind === "leads") this.changed();
  }

  /** Updates the report soon. Call it when the address table or the BGP routes have changed. */
  changed(): void {
    if (this.#isScheduled || (this.#ofService.size === 0 && !this.#hasReported)) return;
    this.#isScheduled = true;
    this.#options.clock.after(0, () => {
      this.#isScheduled = false;
      this.#report();
    });
  }

  #report(): void {
    const { table, leads, advertised, report } = this.#options;
    // BGP has no check for conflicts, so an address that only BGP announces passes at once.
    const onlyBgp = new Set(advertised().filter((key) => table.announcementOf(key) === undefined));
    const passed = [...this.#ofService]
      .filter(([key, address]) => leads(address) || onlyBgp.has(key))
      .map(([, address]) => address);
    this.#hasReported = passed.length > 0;
    report({ checkedAddresses: [...new Set(passed)].sort().slice(0, MAX_REPORTS) });
  }
}
