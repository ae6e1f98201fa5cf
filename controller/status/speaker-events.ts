/** Watches the events in which speakers report why a VIP has no leader. */
import { compareText } from "../../lib/compare-text.ts";
import { timeOf } from "../../lib/diagnosis/cluster/cluster-view.ts";
import { ANNOUNCE_FAILED } from "../../lib/diagnosis/reachability/leaderless.ts";
import { Informer, type InformerOptions } from "../../lib/kube/informer.ts";
import { ObjectsByService } from "../../lib/kube/objects-by-service.ts";
import { type CoreEvent, events } from "../../lib/kube/objects.ts";
import { ADDRESS_CONFLICT } from "../../lib/placement/address-conflict.ts";

type Connection = Pick<InformerOptions<CoreEvent>, "client" | "clock" | "random" | "log">;

export class SpeakerEvents {
  readonly informers: readonly Informer<CoreEvent>[];
  readonly #events = new ObjectsByService<CoreEvent>(serviceOf);
  /** When each Service last got a leader (RFC 3339). Earlier causes have ended. */
  readonly #electedAt = new Map<string, string>();

  /** @param onChange receives the Services ("namespace/name") whose events have changed */
  constructor(connection: Connection, onChange: (keys: readonly string[]) => void) {
    // A field selector can't name several values.
    this.informers = [ADDRESS_CONFLICT, ANNOUNCE_FAILED].map(
      (reason) =>
        new Informer({
          ...connection,
          type: events,
          fieldSelector: `reason=${reason}`,
          onChange: (change) => onChange(this.#events.apply(change)),
        }),
    );
  }

  elected(key: string, at: string): void {
    this.#electedAt.set(key, at);
  }

  forget(key: string): void {
    this.#electedAt.delete(key);
  }

  /** The Service's events since it last got a leader, the oldest first. */
  of(key: string): CoreEvent[] {
    const since = this.#electedAt.get(key) ?? "";
    return this.#events
      .of(key)
      .filter((event) => timeOf(event) >= since)
      .sort((a, b) => compareText(timeOf(a), timeOf(b)));
  }
}

/** Users can write events, too. They may not change the conditions in other namespaces. */
function serviceOf({ metadata, involvedObject }: CoreEvent): string | undefined {
  const { kind, namespace, name } = involvedObject;
  const isAllowed = kind === "Service" && namespace === metadata.namespace;
  return isAllowed ? `${namespace}/${name}` : undefined;
}
