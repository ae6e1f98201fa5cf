import { ApiFreshness, type Followed } from "../lib/kube/api-freshness.ts";
import type { KubeClient } from "../lib/kube/client.ts";
import { ConfigurationStateWriter } from "../lib/kube/configuration-state.ts";
import { EventRecorder } from "../lib/kube/event-recorder.ts";
import { Informer } from "../lib/kube/informer.ts";
import {
  type CustomResource,
  endpointSlices,
  ipAddressPools,
  type KubeObject,
  l2Advertisements,
  nodes,
  type OwnerReference,
  pods,
  serviceL2Statuses,
  services,
} from "../lib/kube/objects.ts";
import { stripServiceForSpeaker } from "../lib/kube/strip.ts";
import type { IpFamily } from "../lib/net/ip-address.ts";
/**
 * The main thread of the speaker. Watches the cluster, sends tables to the packet thread, and turns
 * its facts into status, events and metrics. Without the API server, the packet thread continues to
 * announce.
 */
import { AddressTable } from "../lib/placement/address-table.ts";
import { type Clock, sleep } from "../lib/runtime/clock.ts";
import type { Logger } from "../lib/runtime/log.ts";
import type { Random } from "../lib/runtime/random.ts";
import { countResults, registerFreshness, type SharedMetrics } from "../lib/server/metrics.ts";
import { BgpAnnouncer } from "./io/bgp/bgp-announcer.ts";
import { GatewayReader } from "./io/packet/gateway-reader.ts";
import type { PacketThreadHandle } from "./io/packet/thread-handle.ts";
import type { FromPacketThread } from "./io/packet/thread-protocol.ts";
import type { DefaultGateway } from "./linux/network/routes.ts";
import type { ConnectToRouter } from "./linux/sockets/router-connection.ts";
import type { TestSystem } from "./probes/connection-test/run-test.ts";
import type { ForwardingWait } from "./probes/forwarding-wait.ts";
import { AnnouncedServices } from "./status/announced-services.ts";
import { ConnectionTester } from "./status/connection-tester.ts";
import { CountersRequest } from "./status/counters-request.ts";
import { EventLog } from "./status/event-log.ts";
import { LeaderStatuses, serviceOf } from "./status/leader-statuses.ts";
import { registerSpeakerMetrics } from "./status/metrics.ts";
import { NetworkEvents } from "./status/network-events.ts";
import { nodeLabelValue } from "./status/node-label.ts";
import { PoolWarnings } from "./status/pool-warnings.ts";
import { ServiceEvents } from "./status/service-events.ts";
import { StatusObjects } from "./status/status-objects.ts";
import { STOP_STEPS_MS } from "./stop-times.ts";
import { ConfigReconciler } from "./table/config-reconciler.ts";
import { FrozenNodes, type FrozenNodesOptions } from "./table/frozen-nodes.ts";
import { SpeakerPods } from "./table/speaker-pods.ts";
import { TableReconciler } from "./table/table-reconciler.ts";

/**
 * A packet thread that is silent for longer counts as stuck, and the process should be restarted
 * (milliseconds).
 */
export const STUCK_THREAD_MS = 5_000;
/** How often to look for this speaker's Pod, and how long to wait in between (milliseconds). */
const POD_ATTEMPTS = 3;
const POD_RETRY_MS = 500;
/**
 * Longest wait for the ServiceL2Statuses after all else is known (milliseconds). During a
 * migration, they say which nodes MetalLB has chosen.
 */
const LEADERS_WITHIN_MS = 15_000;
/**
 * For this long after a failed liveness probe, a request to stop counts as a restart by that probe
 * (milliseconds).
 */
const LIVENESS_RESTART_MS = 120_000;

export interface SpeakerOptions {
  readonly node: string;
  /** Namespace of Herald. */
  readonly namespace: string;
  /**
   * This speaker's Pod, which owns the objects that the speaker creates. Undefined outside a
   * cluster.
   */
  readonly podName: string | undefined;
  readonly loadBalancerClass: string | undefined;
  readonly ignoreExcludeLb: boolean;
  /** How to find the pods of the other speakers. Undefined without membership. */
  readonly membership: { readonly labels: string; readonly family: IpFamily } | undefined;
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: SharedMetrics;
  /**
   * Default gateways of the node, best first.
   *
   * @throws SysError
   */
  readonly defaultGateways: (family: IpFamily) => readonly DefaultGateway[];
  /** See `PoolWarnings`. */
  readonly ownNetworks: () => readonly string[];
  readonly connectToRouter: ConnectToRouter;
  readonly probeKubelet: FrozenNodesOptions["probeKubelet"];
  /** For BGP. The packet thread has its own. */
  readonly forwarding: ForwardingWait;
  readonly openTestSockets: TestSystem["openTestSockets"];
  readonly startPacketThread: (
    onMessage: (message: FromPacketThread) => void,
  ) => PacketThreadHandle;
  /** Other parts that need the facts of the packet thread. */
  readonly listeners: readonly ThreadListener[];
}

/** A part that takes the facts of the packet thread, and picks those that concern it. */
interface ThreadListener {
  take(message: FromPacketThread): void;
}

/** A part that watches something from `start` to `stop`. */
interface Watcher {
  start(): void;
  stop(): unknown;
}

/** Connects the parts of the speaker. Call `start` and `stop` once each. */
export class Speaker {
  readonly #options: SpeakerOptions;
  readonly #abort = new AbortController();
  readonly #thread: PacketThreadHandle;
  readonly #informers: readonly (Watcher & Pick<Informer<KubeObject>, "whenSynced">)[];
  readonly #leaders: Informer<CustomResource>;
  /** Undefined without membership. */
  readonly #speakerPods: SpeakerPods | undefined;
  /** With membership: those that watch the other speakers. */
  readonly #watchers: readonly Watcher[] = [];
  /** Parts that only need to stop. */
  readonly #parts: readonly { stop(): void }[];
  readonly #tableReconciler: TableReconciler;
  readonly #configReconciler: ConfigReconciler;
  readonly #bgp: BgpAnnouncer;
  readonly #statuses: StatusObjects;
  readonly #state: ConfigurationStateWriter;
  readonly #firstTableApplied = Promise.withResolvers<void>();
  readonly #firstSettled = Promise.withResolvers<void>();
  /** The packet thread knows the other speakers. Without membership there are none to know. */
  #isSettled = false;
  #owner: OwnerReference | undefined;
  /** When /healthz last reported a problem. */
  #unhealthyAt = -Infinity;

  constructor(options: SpeakerOptions) {
    this.#options = options;
    const { node, namespace, client, clock, random, log, metrics, defaultGateways } = options;
    const common = { client, clock, random, log };
    const own = { ...common, namespace };

    const listeners: ThreadListener[] = [];
    const thread = options.startPacketThread((message) => {
      for (const listener of listeners) listener.take(message);
    });
    const informers = {
      services: new Informer({ ...common, type: services, transform: stripServiceForSpeaker }),
      slices: new Informer({ ...common, type: endpointSlices }),
      nodes: new Informer({ ...common, type: nodes }),
      pools: new Informer({ ...own, type: ipAddressPools }),
      advertisements: new Informer({ ...own, type: l2Advertisements }),
    };
    const leaders = new Informer({ ...own, type: serviceL2Statuses });

    const written = { ...own, node, owner: () => this.#owner, onResult: countResults(metrics) };
    const state = new ConfigurationStateWriter({
      ...own,
      name: `speaker-${node}`,
      labels: {
        "metallb.io/component-type": "speaker",
        "metallb.io/node-name": nodeLabelValue(node),
      },
      fieldManager: "configReconciler",
      owner: async () => this.#owner,
    });
    const report = (problems: readonly string[], part: string): void =>
      metrics.configStale.set(state.report(problems, part) === "Valid" ? 0 : 1);
    const recorder = new EventRecorder({ ...common, component: "metallb-speaker", host: node });
    const events = new ServiceEvents(recorder, node, informers.services);
    const table = new AddressTable();
    const statuses = new StatusObjects(serviceL2Statuses, written);
    const leaderStatuses = new LeaderStatuses(node, statuses);
    const announced = new AnnouncedServices({
      clock,
      log,
      table,
      events,
      statuses: leaderStatuses,
    });
    const networkEvents = new NetworkEvents({
      clock,
      recorder,
      node,
      mayRun: (name) => this.#speakerPods?.mayRun(name) === true,
      servicesOf: (address) =>
        table.servicesOf(address).flatMap((key) => informers.services.get(key) ?? []),
    });
    const poolWarnings = new PoolWarnings({
      clock,
      log,
      recorder,
      defaultGateways,
      pools: () => informers.pools.list(),
      ownNode: () => informers.nodes.get(node),
      networks: options.ownNetworks,
    });
    const bgp = new BgpAnnouncer({
      ...written,
      connect: options.connectToRouter,
      forwarding: options.forwarding,
      registry: metrics.registry,
      pools: informers.pools,
      nodes: informers.nodes,
      watch: (peers) => thread.send({ kind: "bfdPeers", peers }),
      onProblems: (problems) => report(problems, "bgp"),
      onAnnounced: (key) => events.nodeAssigned(key, "bgp"),
    });
    const tableReconciler = new TableReconciler({
      eligibility: {
        node,
        ignoreExcludeLb: options.ignoreExcludeLb,
        loadBalancerClass: options.loadBalancerClass,
      },
      clock,
      log,
      table,
      services: informers.services,
      nodeOfMetalLb: (service) => leaderStatuses.nodeOfMetalLb(service),
      send: (message) => thread.send(message),
      onReconciled: (keys) => (announced.review(keys), bgp.changed()),
    });
    const configReconciler = new ConfigReconciler({
      clock,
      log,
      metrics,
      resources: () => ({
        pools: informers.pools.list(),
        l2Advertisements: informers.advertisements.list(),
      }),
      servicesOutside: (config) =>
        tableReconciler.servicesOutside(
          config,
          bgp.announcedAddresses().map(({ service }) => service),
        ),
      onConfig: (config) => {
        tableReconciler.setConfig(config);
        poolWarnings.review(config);
        tester.config = config;
      },
      onProblems: (problems) => report(problems, "layer2"),
    });
    const frozenNodes = new FrozenNodes({
      clock,
      log,
      probeKubelet: options.probeKubelet,
      nodeOf: (name) => informers.nodes.get(name),
      onChange: (frozen) => tableReconciler.setFrozen(frozen),
    });
    const tester = new ConnectionTester({
      ...own,
      node,
      hasMembership: options.membership !== undefined,
      registry: metrics.registry,
      table,
      statuses: leaders,
      defaultGateways,
      openTestSockets: options.openTestSockets,
    });
    const counters = new CountersRequest(clock, () => thread.send({ kind: "collect" }));
    registerSpeakerMetrics({
      registry: metrics.registry,
      node,
      announced: () => [
        ...announced.announced().map((each) => ({ ...each, protocol: "layer2" })),
        ...bgp.announcedAddresses(),
      ],
      layer2Addresses: () => table.rows().length,
      counters: () => counters.fetch(),
      lastTurnAgoMs: () => thread.lastTurnAgoMs(),
    });

    informers.services.listen({ onChange: (change) => tableReconciler.serviceChanged(change) });
    informers.slices.listen({ onChange: (change) => tableReconciler.endpointsChanged(change) });
    informers.nodes.listen({ onChange: (change) => tableReconciler.nodeChanged(change) });
    leaders.listen({
      onChange: (change) => (leaderStatuses.changed(change), tester.statusChanged(change)),
    });
    leaders.listen({
      onChange: ({ object }) => tableReconciler.metalLbChanged(serviceOf(object) ?? ""),
    });
    informers.services.listen({ onChange: (change) => tester.serviceChanged(change) });
    informers.slices.listen({ onChange: (change) => tester.endpointsChanged(change) });
    // `start` does the first check, when all resources are known.
    const onChange = (): void => void (tableReconciler.started && configReconciler.changed());
    for (const informer of [informers.pools, informers.advertisements]) {
      informer.listen({ onChange });
    }
    listeners.push(
      new EventLog(log, metrics.registry),
      networkEvents,
      announced,
      tester,
      counters,
      bgp,
      frozenNodes,
      { take: (message) => this.#take(message) },
      ...options.listeners,
    );

    this.#thread = thread;
    this.#tableReconciler = tableReconciler;
    this.#configReconciler = configReconciler;
    this.#bgp = bgp;
    this.#statuses = statuses;
    this.#state = state;
    this.#informers = Object.values(informers);
    this.#leaders = leaders;
    this.#parts = [configReconciler, poolWarnings, networkEvents, announced, tester, frozenNodes];
    const { membership } = options;
    if (membership !== undefined) {
      this.#speakerPods = new SpeakerPods({
        ...options,
        ...membership,
        onPeers: (peers) => thread.send({ kind: "peers", peers }),
      });
      this.#watchers = [
        this.#speakerPods,
        ...watchSurroundings({ ...options, ...membership }, thread, Object.values(informers)),
      ];
    }
    if (options.membership === undefined) this.#take({ kind: "settled" });
  }

  /** Starts the watches. Resolves when the first table was sent or `stop` was called. */
  async start(): Promise<void> {
    for (const each of [...this.#informers, this.#leaders, ...this.#watchers]) each.start();
    // With an incomplete table, nodes would announce addresses that belong to others.
    const stopped = new Promise<void>((resolve) =>
      this.#abort.signal.addEventListener("abort", () => resolve(), { once: true }),
    );
    await Promise.race([
      Promise.all(this.#informers.map((informer) => informer.whenSynced())),
      stopped,
    ]);
    // Older custom resource definitions of MetalLB lack this kind. Clients don't need it.
    await Promise.race([
      this.#leaders.whenSynced(),
      sleep(this.#options.clock, LEADERS_WITHIN_MS, this.#abort.signal),
    ]);
    if (this.#abort.signal.aborted) return;
    this.#configReconciler.reconcile();
    this.#tableReconciler.start();
    void this.#startWriting();
    void this.#bgp.start(() => this.#tableReconciler.view());
  }

  /** For /healthz: the problem, or undefined. */
  liveness(): string | undefined {
    const ago = this.#thread.lastTurnAgoMs();
    if (ago > STUCK_THREAD_MS) this.#unhealthyAt = this.#options.clock.now();
    return ago > STUCK_THREAD_MS
      ? `the packet thread has been silent for ${Math.round(ago)} ms`
      : undefined;
  }

  /** For /readyz: what is missing, or undefined. */
  readiness(): string | undefined {
    if (!this.#tableReconciler.started) return "the first table was not handed over yet";
    // In a rolling update the next speaker stops when this one is ready, which must be able to take
    // its addresses and its traffic then.
    if (!this.#isSettled) return "the other speakers are not known yet";
    return this.#bgp.isReady ? undefined : "no BGP session is established yet";
  }

  /**
   * Stops everything in order. Status objects stay: the next leader replaces them, or this node
   * does after a restart.
   */
  async stop(): Promise<void> {
    const handsOver = await this.#handsOver();
    this.#options.log.info("leaving", {
      msg: handsOver
        ? "Handing all addresses over to other nodes"
        : "The addresses stay on this node for its next speaker",
      handsOver,
    });
    this.#abort.abort();
    for (const part of this.#parts) part.stop();
    const work = [
      this.#statuses,
      this.#state,
      ...this.#informers,
      this.#leaders,
      ...this.#watchers,
    ].map((each) => each.stop());
    await this.#bgp.stop({ keepsRoutes: !handsOver });
    await this.#thread.stop({ handsOver });
    await Promise.race([Promise.all(work), sleep(this.#options.clock, STOP_STEPS_MS.requests)]);
  }

  /**
   * Whether to hand the addresses over to other nodes. They stay if another speaker will follow on
   * this node, because its Pod is being replaced or a probe restarts its container. If the API
   * server doesn't answer, they are handed over, because the node may be shutting down.
   */
  async #handsOver(): Promise<boolean> {
    const { client, clock, namespace, podName } = this.#options;
    if (clock.now() - this.#unhealthyAt < LIVENESS_RESTART_MS) return false;
    if (podName === undefined) return true;
    // The API server can be too slow to answer in time.
    if (this.#speakerPods?.isDeleted(podName) === true) return false;
    const pod = await Promise.race([
      client.get(pods, { namespace, name: podName }).catch(() => undefined),
      sleep(clock, STOP_STEPS_MS.podLookup),
    ]);
    return pod?.metadata.deletionTimestamp === undefined;
  }

  #take({ kind }: Pick<FromPacketThread, "kind">): void {
    // All facts about the first table came before this one, so no status is deleted by mistake.
    if (kind === "tableApplied") this.#firstTableApplied.resolve();
    if (kind !== "settled") return;
    this.#isSettled = true;
    this.#firstSettled.resolve();
  }

  /**
   * Starts to write status objects. Waits for the first answer about this speaker's Pod, because
   * the Pod will own them.
   */
  async #startWriting(): Promise<void> {
    const { podName, clock, log, namespace } = this.#options;
    for (let attempt = 1; attempt <= POD_ATTEMPTS; attempt += 1) {
      const problem = podName === undefined ? undefined : await this.#findOwner(podName);
      if (problem === undefined) break;
      if (attempt === POD_ATTEMPTS) {
        log.warn("ownPodNotFound", {
          msg: "Couldn't read this pod, so its status objects will stay when Herald is uninstalled",
          key: `${namespace}/${podName}`,
          reason: problem,
        });
      } else {
        await sleep(clock, POD_RETRY_MS, this.#abort.signal);
      }
    }
    if (this.#abort.signal.aborted) return;
    this.#state.start();
    await Promise.all([this.#firstTableApplied.promise, this.#firstSettled.promise]);
    this.#statuses.start();
  }

  /**
   * Looks up this speaker's Pod, so that Kubernetes deletes its objects together with it. Returns
   * the error, if any.
   */
  async #findOwner(podName: string): Promise<unknown> {
    const { client, namespace } = this.#options;
    try {
      const { metadata } = await client.get(pods, { namespace, name: podName });
      if (metadata.uid !== undefined) {
        this.#owner = { apiVersion: "v1", kind: "Pod", name: podName, uid: metadata.uid };
      }
      return undefined;
    } catch (error) {
      return error;
    }
  }
}

/**
 * Tells the packet thread about the gateways, and whether the information about the cluster is up
 * to date.
 */
function watchSurroundings(
  options: SpeakerOptions & NonNullable<SpeakerOptions["membership"]>,
  thread: PacketThreadHandle,
  followed: readonly Followed[],
): readonly Watcher[] {
  const { clock, family, metrics, defaultGateways } = options;
  const freshness = new ApiFreshness({
    ...options,
    followed,
    onChange: (fresh) => thread.send({ kind: "fresh", fresh }),
  });
  registerFreshness(metrics.registry, () => freshness.fresh);
  return [
    new GatewayReader(
      clock,
      () => defaultGateways(family),
      (gateways) => thread.send({ kind: "gateways", gateways }),
    ),
    freshness,
  ];
}
