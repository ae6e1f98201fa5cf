/**
 * Marks the pods of a node that is down as not ready, and remembers what has happened to each of
 * them during the outage. The ReadinessRestorer undoes the marks.
 */
import type { Counter } from "@prometheus-io/client";
import type { KubeDependencies } from "../../lib/kube/dependencies.ts";
import { type EventRecorder, referenceTo } from "../../lib/kube/event-recorder.ts";
import { type Node, type Pod, pods } from "../../lib/kube/objects.ts";
import { isNotReady } from "../../lib/placement/object-info.ts";
import { rfc3339Seconds } from "../../lib/runtime/clock.ts";
import type { SpeakerProcess } from "../../lib/status/speaker-status.ts";
import { listOf } from "../../lib/wording.ts";
import { addressesOf } from "./kubelet-probe.ts";
import { nameOf } from "./node-states.ts";
import { PodOwners } from "./pod-owners.ts";
import {
  forEachPod,
  hasReadyCondition,
  markOf,
  nodeDownMessage,
  markPodNotReady,
  NODE_DOWN,
  readPod,
  wasMarkedReadyAgain,
} from "./pod-readiness.ts";
import {
  interleaveNamespaces,
  type PodOnNode,
  selectPodsToMarkNotReady,
  type Selection,
  type SelectionInput,
} from "./pod-selection.ts";
import type { ReadinessRestorer } from "./readiness-restorer.ts";
import type { SliceFollower } from "./slice-follower.ts";

/** The maximum number of Services that one log line names. */
const MAX_NAMES = 10;

/**
 * Why pods stay ready although their node is down, and what the user can do. Each text ends the
 * message of the log event downNodePodsLeftReady.
 */
export const WHY_READY = {
  noPolicy:
    "the cluster doesn't enforce Herald's ValidatingAdmissionPolicy. " +
    "Check that the policy exists, that the cluster uses RBAC, " +
    "and that the controller isn't an administrator",
  otherOwner: "some belong to no ReplicaSet, and aren't current pods of a DaemonSet",
  stateful: "these Services bind each client to one pod",
  localOverBgp:
    "these Services have the policy Local, " +
    "so marking their pods would make the node withdraw their BGP routes when it returns",
  noPodElsewhere: "the traffic of these Services reaches no ready pod on another node",
  liveKubelet: "its kubelet still runs, and has made them ready again. Check the node's network",
} as const;

/** The dependencies of a `PodMarker`. */
export interface PodMarkerOptions extends KubeDependencies {
  readonly recorder: Pick<EventRecorder, "event">;
  readonly slices: SliceFollower;
  readonly restorer: ReadinessRestorer;
  /** Counts the pods that are marked. */
  readonly markedTotal: Counter;
  /** Whether the node is down. The answer can change at each `await`, when a report ends. */
  readonly isDown: (node: string) => boolean;
}

/**
 * What has happened to each pod of a node since the node last fell silent. The keys are from
 * `idOf`.
 *
 * - `markedNotReady`: a replica of the controller has marked the pod as not ready.
 * - `revertedByKubelet`: after that, the kubelet has made the pod ready again.
 * - `exemptForOwner`: the pod stays ready, because its owner, such as a database's operator, might
 *   react in a way that Herald can't undo.
 */
type Outage = Map<string, "markedNotReady" | "revertedByKubelet" | "exemptForOwner">;

/** Takes the pods of nodes that are down out of their Services. */
export class PodMarker {
  readonly #options: PodMarkerOptions;
  /** By name of a node that is down: what has happened to its pods. */
  readonly #outages = new Map<string, Outage>();
  /** By name of a node: why its pods stay ready, as last logged. Each reason is logged once. */
  readonly #loggedReasons = new Map<string, string>();

  constructor(options: PodMarkerOptions) {
    this.#options = options;
  }

  /** Whether `markPods` has run for each of these nodes in its present outage. */
  hasHandled(nodes: ReadonlySet<string>): boolean {
    return nodes.isSubsetOf(this.#outages);
  }

  /** Forgets what happened to the node's pods in its last outage. */
  beginOutage(node: string): void {
    this.#outages.delete(node);
  }

  /** Forgets all other nodes than these. */
  keepOnly(nodes: ReadonlySet<string>): void {
    for (const byNode of [this.#outages, this.#loggedReasons]) {
      for (const node of byNode.keys()) if (!nodes.has(node)) byNode.delete(node);
    }
  }

  /** Warns that pods of a reported node stay ready, if there is a reason, and it's a new one. */
  logWhyPodsStayReady(node: string, why: string | undefined): void {
    if (why === undefined || this.#loggedReasons.get(node) === why) return;
    this.#loggedReasons.set(node, why);
    this.#options.log.warn("downNodePodsLeftReady", {
      msg: `Node ${node} is reported as down, but pods on it stay ready, because ${why}`,
      node,
    });
  }

  /**
   * Marks the pods of one node as not ready, except those that are exempt, and updates their
   * EndpointSlices. Then it hands the node to the ReadinessRestorer, which waits for its return.
   *
   * @throws KubeError
   */
  async markPods(
    object: Node,
    input: SelectionInput,
    speaker: SpeakerProcess | undefined,
  ): Promise<void> {
    const { client, log, slices, restorer, isDown } = this.#options;
    const node = nameOf(object);
    // The outage may have ended during this pass. Store nothing then, or the next outage would
    // start with old state.
    if (!isDown(node)) return;
    const outage: Outage = this.#outages.get(node) ?? new Map();
    this.#outages.set(node, outage);
    const selection = selectPodsToMarkNotReady(node, input);
    // A pod needs no request if it must stay ready, or if its slice already shows it as not ready.
    const isSettled = (endpoint: PodOnNode): boolean => {
      const state = outage.get(idOf(endpoint));
      return state === "markedNotReady" ? !endpoint.isReady : state !== undefined;
    };
    const open = interleaveNamespaces(selection.allowed.filter((endpoint) => !isSettled(endpoint)));
    const owners = new PodOwners(client);
    const marked: Pod[] = [];
    let newlyMarked = 0;
    const errors = await forEachPod(open, async (endpoint) => {
      const id = idOf(endpoint);
      owners.prefetch(endpoint);
      const pod = await readPod(client, endpoint);
      if (pod === undefined) return;
      // An earlier pass, or another replica, has marked the pod already.
      if (markOf(pod) !== undefined) {
        outage.set(id, "markedNotReady");
        marked.push(pod);
        return;
      }
      if (!hasReadyCondition(pod)) return;
      // If Herald has marked the pod as not ready and hasn't undone that, its kubelet has. That
      // kubelet is alive, so the pod stays ready for the rest of the outage.
      if (outage.get(id) === "markedNotReady" && !wasMarkedReadyAgain(pod)) {
        outage.set(id, "revertedByKubelet");
        return;
      }
      if (!(await owners.allowMarkingNotReady(pod))) {
        outage.set(id, "exemptForOwner");
        return;
      }
      // Forget an earlier marking that Herald has undone, because the new one may not happen.
      outage.delete(id);
      if (!isDown(node)) return;
      if (!(await this.#markPodNotReady(pod, nodeDownMessage(node, speaker?.id)))) return;
      newlyMarked += 1;
      outage.set(id, "markedNotReady");
      marked.push(pod);
    });
    if (newlyMarked > 0) {
      const msg = `Node ${node} is down. Marked ${newlyMarked} of its pods as not ready`;
      log.info("downNodePodsMarked", { msg, node, marked: newlyMarked });
    }
    this.logWhyPodsStayReady(node, whyPodsStay(outage, selection));
    try {
      await slices.updateEndpoints(marked, { ready: false });
    } finally {
      // This comes last, so that the restorer sees every pod that this pass has changed.
      const mayHaveExemptPodNotReady = selection.exempt.some(
        (endpoint) => !endpoint.isReady || outage.get(idOf(endpoint)) === "markedNotReady",
      );
      const target = { name: node, addresses: addressesOf(object), speaker };
      if (!isNotReady(object)) restorer.follow({ ...target, mayHaveExemptPodNotReady });
    }
    if (errors.length > 0) throw errors[0];
  }

  /**
   * Marks one pod as not ready, with an event. Returns false if it has changed since it was read.
   *
   * @throws KubeError
   */
  async #markPodNotReady(pod: Pod, message: string): Promise<boolean> {
    const { client, clock, recorder, markedTotal } = this.#options;
    const at = rfc3339Seconds(clock.wallMs());
    if (!(await markPodNotReady(client, pod, { message, at }))) return false;
    markedTotal.inc();
    recorder.event(referenceTo(pods, pod), { type: "Warning", reason: NODE_DOWN, message });
    return true;
  }
}

/** Why pods of a node that is down stay ready. Undefined if no pod that gets traffic does. */
function whyPodsStay(outage: Outage, selection: Selection): string | undefined {
  const states = new Set(outage.values());
  if (states.has("revertedByKubelet")) return WHY_READY.liveKubelet;
  const reasons = [
    ...(states.has("exemptForOwner") ? [WHY_READY.otherOwner] : []),
    ...aboutServices(WHY_READY.stateful, selection.stateful),
    ...aboutServices(WHY_READY.localOverBgp, selection.localOverBgp),
    ...aboutServices(WHY_READY.noPodElsewhere, selection.withoutReadyPodElsewhere),
  ];
  return reasons.length === 0 ? undefined : reasons.join("; and ");
}

/** The text with the names of the Services, as one reason. No reason if there are no Services. */
function aboutServices(text: string, services: readonly string[]): string[] {
  return services.length === 0 ? [] : [`${text}: ${listOf(services, MAX_NAMES)}`];
}

/**
 * The key of a pod in an `Outage`. It includes the namespace, so that a forged slice can't affect a
 * pod of another namespace by its UID.
 */
function idOf({ namespace, uid }: PodOnNode): string {
  return `${namespace}/${uid}`;
}
