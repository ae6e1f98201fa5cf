/**
 * Pools that are full or that no advertisement includes, and the warnings that speakers write about
 * pools.
 */
import type { Pool } from "../../config/config.ts";
import { parseIpAddress, rangeContains } from "../../net/ip-address.ts";
import { type ClusterView, subjectKey, timeOf } from "../cluster/cluster-view.ts";
import { splitAdvice } from "../explanation.ts";
import type { Problem } from "../problem.ts";
import { createAdvertisement } from "../reachability/unannounced.ts";
import type { PoolReport, PoolUse } from "../reports/pool-report.ts";

/** The speakers repeat a warning every 5 minutes while it is true (milliseconds). */
const WARNING_LASTS_MS = 11 * 60_000;
const POOL_WARNINGS: Readonly<Record<string, Problem["severity"]>> = {
  NodeAddressInPool: "error",
  GatewayInPool: "error",
  PoolOutsideNetwork: "warning",
};

export function poolProblems(
  { snapshot: { namespace, at }, cluster, events }: ClusterView,
  pools: readonly PoolReport[],
): Problem[] {
  const { config } = cluster.parts;
  const since = Date.parse(at) - WARNING_LASTS_MS;
  if (pools.length === 0) return [withoutPools(namespace)];
  return pools.flatMap((pool): Problem[] => {
    const subject = { kind: "IPAddressPool", namespace, name: pool.name };
    const edit = `kubectl edit ipaddresspool ${pool.name} --namespace ${namespace}`;
    const problems: Problem[] = [];
    // Without autoAssign, the addresses are meant for certain Services. Often there is one for
    // each.
    const isForAll = config.pools.get(pool.name)?.autoAssign !== false;
    if (isForAll && (isFull(pool.ipv4) || isFull(pool.ipv6))) {
      problems.push({
        severity: "warning",
        subject,
        reason: "PoolFull",
        message: `Pool "${pool.name}" has no free ${isFull(pool.ipv4) ? "IPv4" : "IPv6"} address.`,
        nextStep: "Add a range to the pool before you create more Services.",
        command: edit,
      });
    }
    if (pool.l2Advertisements.length + pool.bgpAdvertisements.length === 0) {
      problems.push({
        severity: "warning",
        subject,
        reason: "PoolNotAnnounced",
        message: `No advertisement includes pool "${pool.name}", so no node announces its addresses.`,
        ...createAdvertisement(pool.name, cluster),
      });
    }
    // An L2Advertisement for all pools also includes those that routers know.
    const isRouted =
      pool.bgpAdvertisements.length > 0 ||
      config.l2Advertisements.some(
        ({ nextHops, pools: included }) => nextHops !== undefined && included.includes(pool.name),
      );
    const warnings = (events.get(subjectKey(subject)) ?? []).filter(
      (event) =>
        Object.hasOwn(POOL_WARNINGS, event.reason ?? "") &&
        !(isRouted && event.reason === "PoolOutsideNetwork") &&
        Date.parse(timeOf(event)) >= since &&
        isStillTrue(event.message ?? "", config.pools.get(pool.name)),
    );
    // Several nodes can write the same.
    const byMessage = new Map(warnings.map((event) => [event.message, event]));
    return [
      ...problems,
      ...[...byMessage.values()].map(({ reason = "", message = "" }): Problem => ({
        severity: POOL_WARNINGS[reason] ?? "warning",
        subject,
        reason,
        ...splitAdvice(message),
        command: edit,
      })),
    ];
  });
}

function withoutPools(namespace: string): Problem {
  return {
    severity: "warning",
    subject: { kind: "Namespace", name: namespace },
    reason: "NoPools",
    message: `There is no IPAddressPool in the namespace ${namespace}, so Services get no address.`,
    nextStep:
      "Create an IPAddressPool with unused addresses from the subnet of your nodes, and an L2Advertisement. The quick start in Herald's README has an example.",
  };
}

function isFull({ used, free }: PoolUse): boolean {
  return used > 0 && free === 0;
}

/** Whether the pool still contains the address in the warning. */
function isStillTrue(message: string, pool: Pool | undefined): boolean {
  const [, address] = /^The pool contains ([\da-f.:]+),/.exec(message) ?? [];
  return (
    address === undefined ||
    pool === undefined ||
    pool.ranges.some((range) => rangeContains(range, parseIpAddress(address)))
  );
}
