/**
 * Makes pods ready again that Herald has marked as not ready. It does so only while their Node is
 * Ready, in three cases:
 *
 * - The speaker process named in the pod's status answers again, so the node was only paused or
 *   disconnected. After a reboot, the status of the pods is stale, so only the kubelet can say when
 *   they are ready.
 * - The node proves to be unreachable, not down.
 * - The pod's Services can no longer do without it, usually because they no longer have a ready pod
 *   on another node.
 */
import type { KubeDependencies } from "../../lib/kube/dependencies.ts";
import { nodes, type Pod } from "../../lib/kube/objects.ts";
import { WorkQueue, type WorkResult } from "../../lib/kube/work-queue.ts";
import { isNotReady } from "../../lib/placement/object-info.ts";
import { rfc3339Seconds } from "../../lib/runtime/clock.ts";
import type { SpeakerProcess } from "../../lib/status/speaker-status.ts";
import { nodesIn, type NodeStates } from "./node-states.ts";
import {
  forEachPod,
  hasReadyCondition,
  markOf,
  readPod,
  markPodReadyAgain,
  wouldBeReady,
} from "./pod-readiness.ts";
import { interleaveNamespaces, keyOfPod, selectPodsToMarkNotReady } from "./pod-selection.ts";
import type { SliceFollower } from "./slice-follower.ts";
import type { AskSpeaker } from "./speaker-probe.ts";
import { readAnnouncers, readWorkloads } from "./workloads.ts";

/**
 * Time between two requests for the process ID of a down node's speaker (milliseconds). After the
 * node's return, its pods stay out of their Services until the next request.
 */
const ASK_MS = 50;
/**
 * Time between two checks whether the kubelet has made the pods ready again (milliseconds). Each
 * check lists the node's workloads and reads its pods, so a shorter time loads the API server.
 */
const RECHECK_MS = 1_000;
/**
 * How long the restorer keeps checking a node (milliseconds). By then, the kubelet or
 * kube-controller-manager is back at work, and sets the readiness of the pods.
 */
const FOLLOW_MS = 60_000;
/**
 * Number of nodes that are handled at the same time. A request to a silent node lasts until its
 * timeout, so with fewer, nodes that are still down delay one that has returned.
 */
const CONCURRENCY = 16;

/** A node on which Herald may have marked pods as not ready. */
export interface NodeToRestore {
  readonly name: string;
  readonly addresses: readonly string[];
  /** Where to ask the node's speaker for its process ID. Undefined without a metrics port. */
  readonly speaker: SpeakerProcess | undefined;
  /**
   * Whether Herald may have marked a pod as not ready that its Services now need. Such a pod is
   * made ready again even while the node is down.
   */
  readonly mayHaveExemptPodNotReady: boolean;
}

/** The dependencies of a `ReadinessRestorer`. */
export interface ReadinessRestorerOptions extends KubeDependencies {
  readonly askSpeaker: AskSpeaker;
  readonly slices: SliceFollower;
  /** The present state of each node. */
  readonly nodeStates: () => NodeStates;
  /** The nodes that most speakers can't reach, although nothing indicates that they have failed. */
  readonly unreachable: () => ReadonlySet<string>;
}

interface Followed extends NodeToRestore {
  readonly until: number;
  mayHaveExemptPodNotReady: boolean;
  hasExplained?: true;
}

/** Waits for down nodes to return, and undoes Herald's marking of their pods as not ready. */
export class ReadinessRestorer {
  readonly #options: ReadinessRestorerOptions;
  readonly #queue: WorkQueue;
  readonly #followed = new Map<string, Followed>();

  constructor(options: ReadinessRestorerOptions) {
    this.#options = options;
    this.#queue = new WorkQueue({ ...options, name: "marks", baseBackoffMs: 100 });
    this.#queue.run((node) => this.#reconcile(node), { concurrency: CONCURRENCY });
  }

  /**
   * Keeps checking the node until all pods that Herald has marked as not ready are ready again, but
   * for at most FOLLOW_MS after the last call.
   */
  follow(node: NodeToRestore): void {
    this.#followed.set(node.name, { ...node, until: this.#options.clock.now() + FOLLOW_MS });
    this.#queue.add(node.name);
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  /**
   * Checks one node: asks its speaker for its process ID, which shows whether the node is back
   * without a reboot, and marks pods as ready again where that is safe (see the top of this file).
   * The result tells the work queue whether and when to check the node again.
   *
   * @throws KubeError
   */
  async #reconcile(name: string): Promise<WorkResult> {
    const { clock, nodeStates } = this.#options;
    const node = this.#followed.get(name);
    if (node === undefined) return "done";
    if (clock.now() < node.until) {
      const processId = await this.#ask(node);
      const isSilent = processId === undefined && nodeStates().get(name)?.kind === "down";
      if (isSilent && !node.mayHaveExemptPodNotReady) return { kind: "retryAfter", ms: ASK_MS };
      const next = await this.#restore(node, processId);
      node.mayHaveExemptPodNotReady = false;
      if (isSilent) return { kind: "retryAfter", ms: ASK_MS };
      if (next !== "done") return next;
    }
    if (this.#followed.get(name) === node) this.#followed.delete(name);
    return "done";
  }

  /** Asks the speaker at all of the node's addresses, and returns the first process ID received. */
  #ask({ addresses, speaker }: NodeToRestore): Promise<string | undefined> {
    const { promise, resolve } = Promise.withResolvers<string | undefined>();
    const { askSpeaker, clock } = this.#options;
    const ask = async (host: string): Promise<void> => {
      const processId = speaker && (await askSpeaker(host, speaker, clock));
      if (processId !== undefined) resolve(processId);
    };
    void Promise.all(addresses.map(ask)).then(() => resolve(undefined));
    return promise;
  }

  /**
   * Marks those pods of the node as ready again for which one of the three cases at the top of this
   * file applies. `processId` is what the node's speaker has just answered, if it has.
   *
   * @throws KubeError
   */
  async #restore(node: Followed, processId: string | undefined): Promise<WorkResult> {
    const { client, clock, slices, namespace, nodeStates, unreachable } = this.#options;
    const [{ items }, workloads] = await Promise.all([
      client.list(nodes, { fieldSelector: `metadata.name=${node.name}` }),
      readWorkloads(client, new Set([node.name])),
    ]);
    // Kubernetes itself keeps the pods of a Node that isn't ready out of Services.
    if (items.every(isNotReady)) return "done";
    const announcers = await readAnnouncers(client, namespace, workloads.services);
    const ready: Pod[] = [];
    const count = { restored: 0, left: 0 };
    const isUnreachable = unreachable().has(node.name);
    const nodesNotUp = nodesIn(nodeStates(), "unavailable", "down");
    const input = { ...workloads, announcers, nodesNotUp };
    const { allowed, exempt } = selectPodsToMarkNotReady(node.name, input);
    const exemptKeys = new Set(exempt.map(keyOfPod));
    const isSilent = processId === undefined && nodeStates().get(node.name)?.kind === "down";
    const endpoints = (isSilent ? exempt : [...allowed, ...exempt]).toSorted(
      (a, b) => Number(a.isReady) - Number(b.isReady),
    );
    // The pod of a ready endpoint can be marked as not ready, too, if its slice lags behind.
    const errors = await forEachPod(interleaveNamespaces(endpoints), async (endpoint) => {
      const pod = await readPod(client, endpoint);
      if (pod === undefined) return;
      if (hasReadyCondition(pod) && !endpoint.isReady) ready.push(pod);
      const mark = markOf(pod);
      if (mark === undefined) return;
      // If the mark names the process that answers now, the node hasn't rebooted.
      const isSameProcess = processId !== undefined && mark.processId === processId;
      const wasNeverDown = isSameProcess || isUnreachable;
      const mustRestore = (wasNeverDown || exemptKeys.has(keyOfPod(endpoint))) && wouldBeReady(pod);
      if (mustRestore && (await markPodReadyAgain(client, pod, rfc3339Seconds(clock.wallMs())))) {
        ready.push(pod);
        count.restored += 1;
      } else {
        count.left += 1;
      }
    });
    this.#logRestored(node.name, count.restored, processId);
    if (!isSilent && processId === undefined && count.left > 0) this.#logLeftNotReady(node);
    const hasUpdatedSlices = await slices.updateEndpoints(ready, { ready: true });
    if (errors.length > 0) throw errors[0];
    if (!hasUpdatedSlices) return "retry";
    // A pass visits a limited number of pods, so the last pass is one that finds no pod that Herald
    // has marked as not ready.
    return count.left + count.restored === 0 ? "done" : { kind: "retryAfter", ms: RECHECK_MS };
  }

  #logRestored(node: string, restored: number, processId: string | undefined): void {
    if (restored === 0) return;
    const { log, unreachable } = this.#options;
    let why = "its speaker answers again";
    if (processId === undefined) why = "their Services can't do without them";
    if (unreachable().has(node)) why = "the node is only unreachable";
    log.info("downNodePodsUnmarked", {
      msg: `Marked ${restored} pods on node ${node} as ready again, because ${why}`,
      node,
      unmarked: restored,
    });
  }

  #logLeftNotReady(followed: Followed): void {
    if (followed.hasExplained) return;
    followed.hasExplained = true;
    const node = followed.name;
    this.#options.log.info("downNodePodsLeftMarked", {
      msg:
        `Node ${node} is no longer down, but its speaker doesn't answer, so its pods wait for ` +
        "the kubelet. If the node didn't reboot, allow TCP connections from the controller to " +
        "the metrics port of the speakers",
      node,
    });
  }
}
