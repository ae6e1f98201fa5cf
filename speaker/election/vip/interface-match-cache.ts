/**
 * Remembers how well a node's interfaces match a VIP. A speaker needs this for each pair of a node
 * and a VIP, but most nodes are in the same networks, so they can share the results.
 */

import type { AddressRow } from "../../../lib/placement/address-table.ts";
import type { InterfaceMatch, InterfaceNames } from "../../../lib/placement/interface-match.ts";
import { networkOf } from "../../layer2/neighbor-frames.ts";
import type { PeerInterface } from "../messages/message.ts";
import { selectInterfaces } from "./interfaces.ts";

/**
 * The most different sets of networks that are remembered. Beyond that, the cache starts over.
 * Nodes in the same networks share an entry. If a cluster has more sets than this, matches are
 * computed again and again.
 */
const MAX_COMBINATIONS = 1000;

type MatchesByRow = WeakMap<AddressRow, InterfaceMatch>;

/** Caches the `InterfaceMatch` of each VIP for each set of networks that a node can be in. */
export class InterfaceMatchCache {
  readonly #byNetworks = new Map<string, MatchesByRow>();
  readonly #byInterfaces = new WeakMap<readonly PeerInterface[], MatchesByRow>();

  of(interfaces: readonly PeerInterface[], row: AddressRow, named: InterfaceNames): InterfaceMatch {
    // Named interfaces aren't cached: the names differ from node to node, and are cheap to compare.
    if (named !== "all") return selectInterfaces(interfaces, row.address, named).match;
    const matches = this.prepare(interfaces);
    const match = matches.get(row) ?? selectInterfaces(interfaces, row.address, named).match;
    matches.set(row, match);
    return match;
  }

  /**
   * Returns the cache for a node's interfaces. Call this method as soon as the interfaces arrive,
   * because preparing those of a thousand nodes in one step takes too long.
   */
  prepare(interfaces: readonly PeerInterface[]): MatchesByRow {
    const known = this.#byInterfaces.get(interfaces);
    if (known !== undefined) return known;
    const networks = JSON.stringify(
      interfaces.map(({ name, hasIpv6, isSecondary, isHostOnly, addresses }) => {
        return [name, hasIpv6, isSecondary, isHostOnly, addresses.map(networkOf)];
      }),
    );
    const matches = this.#byNetworks.get(networks) ?? new WeakMap();
    if (this.#byNetworks.size >= MAX_COMBINATIONS) this.#byNetworks.clear();
    this.#byNetworks.set(networks, matches);
    this.#byInterfaces.set(interfaces, matches);
    return matches;
  }
}
