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
const POOL_WARNINGS: ReadonlyMap<string, Problem["severity"]> = new Map([
  ["NodeAddressInPool", "error"],
  ["GatewayInPool", "error"],
  ["PoolOutsideNetwork", "warning"],
]);

export function poolProblems(view: ClusterView, pools: readonly PoolReport[]): Problem[] {
  const { cluster } = view;
  const { namespace } = view.snapshot;
  const { config } = cluster.parts;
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
      const { name } = pool;
      problems.push({
        severity: "warning",
        subject,
        reason: "PoolNotAnnounced",
        message: `No advertisement includes pool "${name}", so no node announces its addresses.`,
        ...createAdvertisement(name, cluster),
      });
    }
    const warnings = warningsAbout(pool, view).map((each) => ({ ...each, subject, command: edit }));
    return [...problems, ...warnings];
  });
}

/** The warnings that speakers have recorded about the pool, if they still apply. */
function warningsAbout(
  { name, bgpAdvertisements }: PoolReport,
  { snapshot: { namespace, at }, cluster, events }: ClusterView,
): Omit<Problem, "subject">[] {
  const { config } = cluster.parts;
  const since = Date.parse(at) - WARNING_LASTS_MS;
  // An L2Advertisement for all pools also includes those that routers know.
  const hasNextHops = config.l2Advertisements.some(
    ({ nextHops, pools }) => nextHops !== undefined && pools.includes(name),
  );
  const isRouted = bgpAdvertisements.length > 0 || hasNextHops;
  const recent = events
    .get(subjectKey({ kind: "IPAddressPool", namespace, name }))
    ?.filter((event) => Date.parse(timeOf(event)) >= since);

  // Several nodes can record the same message.
  const byMessage = new Map<string, Omit<Problem, "subject">>();
  for (const { reason = "", message = "" } of recent ?? []) {
    const severity = POOL_WARNINGS.get(reason);
    if (severity === undefined) continue;
    if (isRouted && reason === "PoolOutsideNetwork") continue;
    if (!isStillTrue(message, config.pools.get(name))) continue;
    byMessage.set(message, { severity, reason, ...splitAdvice(message) });
  }
  return [...byMessage.values()];
}

function withoutPools(namespace: string): Problem {
  return {
    severity: "warning",
    subject: { kind: "Namespace", name: namespace },
    reason: "NoPools",
    message: `There is no IPAddressPool in the namespace ${namespace}, so Services get no address.`,
    nextStep:
      "Create an IPAddressPool with unused addresses from the subnet of your nodes, " +
      "and an L2Advertisement. The quick start in Herald's README has an example.",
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
