/** The informers and the state that the components of the main thread share. */
import { ApiFreshness } from "../../../lib/kube/api-freshness.ts";
import { EventRecorder } from "../../../lib/kube/event-recorder.ts";
import { Informer } from "../../../lib/kube/informer.ts";
import {
  type CustomResource,
  endpointSlices,
  ipAddressPools,
  l2Advertisements,
  nodes,
  NOT_HEADLESS,
  type OwnerReference,
  serviceL2Statuses,
  services,
} from "../../../lib/kube/objects.ts";
import {
  type CachedEndpointSlice,
  type CachedNode,
  type SpeakerService,
  stripServiceForSpeaker,
} from "../../../lib/kube/strip.ts";
import { AddressTable } from "../../../lib/placement/address-table.ts";
import { countResults } from "../../../lib/server/metrics.ts";
import type { SpeakerOptions, ThreadListener } from "../speaker-options.ts";
import { StaleRulesDetector } from "../stale-rules.ts";
import { stripLeaderStatus } from "../status/writers/leader-statuses.ts";
import type { StatusObjectsOptions } from "../status/writers/status-objects.ts";
import { SpeakerPods } from "../table/speaker-pods.ts";
import type { PacketThreadHandle } from "../thread-handle.ts";
import { WritePacer } from "../write-pacer.ts";

/** The informers that must be in sync before the first table is sent. */
interface Informers {
  readonly services: Informer<SpeakerService>;
  readonly slices: Informer<CachedEndpointSlice>;
  readonly nodes: Informer<CachedNode>;
  readonly pools: Informer<CustomResource>;
  readonly advertisements: Informer<CustomResource>;
}

/** The options, informers, and shared state that most components need. */
export interface Context {
  readonly options: SpeakerOptions;
  readonly thread: PacketThreadHandle;
  readonly informers: Informers;
  /** The ServiceL2Statuses of all nodes. */
  readonly leaders: Informer<CustomResource>;
  readonly table: AddressTable;
  readonly speakerPods: SpeakerPods;
  readonly freshness: ApiFreshness;
  readonly staleRules: StaleRulesDetector;
  readonly statusOptions: StatusObjectsOptions;
  readonly recorder: EventRecorder;
  readonly pacer: WritePacer;
  readonly workload: SpeakerHooks["workload"];
}

/** How the components call back into `Speaker`. */
export interface SpeakerHooks extends ThreadListener {
  /** This speaker's Pod, as the owner of status objects. Undefined until it's known. */
  readonly owner: () => OwnerReference | undefined;
  /** The DaemonSet of this speaker's Pod, if the Pod has one. */
  readonly workload: () => OwnerReference | undefined;
}

export function createContext(
  options: SpeakerOptions,
  thread: PacketThreadHandle,
  { owner, workload }: SpeakerHooks,
): Context {
  const { node, namespace, client, clock, random, log, metrics, membership } = options;
  const clusterWide = { client, clock, random, log };
  const namespaced = { ...clusterWide, namespace };
  const speakerPods = new SpeakerPods({
    ...namespaced,
    ...membership,
    node,
    onPeers: (peers) => thread.send({ kind: "peers", peers }),
  });
  const informers = {
    services: new Informer({ ...clusterWide, type: services, transform: stripServiceForSpeaker }),
    slices: new Informer({ ...clusterWide, type: endpointSlices, labelSelector: NOT_HEADLESS }),
    nodes: new Informer({ ...clusterWide, type: nodes }),
    pools: new Informer({ ...namespaced, type: ipAddressPools }),
    advertisements: new Informer({ ...namespaced, type: l2Advertisements }),
  };
  const pacer = new WritePacer(clock);
  const freshness = new ApiFreshness({
    ...options,
    informers: Object.values(informers),
    onChange: (isSynced) => thread.send({ kind: "synced", isSynced }),
  });
  return {
    options,
    thread,
    informers,
    freshness,
    pacer,
    staleRules: new StaleRulesDetector({
      ...options,
      isSynced: () => freshness.fresh,
      send: (message) => thread.send(message),
    }),
    leaders: new Informer({ ...namespaced, type: serviceL2Statuses, transform: stripLeaderStatus }),
    table: new AddressTable(node),
    speakerPods,
    statusOptions: { ...namespaced, node, owner, onResult: countResults(metrics) },
    recorder: new EventRecorder({
      ...clusterWide,
      component: "metallb-speaker",
      host: node,
      turn: () => pacer.turn(),
    }),
    workload,
  };
}
