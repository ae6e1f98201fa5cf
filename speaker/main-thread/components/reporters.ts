/** Creates the components that write status objects, events, and metrics. */
import { disablesConnectionTest } from "../../../lib/config/annotations.ts";
import { ConfigurationStateWriter } from "../../../lib/kube/configuration-state.ts";
import { serviceL2Statuses } from "../../../lib/kube/objects.ts";
import { tcpPortsOf } from "../../../lib/placement/object-info.ts";
import type { SpeakerSettings } from "../../../lib/status/speaker-status.ts";
import { ConnectionTester } from "../connection-test/connection-tester.ts";
import type { ConnectionTesterOptions } from "../connection-test/options.ts";
import type { BgpAnnouncer } from "../peering/bgp-announcer.ts";
import type { SpeakerOptions, ThreadListener } from "../speaker-options.ts";
import { AnnouncedServices } from "../status/announced-services.ts";
import { CountersRequest } from "../status/counters-request.ts";
import { KubeProxyReport } from "../status/kube-proxy-report.ts";
import { registerSpeakerMetrics } from "../status/metrics.ts";
import { NetworkEvents } from "../status/network-events.ts";
import { NodeFailures } from "../status/node-failures.ts";
import { PoolWarnings } from "../status/pool-warnings.ts";
import { ServiceEvents } from "../status/service-events.ts";
import { LeaderStatuses } from "../status/writers/leader-statuses.ts";
import { nodeLabelValue } from "../status/writers/node-label.ts";
import { SpeakerStatusWriter } from "../status/writers/speaker-status.ts";
import { StatusObjects } from "../status/writers/status-objects.ts";
import type { Context } from "./context.ts";

/** The components that write status objects and Kubernetes events. */
export interface Reporters {
  readonly configurationState: ConfigurationStateWriter;
  /** Reports the configuration errors of one protocol. */
  readonly reportProblems: (problems: readonly string[], part: "layer2" | "bgp") => void;
  readonly speakerStatus: SpeakerStatusWriter;
  readonly speakerReports: SpeakerStatusWriter;
  readonly serviceEvents: ServiceEvents;
  readonly statuses: StatusObjects;
  readonly leaderStatuses: LeaderStatuses;
  readonly announced: AnnouncedServices;
  readonly networkEvents: NetworkEvents;
  readonly poolWarnings: PoolWarnings;
}

export function createReporters(context: Context): Reporters {
  const { options, informers, table, speakerPods, statusOptions, recorder, pacer } = context;
  const { node, clock, log, metrics } = options;
  const configurationState = createConfigurationState(context);
  const serviceEvents = new ServiceEvents(recorder, node, informers.services);
  // A node keeps its VIPs and its failover history while its speaker's pod is replaced, so these
  // objects outlive the pod.
  const pod = statusOptions.owner;
  const lasting = { ...statusOptions, pod, owner: () => context.workload() ?? pod() };
  const statuses = new StatusObjects(serviceL2Statuses, { ...lasting, turn: () => pacer.turn() });
  const reports = new SpeakerStatusWriter("reports", {
    ...lasting,
    onStored: (stored) => announced.restoreHistory(stored),
  });
  reports.update({ settings: settingsOf(context.options) });
  const kubeProxy = new KubeProxyReport({ ...options, registry: metrics.registry, reports });
  context.staleRules.listen((answer) => kubeProxy.onAnswer(answer));
  const leaderStatuses: LeaderStatuses = new LeaderStatuses(node, statuses, clock, {
    onSoleLeader: (key) =>
      serviceEvents.nodeAssigned(key, "layer2", () => leaderStatuses.leads(key)),
    onReplaced: (key, formerLeader) => announced.replaced(key, formerLeader),
  });
  const announced: AnnouncedServices = new AnnouncedServices({
    node,
    clock,
    log,
    table,
    events: serviceEvents,
    statuses: leaderStatuses,
    reports,
  });
  return {
    configurationState,
    reportProblems(problems, part) {
      const result = configurationState.report(problems, part);
      metrics.configStale.set(result === "Valid" ? 0 : 1);
    },
    speakerStatus: new SpeakerStatusWriter("downNodes", lasting),
    speakerReports: reports,
    serviceEvents,
    statuses,
    leaderStatuses,
    announced,
    networkEvents: new NetworkEvents({
      clock,
      log,
      registry: metrics.registry,
      recorder,
      reports,
      node,
      knowsPeers: () => speakerPods.isSynced,
      mayRun: (name) => speakerPods.mayRun(name),
      servicesOf: (address) =>
        table.servicesOf(address).flatMap((key) => informers.services.get(key) ?? []),
    }),
    poolWarnings: new PoolWarnings({
      clock,
      log,
      recorder,
      reports,
      defaultGateways: options.defaultGateways,
      pools: () => informers.pools.list(),
      ownNode: () => informers.nodes.get(node),
    }),
  };
}

function createConfigurationState({ statusOptions }: Context): ConfigurationStateWriter {
  const { node, owner } = statusOptions;
  return new ConfigurationStateWriter({
    ...statusOptions,
    name: `speaker-${node}`,
    labels: {
      "metallb.io/component-type": "speaker",
      "metallb.io/node-name": nodeLabelValue(node),
    },
    fieldManager: "configReconciler",
    owner: async () => owner(),
  });
}

function settingsOf(options: SpeakerOptions): SpeakerSettings {
  const { loadBalancerClass, ignoreExcludeLb, failback, connectionDraining, answerPing } = options;
  const features = { connectionDraining, answerPing, connectionTest: options.connectionTest };
  return { loadBalancerClass, ignoreExcludeLb, failback, ...features };
}

export function createConnectionTester(
  { options, table, informers }: Context,
  { leaderStatuses }: Reporters,
  pods: Pick<ConnectionTesterOptions, "podCountOf" | "podNodesOf">,
): ConnectionTester {
  return new ConnectionTester({
    ...options,
    table,
    leads: (service) => leaderStatuses.leads(service),
    ...pods,
    isTurnedOff: (key) =>
      !options.connectionTest ||
      disablesConnectionTest(informers.services.get(key)?.metadata ?? {}),
    tcpPortsOf(key) {
      const service = informers.services.get(key);
      return service === undefined ? [] : tcpPortsOf(service);
    },
  });
}

export function createNodeFailures({ options, informers }: Context): NodeFailures {
  return new NodeFailures({
    ...options,
    registry: options.metrics.registry,
    isCordoned: (name) => {
      const node = informers.nodes.get(name);
      // A drained Node can be deleted before its machine stops, and the cordon goes with it.
      return node === undefined ? informers.nodes.isSynced : node.spec?.unschedulable === true;
    },
  });
}

/** Registers the speaker's metrics. Returns the listener for the packet thread's counters. */
export function registerMetrics(
  { options, thread }: Context,
  announced: AnnouncedServices,
  bgp: BgpAnnouncer,
): ThreadListener {
  const counters = new CountersRequest(options.clock, () => thread.send({ kind: "collect" }));
  registerSpeakerMetrics({
    registry: options.metrics.registry,
    node: options.node,
    announced: () => [
      ...announced.announced().map((each) => ({ ...each, protocol: "layer2" })),
      ...bgp.announcedAddresses(),
    ],
    counters: () => counters.fetch(),
  });
  return counters;
}
