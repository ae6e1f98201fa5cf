/**
 * The speaker's events on Services. They have MetalLB's texts, because scripts read the leader from
 * them.
 */
import { type EventRecorder, referenceTo } from "../../../lib/kube/event-recorder.ts";
import type { Informer } from "../../../lib/kube/informer.ts";
import { type EventBody, services } from "../../../lib/kube/objects.ts";
import type { SpeakerService } from "../../../lib/kube/strip.ts";

/** Writes events about Services ("namespace/name") on behalf of one node. */
export class ServiceEvents {
  readonly #recorder: Pick<EventRecorder, "event">;
  readonly #node: string;
  readonly #services: Pick<Informer<SpeakerService>, "get">;

  constructor(
    recorder: Pick<EventRecorder, "event">,
    node: string,
    services: Pick<Informer<SpeakerService>, "get">,
  ) {
    this.#recorder = recorder;
    this.#node = node;
    this.#services = services;
  }

  /**
   * Records that the node has started to announce the Service. Add nothing to the message, because
   * programs that route floating IPs accept only this exact text. They follow the last event, so
   * one that had to wait for the API server is written only if `stillAnnounces`.
   */
  nodeAssigned(key: string, protocol: "layer2" | "bgp", stillAnnounces?: () => boolean): void {
    const node = JSON.stringify(this.#node);
    const message = `announcing from node ${node} with protocol "${protocol}"`;
    this.#record(key, { type: "Normal", reason: "nodeAssigned", message }, stillAnnounces);
  }

  /** Records that the node should announce the Service, but has no usable interface. */
  announceFailed(key: string, wanted: readonly string[] | "all"): void {
    const which =
      wanted === "all"
        ? "no interface can announce"
        : `none of the interfaces ${JSON.stringify(wanted)} can announce`;
    this.#record(key, {
      type: "Warning",
      reason: "announceFailed",
      message:
        `cannot announce from node ${JSON.stringify(this.#node)} with protocol "layer2": ` +
        `${which} there`,
    });
  }

  #record(key: string, event: EventBody, isStillTrue?: () => boolean): void {
    const service = this.#services.get(key);
    if (service === undefined) return;
    this.#recorder.event(referenceTo(services, service), event, isStillTrue);
  }
}
