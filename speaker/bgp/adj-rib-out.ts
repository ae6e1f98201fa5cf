/**
 * The routes that one peer has from us (the Adj-RIB-Out of RFC 4271 section 3.2). Computes the
 * UPDATE messages for a change of these routes.
 */

import { formatCommunity } from "../../lib/config/bgp/community.ts";
import type { Route, Routes } from "../../lib/placement/route.ts";
import { encodeAnnouncements, encodeWithdrawals, type UpdateContext } from "./update-message.ts";

/** Remembers which routes were sent to one peer, so that only the differences need to be sent. */
export class AdjRibOut {
  #context: UpdateContext | undefined;
  #sent: Routes = new Map();

  /** Number of prefixes that the peer has. */
  get size(): number {
    return this.#sent.size;
  }

  /** The next hop of each family. The peer has the routes of a family only if it has a next hop. */
  get nextHops(): UpdateContext["nextHops"] | undefined {
    return this.#context?.nextHops;
  }

  /**
   * The bodies of the UPDATE messages after which the peer has exactly these routes. Routes without
   * a next hop are left out. With a new context, even the unchanged routes are sent again.
   */
  replace(routes: Routes, context = this.#context): Uint8Array[] {
    if (context === undefined) return [];
    const before = this.#sent;
    const old = this.#context ?? context;
    const isAgain = context !== this.#context;
    const hasNextHop = ({ family }: Route): boolean => context.nextHops[family] !== undefined;
    const next = routes.values().every(hasNextHop)
      ? routes
      : new Map([...routes].filter(([, route]) => hasNextHop(route)));
    const withdrawn: Route[] = [];
    for (const [prefix, route] of before) if (!next.has(prefix)) withdrawn.push(route);
    const changed: Route[] = [];
    for (const [prefix, route] of next) {
      const known = before.get(prefix);
      if (known === route && !isAgain) continue;
      if (isAgain || known === undefined || attributesOf(known) !== attributesOf(route)) {
        changed.push(route);
      }
    }
    this.#sent = next;
    this.#context = context;
    const withdrawals = [...Map.groupBy(withdrawn, ({ family }) => family).values()];
    const announcements = [...Map.groupBy(changed, attributesOf).values()];
    return [
      ...withdrawals.flatMap((group) => encodeWithdrawals(group, old)),
      ...announcements.flatMap((group) => encodeAnnouncements(group, context)),
    ];
  }
}

/** A key for the route's path attributes. Routes with the same key can share an UPDATE. */
function attributesOf(route: Route): string {
  const { family, localPref, asPathPrepend, pods = 0, isTerminating = false, communities } = route;
  const communityList = communities.map(formatCommunity).join(" ");
  return `${family} ${localPref} ${asPathPrepend} ${pods} ${isTerminating} ${communityList}`;
}
