/** Random values and address table rows for simulated runs. */

import type { AddressRow } from "../../lib/placement/address-table.ts";
import type { Random } from "../../speaker/state-machine/machine.ts";
import type { Cluster } from "./cluster.ts";
import type { NodeId } from "./events.ts";

/** Returns a random whole number from `from` to `to`, both included. */
export function randomInt(random: Random, from: number, to: number): number {
  return from + Math.floor(random.next() * (to - from + 1));
}

/** Returns a random element of a list that isn't empty. */
export function pick<T>(random: Random, list: readonly T[]): T {
  const value = list[Math.floor(random.next() * list.length)];
  if (value === undefined) throw new Error("nothing to pick from");
  return value;
}

/** Returns a copy of the list in random order. */
export function shuffled<T>(random: Random, list: readonly T[]): T[] {
  return list
    .map((value) => ({ value, key: random.next() }))
    .sort((a, b) => a.key - b.key)
    .map(({ value }) => value);
}

/**
 * Returns the address table rows for the VIPs of one Service: an IPv4 address, and with `isDual`,
 * also an IPv6 address. They form a group, which has one leader. `index` determines the addresses.
 */
export function groupRows(
  index: number,
  candidates: AddressRow["candidates"],
  isDual = false,
): readonly AddressRow[] {
  const group = `192.0.${2 + (index >> 8)}.${index & 255}`;
  const addresses = isDual ? [group, `2001:db8::${(index + 1).toString(16)}`] : [group];
  const sample = { protocol: "TCP", port: 80, clients: [] } as const;
  return addresses.map((address) => ({ address, group, candidates, sample }));
}

/** Returns between one and `most` random nodes whose speakers are running, if any is. */
export function randomNodes(cluster: Cluster, random: Random, most: number): NodeId[] {
  const running = cluster.nodes.filter(({ state }) => state === "running").map(({ id }) => id);
  return shuffled(random, running).slice(0, randomInt(random, 1, Math.max(1, most)));
}
