/**
 * Creates the components of the speaker's main thread, and connects them. Data flows from the
 * informers through the reconcilers to the packet thread and the BGP announcer. What the packet
 * thread reports flows back to status objects, events, logs, and metrics.
 */
import type { Informer } from "../../../lib/kube/informer.ts";
import type { KubeObject } from "../../../lib/kube/objects.ts";
import type { CachedNode } from "../../../lib/kube/strip.ts";
import type { NodeAddressWatcher } from "../node-address.ts";
import type { BgpAnnouncer } from "../peering/bgp-announcer.ts";
import type { SpeakerOptions, ThreadListener } from "../speaker-options.ts";
import { ThreadMessageLog } from "../status/thread-message-log.ts";
import { DownNodeReporter } from "../status/writers/down-nodes.ts";
import { reportInterfaces } from "../status/writers/interfaces.ts";
import type { SpeakerStatusWriter } from "../status/writers/speaker-status.ts";
import { GainedAddresses } from "../table/gained-addresses.ts";
import type { MetalLbSpeakers } from "../table/metallb-speakers.ts";
import { type Context, type SpeakerHooks, createContext } from "./context.ts";
import { dispatchChanges, watchApiService, watchOwnNode } from "./dispatch.ts";
import {
  type Reconcilers,
  createReconcilers,
  createBgpAnnouncer,
  createNftRules,
} from "./reconcilers.ts";
import {
  type Reporters,
  createReporters,
  createConnectionTester,
  createNodeFailures,
  registerMetrics,
} from "./reporters.ts";
import {
  type Watcher,
  createElectionWatchers,
  createMetalLbSpeakers,
  createNodeAddressWatcher,
} from "./watchers.ts";

/** The components that `Speaker` starts, stops, and queries. */
export interface Components
  extends
    Reconcilers,
    Pick<Context, "thread" | "leaders" | "speakerPods" | "pacer">,
    Pick<Reporters, "configurationState" | "statuses"> {
  readonly informers: readonly (Watcher & Pick<Informer<KubeObject>, "whenSynced">)[];
  readonly services: Context["informers"]["services"];
  readonly speakerStatusWriters: readonly SpeakerStatusWriter[];
  readonly bgp: BgpAnnouncer;
  readonly ownNode: () => CachedNode | undefined;
  readonly metalLbSpeakers: MetalLbSpeakers;
  readonly nodeAddress: NodeAddressWatcher;
  /** The watchers that tell the leader election about the cluster and the node's network. */
  readonly watchers: readonly Watcher[];
  /** Components that don't have to be started, but have timers to cancel when the speaker stops. */
  readonly stoppables: readonly { stop(): void }[];
}

/** Starts the packet thread, and creates the other components without starting them. */
export function createComponents(options: SpeakerOptions, hooks: SpeakerHooks): Components {
  const { log, metrics } = options;
  const listeners: ThreadListener[] = [];
  const thread = options.startPacketThread((message) => {
    for (const listener of listeners) listener.onThreadMessage(message);
  });
  const context = createContext(options, thread, hooks);
  const reporters = createReporters(context);
  const { announced, networkEvents, poolWarnings } = reporters;
  const gained: GainedAddresses = new GainedAddresses({
    clock: options.clock,
    table: context.table,
    leads: (address) => announced.leads(address),
    advertised: () => bgp.advertisedServices(),
    report: (status) => reporters.speakerReports.update(status),
  });
  context.informers.services.listen({ onChange: (change) => gained.serviceChanged(change) });
  const bgp = createBgpAnnouncer(context, reporters, gained);
  const tester = createConnectionTester(context, reporters, {
    podCountOf: (service) => reconcilers.tableReconciler.endpointCountOf(service),
    podNodesOf: (service) => reconcilers.tableReconciler.endpointNodesOf(service),
  });
  const reconcilers: Reconcilers = createReconcilers(context, reporters, bgp, gained);
  const metalLbSpeakers = createMetalLbSpeakers(context);
  const counters = registerMetrics(context, announced, bgp);
  const nodeAddress = createNodeAddressWatcher(context);

  watchApiService(context);
  watchOwnNode(context, reporters);
  dispatchChanges(context, reconcilers, reporters.leaderStatuses, tester);
  const messageLog = new ThreadMessageLog(log, metrics.registry, (node) =>
    context.speakerPods.has(node),
  );
  const downNodes = new DownNodeReporter(options.clock, reporters.speakerStatus, options.process);
  listeners.push(
    context.pacer,
    downNodes,
    messageLog,
    networkEvents,
    announced,
    gained,
    tester,
    counters,
    bgp,
  );
  listeners.push(createNodeFailures(context), {
    onThreadMessage: (message) => reportInterfaces(message, reporters.speakerReports),
  });
  const nftRules = createNftRules(context, reporters);
  listeners.push(poolWarnings, context.staleRules, ...nftRules, hooks, ...options.listeners);
  const reportsWithTimers = [poolWarnings, networkEvents, announced, downNodes];

  return {
    ...reconcilers,
    thread,
    informers: Object.values(context.informers),
    services: context.informers.services,
    leaders: context.leaders,
    pacer: context.pacer,
    speakerPods: context.speakerPods,
    configurationState: reporters.configurationState,
    speakerStatusWriters: [reporters.speakerStatus, reporters.speakerReports],
    statuses: reporters.statuses,
    bgp,
    ownNode: () => context.informers.nodes.get(options.node),
    metalLbSpeakers,
    nodeAddress,
    watchers: [metalLbSpeakers, ...createElectionWatchers(context, nodeAddress)],
    stoppables: [reconcilers.configReconciler, ...reportsWithTimers, tester, ...nftRules],
  };
}
