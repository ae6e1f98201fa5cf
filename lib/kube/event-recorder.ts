/**
 * Writes Kubernetes events in the background. `kubectl describe` shows them, but nothing may wait
 * for them: the queue is bounded, and events are written one at a time.
 */

import { dropOldest } from "../drop-oldest.ts";
import { type Clock, rfc3339Seconds, sleep } from "../runtime/clock.ts";
import type { Logger } from "../runtime/log.ts";
import type { Random } from "../runtime/random.ts";
import { shorten } from "../shorten.ts";
import { RetryBackoff } from "./backoff.ts";
import { isConflict, isNotFound, isOutage, isThrottled, type KubeClient } from "./client.ts";
import {
  apiVersionOf,
  type CoreEvent,
  type EventBody,
  events,
  type KubeObject,
  type ResourceType,
} from "./objects.ts";

/** The object that an event is about. */
export type ObjectReference = CoreEvent["involvedObject"] & { kind: string; name: string };

/** The client of an `EventRecorder`, and the source that its events name. */
export interface EventRecorderOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** `source.component`, e.g. "metallb-controller". */
  readonly component: string;
  /** `source.host`: the name of the node or pod. */
  readonly host?: string | undefined;
  /** Each write waits for this, so that more urgent work can come first. */
  readonly turn?: () => Promise<void>;
}

/**
 * The maximum number of events that wait to be written. Further ones are dropped. It bounds the
 * memory during an outage of the API server, and must leave room for a burst with an event for each
 * Service.
 */
export const MAX_QUEUED_EVENTS = 10_000;
/**
 * Size of the LRU cache that counts repeated events, as in client-go. The repeat of a forgotten
 * event creates a new object instead of raising a count.
 */
const MAX_REMEMBERED_EVENTS = 4_096;
/**
 * A repeat within this time raises the count of the first event (milliseconds). It must stay below
 * the hour after which Kubernetes deletes an event, and above the intervals at which Herald repeats
 * events.
 */
export const REPEAT_WINDOW_MS = 600_000;
/**
 * How many events with the same object and reason can be recorded in a burst. This and the refill
 * time are the numbers of client-go's spam filter. Hosts on the network and tenants can cause
 * events, and must not be able to fill etcd with them.
 */
export const EVENT_BURST = 25;
/** After a burst, one event with the same object and reason is recorded in this time. */
export const EVENT_REFILL_MS = 300_000;
/**
 * The maximum number of token buckets in memory. Each object and reason has its own. A bucket that
 * is dropped starts full again, so too low a limit lets more events through.
 */
const MAX_BUCKETS = 20_000;
/** Longer messages are truncated. Kubernetes' events.k8s.io API limits a note to 1 kB. */
const MAX_MESSAGE_LENGTH = 1_024;
/** Shortest time between two attempts while the API server fails (milliseconds). */
const RETRY_MS = 1_000;
/** Dropped events cause a warning at most this often (milliseconds). */
const WARN_MS = 3_600_000;

/** What is remembered of an event, to count its repeats. */
interface Entry {
  readonly name: string;
  readonly firstTimestamp: string;
  count: number;
  repeatedMs: number;
  isCreated: boolean;
  isStillTrue?: (() => boolean) | undefined;
}

/**
 * Records Kubernetes events. It counts repeats of an event and limits their rate, as client-go's
 * recorder does.
 */
export class EventRecorder {
  readonly #options: EventRecorderOptions;
  /**
   * The recent events, by object, type, reason, and message. The one whose last repeat is oldest
   * comes first.
   */
  readonly #entries = new Map<string, Entry>();
  /** The events to write, as the API server should have them. */
  readonly #queue = new Map<Entry, CoreEvent>();
  /** By object and reason: when its token bucket is full again. The oldest entry is first. */
  readonly #fullAt = new Map<string, number>();
  #writing: Promise<void> | undefined;
  #warnAt = 0;

  constructor(options: EventRecorderOptions) {
    this.#options = options;
  }

  /**
   * Records an event; `reference` comes from `referenceTo`.
   *
   * @param isStillTrue for an event that readers take for the present state. It's dropped if this
   *   returns false before the write, which can be long after the call
   */
  event(
    reference: ObjectReference,
    { type, reason, message }: EventBody,
    isStillTrue?: () => boolean,
  ): void {
    const { clock } = this.#options;
    const subject = JSON.stringify([
      reference.kind,
      reference.namespace,
      reference.name,
      reference.uid,
      reason,
    ]);
    if (!this.#spendToken(subject)) return;
    const body = { type, reason, message: shorten(message, MAX_MESSAGE_LENGTH) };
    const key = `${subject} ${type} ${body.message}`;
    let entry = this.#entries.get(key);
    if (entry === undefined || clock.now() - entry.repeatedMs > REPEAT_WINDOW_MS) {
      entry = this.#newEntry(reference);
    }
    entry.count += 1;
    entry.isStillTrue = isStillTrue;
    entry.repeatedMs = clock.now();
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    dropOldest(this.#entries, MAX_REMEMBERED_EVENTS);
    if (this.#queue.size < MAX_QUEUED_EVENTS || this.#queue.has(entry)) {
      this.#queue.set(entry, this.#eventOf(entry, reference, body));
    }
    this.#writing ??= this.#writeAll();
  }

  /** Resolves when all events have been written or dropped. During an outage that may take long. */
  async flush(): Promise<void> {
    await this.#writing;
  }

  /** Takes a token from the bucket of an object and reason. Returns false if it's empty. */
  #spendToken(subject: string): boolean {
    const now = this.#options.clock.now();
    const fullAt = Math.max(now, this.#fullAt.get(subject) ?? now) + EVENT_REFILL_MS;
    if (fullAt > now + EVENT_BURST * EVENT_REFILL_MS) return false;
    this.#fullAt.delete(subject);
    this.#fullAt.set(subject, fullAt);
    dropOldest(this.#fullAt, MAX_BUCKETS);
    return true;
  }

  #newEntry({ name }: ObjectReference): Entry {
    const { clock, random } = this.#options;
    const suffix = Math.floor(random.next() * 2 ** 48)
      .toString(16)
      .padStart(12, "0");
    return {
      // A part of a name must not end with a dot or a dash.
      name: `${name.slice(0, 200).replace(/[.-]+$/, "")}.${suffix}`,
      firstTimestamp: rfc3339Seconds(clock.wallMs()),
      count: 0,
      repeatedMs: 0,
      isCreated: false,
    };
  }

  #eventOf(
    { name, firstTimestamp, count }: Entry,
    reference: ObjectReference,
    body: EventBody,
  ): CoreEvent {
    const { clock, component, host } = this.#options;
    return {
      apiVersion: "v1",
      kind: "Event",
      metadata: { namespace: reference.namespace ?? "default", name },
      involvedObject: reference,
      ...body,
      source: { component, ...(host === undefined ? {} : { host }) },
      firstTimestamp,
      lastTimestamp: rfc3339Seconds(clock.wallMs()),
      count,
      reportingComponent: component,
      ...(host === undefined ? {} : { reportingInstance: host }),
    };
  }

  async #writeAll(): Promise<void> {
    // Yield first, so that repeats that are recorded right after each other result in one write.
    await Promise.resolve();
    const { clock, turn } = this.#options;
    const retries = new RetryBackoff(clock, RETRY_MS);
    for (const [entry, event] of this.#queue) {
      this.#queue.delete(entry);
      await turn?.();
      if (entry.isStillTrue?.() === false) continue;
      try {
        await this.#write(entry, event);
        retries.succeeded();
      } catch (error) {
        // A failed event goes to the end of the queue, so that an event that always fails doesn't
        // block the others.
        if (!this.#queue.has(entry)) this.#queue.set(entry, event);
        await sleep(clock, retries.failed(error));
      }
    }
    this.#writing = undefined;
  }

  /**
   * Writes one event, or drops it if the API server rejects it.
   *
   * @throws KubeError if a later attempt can succeed
   */
  async #write(entry: Entry, event: CoreEvent): Promise<void> {
    const { client, clock, log } = this.#options;
    const { metadata, count, lastTimestamp } = event;
    try {
      if (entry.isCreated) await client.patch(events, metadata, { count, lastTimestamp });
      else await client.create(events, event);
      entry.isCreated = true;
    } catch (error) {
      if (isOutage(error) || isThrottled(error)) throw error;
      // An earlier attempt created the event, and its response was lost.
      if (isConflict(error)) {
        entry.isCreated = true;
        return;
      }
      // The API server deletes events after an hour; then a repeat creates the event again.
      if (isNotFound(error) && entry.isCreated) {
        entry.isCreated = false;
        return this.#write(entry, event);
      }
      const isDue = clock.now() >= this.#warnAt;
      if (isDue) this.#warnAt = clock.now() + WARN_MS;
      log[isDue ? "warn" : "debug"]("eventDropped", {
        msg: "Couldn't record a Kubernetes event",
        reason: event.reason,
        object: event.involvedObject.name,
        error,
      });
    }
  }
}

/** The reference to an object, for `EventRecorder.event`. */
export function referenceTo<T extends KubeObject>(
  type: ResourceType<T>,
  object: T,
): ObjectReference {
  const { namespace, name, uid, resourceVersion } = object.metadata;
  return {
    apiVersion: apiVersionOf(type),
    kind: type.kind,
    name,
    ...(namespace === undefined ? {} : { namespace }),
    ...(uid === undefined ? {} : { uid }),
    ...(resourceVersion === undefined ? {} : { resourceVersion }),
  };
}
