/**
 * The IPAddressPool and the L2Advertisement of the Helm value `layer2Addresses`. Helm can't create
 * them, because it refuses objects whose CRD comes in the same release.
 *
 * An annotation stores the spec that the controller last applied. The controller writes an object
 * only if it's missing, or if the value has changed. So a user's edit stays, and no other program
 * has to fight for a field. The objects have no owner, and nothing deletes them.
 */
import { LAST_APPLIED_SPEC, LAYER2_ADDRESSES_NAME } from "../../lib/config/annotations.ts";
import { VALID } from "../../lib/config/check-each.ts";
import { messageOf } from "../../lib/error-message.ts";
import { CorrectionBackoff } from "../../lib/kube/backoff.ts";
import { isConflict, isUnanswered } from "../../lib/kube/client.ts";
import type { KubeDependencies } from "../../lib/kube/dependencies.ts";
import { type EventRecorder, referenceTo } from "../../lib/kube/event-recorder.ts";
import { Informer } from "../../lib/kube/informer.ts";
import {
  apiVersionOf,
  type Condition,
  type CustomResource,
  ipAddressPools,
  l2Advertisements,
  type ResourceType,
} from "../../lib/kube/objects.ts";
import { type WorkResult, WorkQueue } from "../../lib/kube/work-queue.ts";

/** Name of both objects. The chart's Role allows no other. */
const NAME = LAYER2_ADDRESSES_NAME;
const KEY = "layer2Addresses";
/**
 * Changes within this time are handled once. A deleted or edited object stays wrong for at least
 * this long, and a shorter time speeds up a write loop with a program that edits it.
 */
const GATHER_MS = 1_000;

/** The dependencies of `Layer2Addresses`, and the ranges from the Helm value. */
export interface Layer2AddressesOptions extends KubeDependencies {
  readonly recorder: Pick<EventRecorder, "event">;
  /** IP ranges, as in the spec of a pool. */
  readonly addresses: readonly string[];
  /** Called with the reasons why the value isn't applied. None means that it is. */
  readonly report: (errors: readonly string[]) => void;
}

interface Target {
  readonly type: ResourceType<CustomResource>;
  readonly spec: object;
  readonly informer: Informer<CustomResource>;
}

/** Creates and updates the pool and the L2Advertisement for the Helm value `layer2Addresses`. */
export class Layer2Addresses {
  readonly #options: Layer2AddressesOptions;
  readonly #queue: WorkQueue;
  readonly #corrections: CorrectionBackoff;
  readonly #pool: Target;
  /**
   * The two objects, in the order of writing. The pool comes first: if someone else's pool has the
   * same name, Herald stops there, and never announces that pool.
   */
  readonly #targets: readonly Target[];
  /** The last warning, which isn't repeated. */
  #warning: string | undefined;
  #isStopped = false;

  constructor(options: Layer2AddressesOptions) {
    const { clock, addresses } = options;
    this.#options = options;
    this.#queue = new WorkQueue({ ...options, name: KEY, baseBackoffMs: 1_000 });
    this.#corrections = new CorrectionBackoff(clock, 0);
    this.#pool = this.#target(ipAddressPools, { addresses });
    this.#targets = [this.#pool, this.#target(l2Advertisements, { ipAddressPools: [NAME] })];
  }

  /** Starts to follow and write the objects. Does nothing after `stop`. Call it once. */
  async start(): Promise<void> {
    if (this.#isStopped) return;
    for (const { informer } of this.#targets) informer.start();
    await Promise.all(this.#targets.map(({ informer }) => informer.whenSynced()));
    this.#queue.run(() => this.#reconcile());
    this.#queue.add(KEY);
  }

  /** Starts no new work. Resolves when all requests have ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    const informers = this.#targets.map(({ informer }) => informer.stop());
    await Promise.all([this.#queue.stop(), ...informers]);
  }

  #target(type: Target["type"], spec: object): Target {
    const informer = new Informer({
      ...this.#options,
      type,
      fieldSelector: `metadata.name=${NAME}`,
      // The informer's default transform would drop the annotation with the last applied spec.
      transform: (object) => object,
      onChange: () => this.#queue.addAfter(KEY, GATHER_MS),
    });
    return { type, spec, informer };
  }

  #stored({ informer }: Target): CustomResource | undefined {
    return informer.get(`${this.#options.namespace}/${NAME}`);
  }

  async #reconcile(): Promise<WorkResult> {
    for (const target of this.#targets) {
      const stored = this.#stored(target);
      const applied = stored?.metadata.annotations?.[LAST_APPLIED_SPEC];
      if (applied === JSON.stringify(target.spec)) continue;
      if (stored !== undefined && applied === undefined) {
        this.#reportNotApplied(target, describeForeign(target));
        return "done";
      }
      // Another program can keep deleting the object, or restoring an old copy of it.
      const ms = this.#corrections.waitMs(target.type.kind);
      if (ms > 0) return { kind: "retryAfter", ms };
      try {
        await this.#apply(target, stored);
      } catch (error) {
        const isTransient = isUnanswered(error) || isConflict(error);
        if (!isTransient) this.#reportNotApplied(target, describeRefusal(target, error));
        throw error;
      }
    }
    // `doctor` finds the errors of a pool by itself, so they need only an event.
    this.#options.report([]);
    this.#warn(this.#pool, describeInvalid(this.#stored(this.#pool)));
    return "done";
  }

  /**
   * Creates or updates one of the two objects with server-side apply.
   *
   * @throws KubeError
   */
  async #apply({ type, spec }: Target, stored: CustomResource | undefined): Promise<void> {
    const { client, log, namespace } = this.#options;
    const name = { namespace, name: NAME };
    const metadata = {
      ...name,
      annotations: { [LAST_APPLIED_SPEC]: JSON.stringify(spec) },
      resourceVersion: stored?.metadata.resourceVersion,
    };
    const object = { apiVersion: apiVersionOf(type), kind: type.kind, metadata, spec };
    // Don't force the write of an object that the cache lacks: someone else may just have created
    // it.
    const force = stored !== undefined;
    await client.patch(type, name, object, { type: "apply", fieldManager: KEY, force });
    this.#corrections.made(type.kind);
    log.info("layer2AddressesApplied", {
      msg: `Applied the Helm value layer2Addresses to the ${type.kind} ${NAME}`,
    });
  }

  #reportNotApplied(target: Target, message: string): void {
    this.#options.report([message]);
    this.#warn(target, message);
  }

  #warn(target: Target, message: string | undefined): void {
    const { log, recorder, namespace } = this.#options;
    const isNew = message !== this.#warning;
    this.#warning = message;
    if (message === undefined || !isNew) return;
    log.warn("layer2AddressesNotApplied", { msg: message });
    const object = this.#stored(target) ?? { metadata: { namespace, name: NAME } };
    const event = { type: "Warning", reason: "Layer2AddressesNotApplied", message } as const;
    recorder.event(referenceTo(target.type, object), event);
  }
}

function describeForeign({ type }: Target): string {
  const also = type === ipAddressPools ? ", also in its advertisements" : "";
  return (
    `The Helm value layer2Addresses needs the ${type.kind} ${NAME}, but someone else created ` +
    `one with that name, so Herald leaves it as it is. Give yours another name${also}, ` +
    "or remove the value"
  );
}

function describeRefusal({ type }: Target, error: unknown): string {
  return (
    `Couldn't apply the Helm value layer2Addresses to the ${type.kind} ${NAME}: ` +
    `${messageOf(error)}. The controller keeps trying. If the message names a range, correct ` +
    "it in the value"
  );
}

/** The warning for a pool whose current version has an error, such as an overlap, or undefined. */
function describeInvalid(pool: CustomResource | undefined): string | undefined {
  const { conditions } = (pool?.status ?? {}) as { readonly conditions?: readonly Condition[] };
  const valid = conditions?.find(({ type }) => type === VALID);
  const isCurrent = valid?.observedGeneration === pool?.metadata.generation;
  if (valid?.status !== "False" || !isCurrent) return undefined;
  return `The pool of the Helm value layer2Addresses has an error in ${valid.message}`;
}
