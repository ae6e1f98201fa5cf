/** Checks the IPAddressPools. */

import { hostBitsWarnings } from "../../../lib/config/ip-address-pool.ts";
import { matchesAny } from "../../../lib/config/label-selector.ts";
import type { ClusterInfo } from "../../../lib/diagnosis/cluster/cluster-info.ts";
import type { SpeakerReports } from "../../../lib/diagnosis/cluster/speaker-reports.ts";
import { helmValueAdvice } from "../../../lib/diagnosis/helm-value-advice.ts";
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import {
  advertisementAdvice,
  misplacedAdvertisementAdvice,
} from "../../../lib/diagnosis/reachability/unadvertised.ts";
import { pageUrl } from "../../../lib/documentation.ts";
import type { CustomResource } from "../../../lib/kube/objects.ts";
import { clusterNetworkOf } from "../../../lib/placement/cluster-networks.ts";
import { isUsableForLayer2 } from "../../../lib/placement/eligibility.ts";
import { isOfClass } from "../../../lib/reasons/reasons.ts";
import { shell, type ShellCommand } from "../../../lib/shell-command.ts";
import { describePoolWarning } from "../../../lib/status/network-faults.ts";
import { poolReport, type PoolReport, type PoolUse } from "../reports/pool-report.ts";
import type { ServiceReport } from "../reports/service-report.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { invalidAdvertisementOf } from "../view/invalid-resources.ts";

/**
 * Warns if there is no pool, if a pool is full, has a CIDR with host bits, or overlaps a network of
 * the cluster, or if no advertisement includes a pool.
 */
export function poolProblems(
  view: ClusterView,
  serviceCidrs: readonly CustomResource[],
): Problem[] {
  const { cluster } = view;
  const { namespace, pools, nodes } = view.snapshot;
  const { config } = cluster.parts;
  if (pools.length === 0) return [withoutPools(namespace)];
  const networks = { nodes, serviceCidrs };
  // The speakers can still use the last valid version of an invalid one, which only they know.
  const knowsAdvertisements = invalidAdvertisementOf(view) === undefined;
  return pools.flatMap((resource): Problem[] => {
    const pool = poolReport(resource, view);
    const subject = { kind: "IPAddressPool", namespace, name: pool.name };
    const edit = editPool(pool.name, namespace);
    const inHelmValue = helmValueAdvice(view.snapshot.pools, pool.name);
    const problems = hostBitsWarnings(resource)
      .slice(0, 1)
      .map(({ message, nextStep }): Problem => ({
        severity: "warning",
        subject,
        reason: "PoolHasHostBits",
        message,
        nextStep: nextStep + inHelmValue,
        command: edit,
      }));
    const inside = clusterNetworkOf(resource, networks);
    if (inside !== undefined) {
      problems.push({
        severity: "warning",
        subject,
        reason: "PoolInClusterNetwork",
        message: inside.message,
        nextStep: inside.nextStep + inHelmValue,
        command: edit,
      });
    }
    // A pool without autoAssign often has exactly one address for each Service that it's meant for,
    // so it may be full on purpose.
    const isForAll = config.pools.get(pool.name)?.autoAssign !== false;
    if (isForAll && (isFull(pool.ipv4) || isFull(pool.ipv6))) {
      problems.push({
        severity: "warning",
        subject,
        reason: "PoolFull",
        message: `Pool "${pool.name}" has no free ${isFull(pool.ipv4) ? "IPv4" : "IPv6"} address.`,
        nextStep: `Add a range to the pool before you create more Services.${inHelmValue}`,
        command: edit,
      });
    }
    if (pool.l2Advertisements.length + pool.bgpAdvertisements.length === 0 && knowsAdvertisements) {
      const { name } = pool;
      problems.push({
        severity: "warning",
        subject,
        reason: "PoolNotAnnounced",
        message: `No advertisement includes pool "${name}", so no node announces its addresses.`,
        ...(misplacedAdvertisementAdvice(name, cluster, view.environment) ??
          advertisementAdvice(name, cluster)),
      });
    }
    return problems;
  });
}

/** Passes on the speakers' warnings about pools, such as that one contains a node's address. */
export function reportedPoolProblems(
  view: ClusterView,
  pools: readonly PoolReport[],
  services: readonly ServiceReport[],
): Problem[] {
  const { namespace } = view.snapshot;
  return pools.flatMap((pool) => {
    const subject = { kind: "IPAddressPool", namespace, name: pool.name };
    const inHelmValue = helmValueAdvice(view.snapshot.pools, pool.name);
    return warningsAbout(pool, view, services).map((warning): Problem => {
      // Suggest editing the pool only if it contains a wrong address. A warning about the pool's
      // network can also be fixed with another advertisement.
      const hasWrongAddress = isOfClass(warning.reason, "wrongAddress");
      const command = hasWrongAddress ? { command: editPool(pool.name, namespace) } : {};
      const fault = describePoolWarning(warning, warning.node);
      const changesAddresses = hasWrongAddress || isOfClass(warning.reason, "changesAddresses");
      const nextStep = fault.nextStep + (changesAddresses ? inHelmValue : "");
      return { severity: "warning", subject, ...fault, nextStep, ...command };
    });
  });
}

function editPool(name: string, namespace: string): ShellCommand {
  return shell`kubectl edit ipaddresspools.metallb.io ${name} --namespace ${namespace}`;
}

/**
 * Returns those of the speakers' warnings about the pool that matter for the whole cluster. Each
 * speaker knows only its own subnets, so it can warn of a pool that other nodes announce well.
 */
function warningsAbout(
  pool: PoolReport,
  { cluster }: ClusterView,
  services: readonly ServiceReport[],
): SpeakerReports["poolWarnings"] {
  const warnings = cluster.reports.poolWarnings.filter((each) => each.pool === pool.name);
  const isRouted = pool.bgpAdvertisements.length > 0;
  const outside = new Set(
    warnings.filter(({ reason }) => reason === "PoolOutsideNetwork").map(({ node }) => node),
  );
  // The election prefers the nodes in the pool's subnet, so one of them is enough.
  const isInReach =
    isRouted ||
    services.some((service) => service.pool === pool.name && service.health === "works") ||
    announcersOf(pool, cluster).some((node) => !outside.has(node));
  return warnings.filter(({ reason }) => {
    if (reason === "PoolOutsideNetwork") return !isInReach;
    return reason !== "PoolInsideNetwork" || (isRouted && pool.l2Advertisements.length === 0);
  });
}

/** The nodes that can announce the pool over layer 2. */
function announcersOf({ name: pool }: PoolReport, { parts, coverage }: ClusterInfo): string[] {
  const advertisements = parts.config.l2Advertisements.filter(({ pools }) => pools.includes(pool));
  return parts.nodes
    .filter((node) => isUsableForLayer2(node, coverage.options))
    .filter(({ labels }) => advertisements.some((each) => matchesAny(each.nodeSelectors, labels)))
    .map(({ name }) => name)
    .filter((name) => parts.speakers.ready.has(name));
}

function withoutPools(namespace: string): Problem {
  return {
    severity: "warning",
    subject: { kind: "Namespace", name: namespace },
    reason: "NoPools",
    message: `There is no IPAddressPool in the namespace ${namespace}, so Services get no address.`,
    nextStep:
      "Create an IPAddressPool with unused addresses from the subnet of your nodes, " +
      `and an L2Advertisement. See ${pageUrl("guides/install.md#create-an-address-pool")}.`,
  };
}

function isFull({ used, free }: PoolUse): boolean {
  return used > 0 && free === 0;
}
