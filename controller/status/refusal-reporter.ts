/** Tells the user why the API server refuses to update the status of a Service. */

import { isConflict, KubeError } from "../../lib/kube/client.ts";
import {
  type EventRecorder,
  referenceTo,
  REPEAT_WINDOW_MS,
} from "../../lib/kube/event-recorder.ts";
import type { Informer } from "../../lib/kube/informer.ts";
import { keyOf, type Service, services } from "../../lib/kube/objects.ts";
import type { CachedService } from "../../lib/kube/strip.ts";
import type { Clock, Timer } from "../../lib/runtime/clock.ts";
import { shorten } from "../../lib/shorten.ts";
import { warningOf } from "../../lib/status/network-faults.ts";
import {
  deniedBy,
  describeRefusedStatus,
  isTooLarge,
  type RefusedService,
} from "../../lib/status/refused-services.ts";

/** The CRD's limit on listed Services. The others get only an event. */
const MAX_LISTED = 100;
/** The API server's message is truncated, so that the advice also fits into an event's 1 kB. */
const MAX_MESSAGE_LENGTH = 600;
/**
 * Time between two repeats of an event, which Kubernetes would otherwise delete after an hour. With
 * a longer time, a repeat would create a new event instead of raising a count. Retries can't do the
 * repeating: among many failing Services, each can wait hours for its turn.
 */
const REPEAT_MS = REPEAT_WINDOW_MS - 60_000;

/** The part of a Service's status that a write changes. Each can be refused on its own. */
type StatusPart = "addresses" | "announced";

/** The dependencies of a `RefusalReporter`. */
export interface RefusalReporterOptions {
  readonly clock: Clock;
  readonly recorder: Pick<EventRecorder, "event">;
  readonly services: Informer<CachedService>;
  /** Called with the refused Services whenever they may have changed. */
  readonly onChange: (refused: readonly RefusedService[]) => void;
}

interface Refusal {
  /** The API server's last message for each refused part. Only the first part is reported. */
  readonly messages: Map<StatusPart, string>;
  repeat?: Timer;
}

/** Keeps an event on each Service whose status is refused, and lists these Services. */
export class RefusalReporter {
  readonly #options: RefusalReporterOptions;
  readonly #refusals = new Map<string, Refusal>();
  #isStopped = false;

  constructor(options: RefusalReporterOptions) {
    this.#options = options;
    options.services.listen({
      onChange: ({ kind, object }) => {
        if (kind === "deleted") this.clear(keyOf(object), "addresses", "announced");
      },
    });
  }

  /** Records the outcome of a status write, and passes its result or its error on. */
  async track<T>(service: Service, part: StatusPart, write: Promise<T>): Promise<T> {
    try {
      const result = await write;
      this.clear(keyOf(service), part);
      return result;
    } catch (error) {
      if (isRefusal(error)) this.#refused(service, part, error);
      else if (!isConflict(error)) this.clear(keyOf(service), part);
      throw error;
    }
  }

  /** Ends the refusal of these parts of a Service's status. Call it when they need no write. */
  clear(key: string, ...parts: StatusPart[]): void {
    const refusal = this.#refusals.get(key);
    if (refusal === undefined) return;
    for (const part of parts) refusal.messages.delete(part);
    if (refusal.messages.size === 0) {
      refusal.repeat?.cancel();
      this.#refusals.delete(key);
    }
    this.#publish();
  }

  stop(): void {
    this.#isStopped = true;
    for (const { repeat } of this.#refusals.values()) repeat?.cancel();
  }

  #refused(service: Service, part: StatusPart, { message }: KubeError): void {
    const key = keyOf(service);
    const isDeleted = this.#options.services.get(key)?.metadata.uid !== service.metadata.uid;
    if (this.#isStopped || isDeleted) return;
    const refusal: Refusal = this.#refusals.get(key) ?? { messages: new Map() };
    const before = deniedBy(messageOf(refusal));
    const oneLine = message.replaceAll(/[\s\p{C}]+/gu, " ").trim();
    refusal.messages.set(part, shorten(oneLine, MAX_MESSAGE_LENGTH));
    // A new text alone causes no event, because a webhook can word each refusal differently.
    const isNew = !this.#refusals.has(key) || deniedBy(messageOf(refusal)) !== before;
    this.#refusals.set(key, refusal);
    if (isNew) this.#record(service, refusal);
    this.#publish();
  }

  #record(service: Service, refusal: Refusal): void {
    const { clock, recorder } = this.#options;
    const warning = warningOf(describeRefusedStatus(messageOf(refusal)));
    recorder.event(referenceTo(services, service), warning);
    refusal.repeat?.cancel();
    refusal.repeat = clock.after(REPEAT_MS, () => this.#record(service, refusal));
  }

  #publish(): void {
    const listed = [...this.#refusals.entries().take(MAX_LISTED)];
    this.#options.onChange(
      listed.map(([service, each]) => ({ service, message: messageOf(each) })),
    );
  }
}

function messageOf({ messages: [first] }: Refusal): string {
  return first?.[1] ?? "";
}

/**
 * Whether admission has denied the request, or its result is invalid or too large. A webhook can
 * deny with any HTTP status. The two messages that don't count are those of an API server that is
 * starting.
 */
function isRefusal(error: unknown): error is KubeError {
  if (!(error instanceof KubeError)) return false;
  if (deniedBy(error.message) !== undefined || isTooLarge(error.message)) return true;
  const mayBeStarting = /cannot patch resource|not yet ready to handle/.test(error.message);
  return [400, 403, 422].includes(error.code) && !mayBeStarting;
}
