/**
 * Keeps this node's BGP routes, and computes again only those that a change can affect. The routes
 * of two Services depend on each other only if they share an IP or an aggregate. So addresses are
 * grouped in *blocks* of the size of the largest aggregate, and a change affects only its blocks.
 */
import { familyBits, type IpFamily } from "../../../lib/net/ip-address.ts";
import {
  type BgpAnnouncement,
  type BgpContext,
  routesTo,
  type ServiceWithEndpoints,
} from "../../../lib/placement/bgp-routes.ts";
import { formatPrefix, prefixOf, type Route, type Routes } from "../../../lib/placement/route.ts";
import { parseIngress } from "../../../lib/placement/service-pool.ts";
import type { BgpView } from "../table/bgp-view.ts";
import type { RouteTiming } from "./route-timing.ts";

type Services = Pick<BgpView, "service" | "serviceKeys">;

/** What has become of the announcements of one Service ("namespace/name"). */
export interface AnnouncementChange {
  readonly service: string;
  readonly before: readonly BgpAnnouncement[];
  readonly after: readonly BgpAnnouncement[];
}

/** The announcements of each Service, and the routes to each peer. */
export class RoutePlan {
  readonly #timing: RouteTiming;
  readonly #services = new Map<string, ServiceWithEndpoints & { readonly blocks: string[] }>();
  /** The keys of the Services that have an address in each block. */
  readonly #blocks = new Map<string, Set<string>>();
  readonly #announcements = new Map<string, readonly BgpAnnouncement[]>();
  #routes = new Map<string, Routes>();
  #context: BgpContext | undefined;
  #blockLengths: Record<IpFamily, number> = { IPv4: 0, IPv6: 0 };

  constructor(timing: RouteTiming) {
    this.#timing = timing;
  }

  /** The announcements of each Service that has some. */
  get announcements(): ReadonlyMap<string, readonly BgpAnnouncement[]> {
    return this.#announcements;
  }

  routesTo(peer: string): Routes {
    return this.#routes.get(peer) ?? new Map();
  }

  /** Computes all routes, for these peers. Without peers, it reads no Service. */
  reset(context: BgpContext, peers: readonly string[], view: Services): AnnouncementChange[] {
    const lengthOf = (family: IpFamily): number =>
      Math.min(
        Number(familyBits(family)),
        ...context.bgp.advertisements.map(({ aggregationLength }) => aggregationLength[family]),
      );
    this.#context = context;
    this.#blockLengths = { IPv4: lengthOf("IPv4"), IPv6: lengthOf("IPv6") };
    this.#routes = new Map(peers.map((peer) => [peer, new Map()]));
    const present = peers.length === 0 ? [] : view.serviceKeys();
    return this.update([...this.#services.keys(), ...present], view);
  }

  /** Reads these Services again, and computes the routes that depend on them. */
  update(keys: Iterable<string>, view: Services): AnnouncementChange[] {
    if (this.#context === undefined) return [];
    const affected = new Set(keys);
    const blocks = new Set<string>();
    for (const key of affected) {
      for (const block of this.#services.get(key)?.blocks ?? []) blocks.add(block);
      this.#replace(key, this.#routes.size === 0 ? undefined : view.service(key));
      for (const block of this.#services.get(key)?.blocks ?? []) blocks.add(block);
    }
    // A dual-stack Service adds its second block, which this loop then visits too.
    for (const block of blocks) {
      for (const key of this.#blocks.get(block) ?? []) {
        affected.add(key);
        for (const other of this.#services.get(key)?.blocks ?? []) blocks.add(other);
      }
    }
    // With a fixed order, a merged route doesn't depend on which Service has changed last.
    const sorted = [...affected].sort();
    const services = sorted.flatMap((key) => this.#services.get(key) ?? []);
    const chosen = this.#timing.choose(sorted, services, this.#context);
    const byService = Map.groupBy(chosen, ({ service }) => service);
    const changes = sorted
      .map((service) => ({
        service,
        before: this.#announcements.get(service) ?? [],
        after: byService.get(service) ?? [],
      }))
      .filter(({ before, after }) => before.length + after.length > 0);
    if (changes.length > 0) this.#apply(changes, chosen);
    return changes;
  }

  #apply(changes: readonly AnnouncementChange[], chosen: readonly BgpAnnouncement[]): void {
    for (const { service, after } of changes) {
      if (after.length === 0) this.#announcements.delete(service);
      else this.#announcements.set(service, after);
    }
    const former = changes.flatMap(({ before }) => before.map(({ route }) => formatPrefix(route)));
    for (const [peer, known] of this.#routes) {
      // A copy, because the session compares it with the routes that it has sent.
      const routes = new Map<string, Route>(known);
      for (const prefix of former) routes.delete(prefix);
      for (const [prefix, route] of routesTo(peer, chosen)) routes.set(prefix, route);
      this.#routes.set(peer, routes);
    }
  }

  #replace(key: string, service: ServiceWithEndpoints | undefined): void {
    for (const block of this.#services.get(key)?.blocks ?? []) {
      const inside = this.#blocks.get(block);
      inside?.delete(key);
      if (inside?.size === 0) this.#blocks.delete(block);
    }
    this.#services.delete(key);
    if (service === undefined) return;
    const blocks = (parseIngress(service.info.ingress) ?? []).map((address) =>
      formatPrefix(prefixOf(address, this.#blockLengths[address.family])),
    );
    this.#services.set(key, { ...service, blocks });
    for (const block of blocks) {
      this.#blocks.set(block, (this.#blocks.get(block) ?? new Set()).add(key));
    }
  }
}
