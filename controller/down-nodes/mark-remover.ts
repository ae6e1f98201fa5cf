/**
 * Takes marks back as soon as the node proves that it was only paused or cut off: the speaker
 * process that the mark names answers again. After a reboot, the pods' status is stale, so only the
 * kubelet can say when they are ready.
 */
import type { KubeClient } from "../../lib/kube/client.ts";
import { nodes, type Pod } from "../../lib/kube/objects.ts";
import { WorkQueue, type WorkResult } from "../../lib/kube/work-queue.ts";
import { isNotReady } from "../../lib/placement/object-info.ts";
import type { SpeakerProcess } from "../../lib/placement/speaker-status.ts";
import { type Clock, rfc3339Seconds } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { Random } from "../../lib/runtime/random.ts";
import {
  forEachPod,
  isReady,
  markMessage,
  markOf,
  readPod,
  unmarkPod,
  wouldBeReady,
} from "./pod-marks.ts";
import { allPods, unreadyPods } from "./pods-to-mark.ts";
import type { SliceFollower } from "./slice-follower.ts";
import type { AskSpeaker } from "./speaker-probe.ts";
import { readWorkloads } from "./workloads.ts";

/** Time between two questions to the speaker of a node that is down (milliseconds). */
const ASK_MS = 50;
/** Time between two checks whether the kubelet has reverted the marks (milliseconds). */
const RECHECK_MS = 1_000;
/** By this time, the kubelet or kube-controller-manager is back at work (milliseconds). */
const FOLLOW_MS = 60_000;
/** Number of nodes that are handled at the same time. */
const CONCURRENCY = 16;

/** A node that may have marked pods. */
export interface MarkedNode {
  readonly name: string;
  readonly addresses: readonly string[];
  /** Undefined if the speaker has no port for metrics. */
  readonly speaker: SpeakerProcess | undefined;
}

export interface MarkRemoverOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly askSpeaker: AskSpeaker;
  readonly slices: SliceFollower;
  readonly isDown: (node: string) => boolean;
}

interface Followed extends MarkedNode {
  readonly until: number;
  hasExplained?: true;
}

export class MarkRemover {
  readonly #options: MarkRemoverOptions;
  readonly #queue: WorkQueue;
  readonly #followed = new Map<string, Followed>();

  constructor(options: MarkRemoverOptions) {
    this.#options = options;
    const { clock, random, log } = options;
    const backoff = { baseBackoffMs: 100, maxBackoffMs: RECHECK_MS };
    this.#queue = new WorkQueue({ name: "marks", clock, random, log, ...backoff });
    this.#queue.run((node) => this.#reconcile(node), { concurrency: CONCURRENCY });
  }

  /** Follows the node until none of its pods has a mark. */
  follow(node: MarkedNode): void {
    this.#followed.set(node.name, { ...node, until: this.#options.clock.now() + FOLLOW_MS });
    this.#queue.add(node.name);
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  /** @throws KubeError */
  async #reconcile(name: string): Promise<WorkResult> {
    const { clock, isDown } = this.#options;
    const node = this.#followed.get(name);
    if (node === undefined) return "done";
    if (clock.now() < node.until) {
      const processId = await this.#ask(node);
      if (processId === undefined && isDown(name)) return { kind: "retryAfter", ms: ASK_MS };
      const next = await this.#restore(node, processId);
      if (next !== "done") return next;
    }
    if (this.#followed.get(name) === node) this.#followed.delete(name);
    return "done";
  }

  /** The first answer at any of the node's addresses. */
  #ask({ addresses, speaker }: MarkedNode): Promise<string | undefined> {
    const { promise, resolve } = Promise.withResolvers<string | undefined>();
    const { askSpeaker, clock } = this.#options;
    const ask = async (host: string): Promise<void> => {
      const processId = speaker && (await askSpeaker(host, speaker, clock));
      if (processId !== undefined) resolve(processId);
    };
    void Promise.all(addresses.map(ask)).then(() => resolve(undefined));
    return promise;
  }

  /** @throws KubeError */
  async #restore(node: Followed, processId: string | undefined): Promise<WorkResult> {
    const { client, clock, slices } = this.#options;
    const [{ items }, workloads] = await Promise.all([
      client.list(nodes, { fieldSelector: `metadata.name=${node.name}` }),
      readWorkloads(client, new Set([node.name])),
    ]);
    // Kubernetes itself keeps the pods of a Node that isn't ready out of Services.
    if (items.every(isNotReady)) return "done";
    const proven = processId === undefined ? undefined : markMessage(node.name, processId);
    const ready: Pod[] = [];
    const count = { unmarked: 0, left: 0 };
    const unready = new Set(unreadyPods(node.name, workloads).map(({ uid }) => uid));
    // A ready endpoint can have a mark, too, if its slice hasn't followed yet.
    const errors = await forEachPod(allPods(node.name, workloads), async (claim) => {
      const pod = await readPod(client, claim);
      if (pod !== undefined && isReady(pod) && unready.has(claim.uid)) ready.push(pod);
      if (pod === undefined || markOf(pod) === undefined) return;
      const isFalseAlarm = markOf(pod) === proven && wouldBeReady(pod);
      if (isFalseAlarm && (await unmarkPod(client, pod, rfc3339Seconds(clock.wallMs())))) {
        ready.push(pod);
        count.unmarked += 1;
      } else {
        count.left += 1;
      }
    });
    this.#log(node, count.unmarked, processId === undefined && count.left > 0);
    const hasFollowed = await slices.follow(ready, true);
    if (errors.length > 0) throw errors[0];
    if (!hasFollowed) return "retry";
    return count.left === 0 ? "done" : { kind: "retryAfter", ms: RECHECK_MS };
  }

  #log(followed: Followed, unmarked: number, lacksAnswer: boolean): void {
    const { log } = this.#options;
    const node = followed.name;
    if (unmarked > 0) {
      log.info("downNodePodsUnmarked", {
        msg: `Node ${node} is back, and didn't reboot. Marked ${unmarked} of its pods as ready`,
        node,
        unmarked,
      });
    }
    if (!lacksAnswer || followed.hasExplained) return;
    followed.hasExplained = true;
    log.info("downNodePodsLeftMarked", {
      msg:
        `Node ${node} is no longer down, but its speaker doesn't answer, so its pods wait for ` +
        "the kubelet. If the node didn't reboot, allow TCP connections from the controller to " +
        "the metrics port of the speakers",
      node,
    });
  }
}
