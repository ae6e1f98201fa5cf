/** What Herald knows about an IP address that none of its Services has. */
import { allAddressesOf } from "../../../lib/allocator/allocation.ts";
import { formatDeadline } from "../../../lib/allocator/former-addresses.ts";
import { PoolRange } from "../../../lib/allocator/pool-range.ts";
import { recordedFormerOf } from "../../../lib/assignment/assignment-condition.ts";
import { rememberedIn } from "../../../lib/assignment/remembered-status.ts";
import { readServiceRequest } from "../../../lib/assignment/service-request.ts";
import { statusAddresses } from "../../../lib/assignment/service-status.ts";
import type { Pool } from "../../../lib/config/config.ts";
import { keyOf } from "../../../lib/kube/objects.ts";
import {
  formatIpAddress,
  includesAddress,
  type IpAddress,
  rangeContains,
} from "../../../lib/net/ip-address.ts";
import { shell } from "../../../lib/shell-command.ts";
import { describePoolWarning } from "../../../lib/status/network-faults.ts";
import { listOf } from "../../../lib/wording.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** An IP address without a Service. */
export interface AddressReport {
  /** The address as canonical text. */
  readonly address: string;
  /** `unavailable`: a pool contains it, but excludes it, or something else uses it. */
  readonly state: "free" | "unavailable" | "notInPool";
  readonly pool?: string;
  /** The state, as a sentence. */
  readonly summary: string;
  /** A sentence for each other fact, such as a Service that requests the address. */
  readonly notes: readonly string[];
}

/** Builds the report of an address that no Service of Herald has. */
export function addressReport(ip: IpAddress, view: ClusterView): AddressReport {
  const address = formatIpAddress(ip);
  const pools = [...view.cluster.parts.config.pools.values()];
  const pool = pools.find(({ ranges }) => ranges.some((range) => rangeContains(range, ip)));
  const uses = otherUsesOf(address, view);
  const wishes = [...wishesFor(ip, view), ...formerOwnersOf(ip, view)];
  if (pool === undefined) {
    const invalid = new Set(
      view.errors.filter(({ kind }) => kind === "IPAddressPool").map(({ name }) => name),
    );
    const errors = [...invalid].map(
      (name) => `Pool "${name}" has an error, which 'kubectl herald doctor' shows.`,
    );
    const summary = `${address} isn't in any pool, so Herald doesn't assign it.`;
    return { address, state: "notInPool", summary, notes: [...errors, ...uses, ...wishes] };
  }
  const isSkipped = !pool.ranges.some((range) => new PoolRange(pool, range).owns(ip));
  const obstacles = [...(isSkipped ? ["The pool's avoidBuggyIPs excludes it."] : []), ...uses];
  if (obstacles.length > 0) {
    const summary = `${address} is in pool "${pool.name}", but isn't free.`;
    const notes = [...obstacles, ...wishes];
    return { address, state: "unavailable", pool: pool.name, summary, notes };
  }
  const summary = `${address} is free in pool "${pool.name}". No Service has it.`;
  const notes = [...wishes, ...restrictionsOf(pool)];
  return { address, state: "free", pool: pool.name, summary, notes };
}

/** A sentence for each Service, node, or other host that has the address without Herald. */
function otherUsesOf(address: string, { snapshot, cluster }: ClusterView): string[] {
  const { byNode, poolWarnings, conflicts } = cluster.reports;
  const owners = snapshot.nodes
    .filter(
      ({ metadata, status }) =>
        status?.addresses?.some((each) => each.address === address) === true ||
        byNode.get(metadata.name)?.otherNodeAddresses?.includes(address) === true,
    )
    .map(({ metadata }) => metadata.name);
  const warning = poolWarnings.find(
    (each) =>
      each.address === address &&
      (each.reason === "GatewayInPool" || each.reason === "BroadcastAddressInPool"),
  );
  const users = cluster.parts.externalIpUsers.get(address) ?? [];
  return [
    ...users.map(({ service, where }) => `Service ${service} has it ${where}.`),
    ...(owners.length > 0 ? [`It's an address of ${listOf(owners)}.`] : []),
    ...(warning === undefined ? [] : [describePoolWarning(warning, warning.node).message]),
    ...(conflicts.has(address) ? ["Another machine answers for it."] : []),
  ];
}

/** A sentence for each Service that requests the address, or has had it and may get it back. */
function wishesFor(ip: IpAddress, { services, cluster }: ClusterView): string[] {
  const { loadBalancerClass } = cluster.parts.speakers.settings;
  return [...services].flatMap(([key, { object }]) => {
    const wish = readServiceRequest(object, loadBalancerClass, {});
    if (wish.kind === "wanted" && includesAddress(wish.request.addresses, ip)) {
      const explain = shell`kubectl herald explain ${key}`;
      return `Service ${key} requests it. '${explain}' says why it lacks it.`;
    }
    const former = allAddressesOf(recordedFormerOf(object));
    return includesAddress(former, ip) ? `Service ${key} had it before.` : [];
  });
}

/** A sentence for each Service that had the address until it was deleted, or changed its type. */
function formerOwnersOf(ip: IpAddress, { snapshot }: ClusterView): string[] {
  // A record ends when its Service has an IP again, but can stay in the status.
  const isBack = (key: string): boolean =>
    snapshot.services.some((each) => keyOf(each) === key && statusAddresses(each).length > 0);
  return rememberedIn(snapshot.pools, Date.parse(snapshot.at))
    .filter(({ service, addresses }) => includesAddress(addresses, ip) && !isBack(service))
    .map(
      ({ service, until }) =>
        `Service ${service} had it before it was deleted or changed its type. ` +
        `Until ${formatDeadline(until)}, that Service prefers it, and others get it last.`,
    );
}

function restrictionsOf({ autoAssign, serviceAllocation }: Pool): string[] {
  return [
    ...(autoAssign ? [] : ["A Service gets it only by requesting this address or this pool."]),
    ...(serviceAllocation === undefined ? [] : ["The pool's serviceAllocation applies."]),
  ];
}
