/** Says in an event on the Node that it announces VIPs despite its exclusion label. */
import { type EventRecorder, referenceTo } from "../../lib/kube/event-recorder.ts";
import type { Informer } from "../../lib/kube/informer.ts";
import { type Node, nodes } from "../../lib/kube/objects.ts";
import { EXCLUDE_LABEL, isExcluded } from "../../lib/placement/exclusion-label.ts";
import type { BgpView } from "../peering/bgp-announcer.ts";

const MESSAGE =
  `Herald ignores the empty label ${EXCLUDE_LABEL}, because the cluster has only control plane ` +
  "nodes. When the first worker joins, it takes all VIPs, and they are unreachable until its " +
  "speaker runs. Before you add any node, set the label to false to keep this one in use.";

export class ExclusionNotice {
  readonly #recorder: Pick<EventRecorder, "event">;
  readonly #nodes: Pick<Informer<Node>, "get">;
  #isIgnored = false;

  constructor(recorder: Pick<EventRecorder, "event">, nodes: Pick<Informer<Node>, "get">) {
    this.#recorder = recorder;
    this.#nodes = nodes;
  }

  /** Records the event if the label is ignored now, and wasn't at the last call. */
  review(view: Pick<BgpView, "node" | "options"> | undefined): void {
    if (view === undefined) return;
    const { node, options } = view;
    const wasIgnored = this.#isIgnored;
    this.#isIgnored =
      !isExcluded(node.labels, options) &&
      isExcluded(node.labels, { ...options, isControlPlaneOnly: false });
    const object = this.#nodes.get(node.name);
    if (wasIgnored || !this.#isIgnored || object === undefined) return;
    this.#recorder.event(referenceTo(nodes, object), {
      type: "Normal",
      reason: "ExclusionLabelIgnored",
      message: MESSAGE,
    });
  }
}
