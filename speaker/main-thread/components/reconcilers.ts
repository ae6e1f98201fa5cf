/** Creates the components that turn the cluster's objects into VIPs, routes, and rules. */
import { registerDrainingMetrics } from "../nftables/metrics.ts";
import { NftRules } from "../nftables/nft-rules.ts";
import { BgpAnnouncer } from "../peering/bgp-announcer.ts";
import { ConfigReconciler } from "../table/config-reconciler.ts";
import type { GainedAddresses } from "../table/gained-addresses.ts";
import { TableReconciler } from "../table/table-reconciler.ts";
import type { Context } from "./context.ts";
import type { Reporters } from "./reporters.ts";

/** The components that turn the cluster's objects into the configuration and the address table. */
export interface Reconcilers {
  readonly tableReconciler: TableReconciler;
  readonly configReconciler: ConfigReconciler;
}

export function createReconcilers(
  { options, thread, informers, table }: Context,
  reporters: Reporters,
  bgp: BgpAnnouncer,
  gained: GainedAddresses,
): Reconcilers {
  const { node, ignoreExcludeLb, loadBalancerClass } = options;
  const { clock, log, metrics } = options;
  const tableReconciler: TableReconciler = new TableReconciler({
    // Always put cordons into the address table, because other speakers may have connection
    // draining even if this one doesn't. In the election, each speaker says whether the cordon of
    // its own node counts.
    eligibility: { node, ignoreExcludeLb, loadBalancerClass, connectionDraining: true },
    clock,
    log,
    table,
    services: informers.services,
    nodeOfMetalLb: (service) => reporters.leaderStatuses.nodeOfMetalLb(service),
    leaderOf: (service) => reporters.leaderStatuses.leaderOf(service),
    send: (message) => thread.send(message),
    onReconciled(keys, isResync) {
      reporters.announced.updateServices(keys);
      if (isResync) bgp.changed();
      else bgp.servicesChanged(keys);
      gained.changed();
    },
  });
  const configReconciler = new ConfigReconciler({
    clock,
    log,
    metrics,
    resources: () => ({
      pools: informers.pools.list(),
      l2Advertisements: informers.advertisements.list(),
    }),
    servicesOutside: (config) => tableReconciler.servicesOutside(config, bgp.advertisedServices()),
    onConfig(config) {
      tableReconciler.setConfig(config);
      reporters.poolWarnings.checkPools(config);
    },
    onProblems: (problems) => reporters.reportProblems(problems, "layer2"),
  });
  return { tableReconciler, configReconciler };
}

export function createBgpAnnouncer(
  context: Context,
  reporters: Reporters,
  gained: GainedAddresses,
): BgpAnnouncer {
  const { options, thread, informers, statusOptions } = context;
  return new BgpAnnouncer({
    ...statusOptions,
    connect: options.connectToRouter,
    forwarding: options.forwarding,
    profile: options.profile,
    uptimeMs: options.uptimeMs,
    hasStaleRules: (node) => context.staleRules.isStale(node),
    hasSpeaker: (node) => context.speakerPods.has(node),
    registry: options.metrics.registry,
    pools: informers.pools,
    nodes: informers.nodes,
    watch: (peers) => thread.send({ kind: "bfdPeers", peers }),
    onProblems: (problems) => reporters.reportProblems(problems, "bgp"),
    onBackupRoutes: (backupRoutes) => reporters.speakerReports.update({ backupRoutes }),
    onAnnounced(key) {
      reporters.serviceEvents.nodeAssigned(key, "bgp");
      gained.changed();
    },
  });
}

/**
 * Creates the component that writes nftables rules, as a list of one. The list is empty unless
 * connection draining or ping is on, so by default the speaker doesn't touch nftables.
 */
export function createNftRules(
  { options, informers, leaders, table }: Context,
  { speakerReports }: Reporters,
): NftRules[] {
  if (!options.connectionDraining && !options.answerPing) return [];
  const nftRules = new NftRules({
    ...options,
    table,
    nodes: informers.nodes,
    leaders,
    hasKubeProxy: () => options.forwarding.hasKubeProxy(),
    report: (status) => speakerReports.update(status),
  });
  informers.nodes.listen({ onChange: () => nftRules.changed() });
  leaders.listen({ onChange: () => nftRules.changed() });
  if (options.connectionDraining) registerDrainingMetrics(options.metrics.registry, nftRules);
  return [nftRules];
}
