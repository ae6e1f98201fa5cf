/**
 * Remembers the addresses that this node announces, as the packet thread reports them. When the
 * announcement of a Service changes, it writes the log, an event, and the status.
 */
import type { AddressTable } from "../../lib/placement/address-table.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { FromPacketThread } from "../io/packet/thread-protocol.ts";
import type { LeaderStatuses, LedAddress } from "./leader-statuses.ts";
import { causeOfMove, type ServiceEvents } from "./service-events.ts";

/** One line of the `metallb_speaker_announced` metric. */
export interface AnnouncedService {
  /** "namespace/name". */
  readonly service: string;
  readonly ip: string;
}

export interface AnnouncedServicesOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly table: AddressTable;
  readonly events: ServiceEvents;
  readonly statuses: LeaderStatuses;
}

/**
 * The addresses of a Service move together. So this node announces a Service if it announces the
 * first address.
 */
export class AnnouncedServices {
  readonly #options: AnnouncedServicesOptions;
  readonly #led = new Map<string, LedAddress>();
  readonly #services = new Set<string>();
  /** When the last message arrived from the node that failed last. */
  #silentSince = 0;
  #isStopped = false;

  constructor(options: AnnouncedServicesOptions) {
    this.#options = options;
  }

  /** Leaves the statuses alone from now on. The next leader replaces them. */
  stop(): void {
    this.#isStopped = true;
  }

  take(message: FromPacketThread): void {
    const { clock, log, table, events } = this.#options;
    switch (message.kind) {
      case "nodeDead":
        this.#silentSince = clock.now() - message.silentForMs;
        return;
      case "leads": {
        const before = this.#led.get(message.address);
        // If this node had the address already, only the interfaces have changed.
        this.#led.set(message.address, {
          sinceUnixMs: message.sinceUnixMs,
          reason: before?.reason ?? message.reason,
          interfaces: message.interfaces,
        });
        this.review(table.servicesOf(message.address));
        return;
      }
      case "lost":
        if (this.#isStopped) return;
        this.#led.delete(message.address);
        this.review(table.servicesOf(message.address));
        return;
      case "blocked":
        this.#led.delete(message.address);
        for (const key of table.servicesOf(message.address)) {
          if (table.addressesOf(key)[0] !== message.address) continue;
          log.warn("announceFailed", {
            msg: "This node leads this Service, but has no usable interface for it",
            key,
            reason: "noUsableInterface",
            interfaces: message.wanted,
          });
          events.announceFailed(key, message.wanted);
        }
        this.review(table.servicesOf(message.address));
        return;
    }
  }

  /** Checks Services whose addresses may have changed. */
  review(keys: readonly string[]): void {
    const { clock, log, table, events, statuses } = this.#options;
    for (const key of keys) {
      const [first] = table.addressesOf(key);
      const address = first === undefined ? undefined : this.#led.get(first);
      if (address === undefined) {
        if (!this.#services.delete(key)) continue;
        log.info("serviceNotAnnouncedAnyMore", {
          msg: "This node no longer announces this Service",
          key,
          protocol: "layer2",
        });
        statuses.review(key, undefined);
        continue;
      }
      statuses.review(key, {
        address,
        isRestricted: table.announcementOf(key)?.interfaces !== "all",
      });
      if (this.#services.has(key)) continue;
      this.#services.add(key);
      log.info("serviceAnnounced", {
        msg: "This node now announces this Service",
        key,
        ips: table.addressesOf(key),
        protocol: "layer2",
      });
      const cause = causeOfMove(address.reason, clock.now() - this.#silentSince);
      events.nodeAssigned(key, "layer2", cause);
    }
  }

  /** Every address that this node announces, once for each Service that has it. */
  announced(): AnnouncedService[] {
    return [...this.#led.keys()].flatMap((ip) =>
      this.#options.table.servicesOf(ip).map((service) => ({ service, ip })),
    );
  }
}
