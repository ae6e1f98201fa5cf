/**
 * Takes the pods of a dead node out of Herald's Services, so that kube-proxy stops sending
 * connections to them. docs/concepts/node-failure.md has the rules.
 *
 * It runs in every replica, because the dead node may have run the active one. The change is
 * idempotent.
 */
import type { Counter, Registry } from "prom-client";
import { speakersOf } from "../../lib/diagnosis/cluster/speaker-settings.ts";
import { type KubeClient, KubeError } from "../../lib/kube/client.ts";
import { type EventRecorder, referenceTo } from "../../lib/kube/event-recorder.ts";
import { Informer } from "../../lib/kube/informer.ts";
import {
  type CustomResource,
  type EndpointSlice,
  endpointSlices,
  type Node,
  nodes,
  type Pod,
  pods,
  type Service,
  services,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import { RequestLimiter } from "../../lib/kube/request-limiter.ts";
import { stripFor, stripMetadata } from "../../lib/kube/strip.ts";
import { WorkQueue, type WorkResult } from "../../lib/kube/work-queue.ts";
import { type DownNodes, downNodesOf } from "../../lib/placement/down-nodes.ts";
import { isNotReady } from "../../lib/placement/object-info.ts";
import { speakerStatusOf } from "../../lib/placement/speaker-status.ts";
import { type Clock, rfc3339Seconds } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { Random } from "../../lib/runtime/random.ts";
import { registerDownNodeMetrics } from "../metrics.ts";
import { type TcpProbe, probeKubelet } from "./kubelet-probe.ts";
import { markPod, NODE_DOWN } from "./pod-marks.ts";
import { type PodOnNode, podsToMark, type Workloads } from "./pods-to-mark.ts";

/** Number of nodes that are probed for comparison. */
const CONTROL_NODES = 3;
/** Number of dead nodes that are handled at the same time. */
const CONCURRENCY = 4;
/**
 * Number of a node's pods that are marked at the same time. Without a limit, each mark would wait
 * in the client's queue for the dry runs of all other pods.
 */
const CONCURRENT_MARKS = 16;

/** Why pods stay ready for now, and what the user can do. */
const OBSTACLES = {
  mostNodesDead: "more than half of the nodes seem dead. Check the network",
  answered: "it answers the controller. Check the network between the nodes",
  inconclusive:
    "no other node answers the controller either. " +
    "Allow TCP connections from the controller to the kubelet port of all nodes",
} as const;

/** Lasts while the speakers report the node dead. */
interface Death {
  readonly node: string;
  /** The UIDs of the pods that were handled. No pod is marked twice. */
  readonly handled: Set<string>;
  /** Why its pods stay ready, as last logged. */
  obstacle?: string;
}

export interface DownNodeReconcilerOptions {
  readonly client: KubeClient;
  /** For the path of a failover. Its watches notice a dead API server within seconds. */
  readonly urgentClient: KubeClient;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly recorder: Pick<EventRecorder, "event">;
  readonly registry: Registry;
  readonly tcpProbe: TcpProbe;
  /** Herald's own namespace. */
  readonly namespace: string;
  /** Name of this Pod. Empty outside of a cluster. */
  readonly podName: string;
  readonly lbClass: string;
  /** Whether to mark pods. `auto`: only if an admission policy limits the controller. */
  readonly marksPods: "auto" | "true" | "false";
}

export class DownNodeReconciler {
  readonly #options: DownNodeReconcilerOptions;
  readonly #statuses: Informer<CustomResource>;
  readonly #nodes: Informer<Node>;
  /** Herald's own pods. */
  readonly #pods: Informer<Pod>;
  readonly #queue: WorkQueue;
  readonly #markedTotal: Counter;
  /** By name of the node. */
  readonly #deaths = new Map<string, Death>();

  constructor(options: DownNodeReconcilerOptions) {
    this.#options = options;
    const { client, urgentClient, clock, random, log, namespace, registry } = options;
    const common = { client, clock, random, log };
    const onChange = (): void => this.#countVotes();
    this.#statuses = new Informer({
      ...common,
      client: urgentClient,
      type: speakerStatuses,
      namespace,
      transform: (object) => ({
        metadata: stripMetadata(object.metadata),
        status: { deadNodes: speakerStatusOf(object).deadNodes },
      }),
      onChange,
    });
    this.#nodes = new Informer({ ...common, type: nodes });
    this.#pods = new Informer({
      ...common,
      type: pods,
      namespace,
      labelSelector: "app.kubernetes.io/component in (controller,speaker)",
      onChange,
    });
    this.#queue = new WorkQueue({ ...common, name: "deadNodes", baseBackoffMs: 250 });
    this.#markedTotal = registerDownNodeMetrics(registry, () => this.#deaths.keys());
  }

  /** Starts the informers. Call it once. */
  async start(): Promise<void> {
    for (const informer of [this.#statuses, this.#nodes, this.#pods]) informer.start();
    await this.#nodes.whenSynced();
    if (this.#options.marksPods === "false") return;
    this.#queue.run((node) => this.#reconcile(node), { concurrency: CONCURRENCY });
  }

  async stop(): Promise<void> {
    const parts = [this.#queue, this.#statuses, this.#nodes, this.#pods];
    await Promise.all(parts.map((part) => part.stop()));
  }

  #countVotes(): void {
    const { ready } = speakersOf(this.#pods.list());
    const down: DownNodes = downNodesOf(this.#statuses.list(), ready);
    for (const node of this.#deaths.keys()) {
      if (!down.has(node)) this.#deaths.delete(node);
    }
    for (const node of down.keys()) {
      if (this.#deaths.has(node)) continue;
      this.#deaths.set(node, { node, handled: new Set() });
      this.#queue.add(node);
    }
  }

  /** @throws KubeError */
  async #reconcile(name: string): Promise<WorkResult> {
    const { urgentClient } = this.#options;
    const death = this.#deaths.get(name);
    const suspect = this.#nodes.get(name);
    // Kubernetes itself marks the pods of a Node that isn't ready.
    if (death === undefined || suspect === undefined || isNotReady(suspect)) return "done";
    if (this.#areMostNodesDead()) return this.#postpone(death, OBSTACLES.mostNodesDead);

    // Idle connections may lead to an API server on the dead node.
    urgentClient.closeIdleConnections();
    const [probe, workloads] = await Promise.all([
      probeKubelet({ suspect, controls: this.#controlNodes() }, this.#options),
      this.#readWorkloads(),
    ]);
    if (this.#deaths.get(name) !== death) return "done";
    // More reports may have arrived during the probe.
    if (this.#areMostNodesDead()) return this.#postpone(death, OBSTACLES.mostNodesDead);
    if (probe !== "silent") return this.#postpone(death, OBSTACLES[probe]);
    const selected = podsToMark(name, this.#deadNodes(), workloads);
    return this.#markAll(
      death,
      selected.filter(({ uid }) => !death.handled.has(uid)),
    );
  }

  #areMostNodesDead(): boolean {
    return 2 * this.#deadNodes().size > this.#nodes.list().length;
  }

  /** The nodes that are down by the speakers' vote, or not ready for Kubernetes. */
  #deadNodes(): ReadonlySet<string> {
    const dead = this.#nodes
      .list()
      .filter((node) => this.#deaths.has(node.metadata.name) || isNotReady(node));
    return new Set(dead.map(({ metadata }) => metadata.name));
  }

  /** A pod reaches its own node despite NetworkPolicies, so that one is the last choice. */
  #controlNodes(): readonly Node[] {
    const { namespace, podName } = this.#options;
    const own = this.#pods.get(`${namespace}/${podName}`)?.spec?.nodeName;
    const dead = this.#deadNodes();
    const alive = this.#nodes.list().filter(({ metadata }) => !dead.has(metadata.name));
    const others = alive.filter(({ metadata }) => metadata.name !== own);
    return others.length > 0 ? others.slice(0, CONTROL_NODES) : alive;
  }

  /** Nodes rarely die, so no cache keeps the pods of all endpoints in memory. */
  async #readWorkloads(): Promise<Workloads> {
    const { urgentClient, lbClass } = this.#options;
    const strip = stripFor(services);
    const [serviceList, sliceList] = await Promise.all([
      urgentClient.list(services, { transform: (object) => strip(object as Service) }),
      urgentClient.list(endpointSlices, {
        transform: (object) => withPodsOnly(object as EndpointSlice),
      }),
    ]);
    return { services: serviceList.items, slices: sliceList.items, lbClass };
  }

  async #markAll(death: Death, selected: readonly PodOnNode[]): Promise<WorkResult> {
    const { node, handled } = death;
    const limiter = new RequestLimiter(CONCURRENT_MARKS);
    const results = await Promise.allSettled(
      selected.map((pod) => limiter.run(() => this.#mark(pod, handled))),
    );
    const outcomes = results.flatMap((each) => (each.status === "fulfilled" ? each.value : []));
    const errors = results.flatMap((each): unknown[] =>
      each.status === "rejected" ? [each.reason] : [],
    );
    const marked = outcomes.filter((outcome) => outcome === "marked").length;
    this.#options.log.info("deadNodePodsMarked", {
      msg: `Node ${node} is down. Marked ${marked} of its pods as not ready`,
      node,
      marked,
    });
    if (outcomes.includes("noPolicy")) {
      this.#logObstacle(
        death,
        "the cluster doesn't enforce Herald's ValidatingAdmissionPolicy. " +
          "Set the Helm value controller.markDeadNodePods to true or false",
      );
    }
    const [error] = errors;
    if (error === undefined) return "done";
    const reason = error instanceof KubeError ? error.message : "of an unexpected error";
    return this.#postpone(death, `the API server refused the change: ${reason}`);
  }

  /** @throws KubeError */
  async #mark(pod: PodOnNode, handled: Set<string>): ReturnType<typeof markPod> {
    const { urgentClient, clock, recorder, marksPods } = this.#options;
    const message =
      `Node ${pod.node} is down: it answers neither Herald's speakers nor its controller. ` +
      "Herald marked this pod as not ready, so that Services stop using it. " +
      "The kubelet reverts this when the node is back.";
    const at = rfc3339Seconds(clock.wallMs());
    const outcome = await markPod(urgentClient, pod, {
      message,
      at,
      requiresPolicy: marksPods === "auto",
    });
    handled.add(pod.uid);
    if (outcome === "marked") {
      this.#markedTotal.inc();
      const reference = referenceTo(pods, { metadata: pod });
      recorder.event(reference, { type: "Warning", reason: NODE_DOWN, message });
    }
    return outcome;
  }

  /** An obstacle can go away while the node stays dead, so the queue tries again. */
  #postpone(death: Death, why: string): WorkResult {
    this.#logObstacle(death, why);
    return "retry";
  }

  #logObstacle(death: Death, why: string): void {
    if (death.obstacle === why) return;
    death.obstacle = why;
    const { node } = death;
    this.#options.log.warn("deadNodePodsLeftReady", {
      msg: `The speakers report node ${node} dead, but its pods stay ready, because ${why}`,
      node,
    });
  }
}

/** What `podsToMark` needs of a slice. */
function withPodsOnly(slice: EndpointSlice): EndpointSlice {
  const endpoints = (slice.endpoints ?? []).map((endpoint) => ({ ...endpoint, addresses: [] }));
  const { metadata, addressType, ports } = slice;
  return { metadata: stripMetadata(metadata), addressType, endpoints, ports: ports ?? [] };
}
