/**
 * The ConfigurationState of one program, as MetalLB's tools read it: whether the program accepts
 * the newest configuration, and if not, why.
 */
import { isDeepStrictEqual } from "node:util";
import { type Clock, rfc3339Seconds } from "../runtime/clock.ts";
import type { Logger } from "../runtime/log.ts";
import type { Random } from "../runtime/random.ts";
import { shorten } from "../shorten.ts";
import { CorrectionBackoff } from "./backoff.ts";
import { isForbidden, type KubeClient } from "./client.ts";
import { Informer } from "./informer.ts";
import { configurationStates, type CustomResource, type OwnerReference } from "./objects.ts";
import { WorkQueue } from "./work-queue.ts";

/** Longest summary, in characters. The API server takes 32,768, which is too long to read. */
const MAX_SUMMARY = 4_096;
/**
 * Shortest delay before an edited or deleted object is restored (milliseconds). It slows down a
 * write loop with another program that edits the object.
 */
const REWRITE_MS = 1_000;
/** Changes of the refused Services within this time become one write (milliseconds). */
const GATHER_MS = 1_000;
const KEY = "state";

/** Which ConfigurationState a `ConfigurationStateWriter` writes, and the client that it uses. */
export interface ConfigurationStateOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly namespace: string;
  /** Name of the object: `controller`, or `speaker-NODE`. */
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /**
   * The field manager, named as in MetalLB. The condition's type is this name followed by
   * "Valid".
   */
  readonly fieldManager: "poolReconciler" | "configReconciler";
  /** The program's Pod or its ReplicaSet, so that an uninstallation deletes the object. */
  readonly owner: () => Promise<OwnerReference | undefined>;
  /** The program's flags for `status.settings`, with undefined for those that aren't set. */
  readonly settings?: Readonly<Record<string, string | undefined>>;
}

interface Summary {
  readonly result: "Valid" | "Invalid";
  readonly errorSummary: string;
}

/** Writes the object by server-side apply, and again when it was deleted or edited. */
export class ConfigurationStateWriter {
  /** Watches the object. */
  readonly informer: Informer<CustomResource>;
  readonly #options: ConfigurationStateOptions;
  readonly #queue: WorkQueue;
  readonly #corrections: CorrectionBackoff;
  readonly #errors = new Map<string, readonly string[]>();
  #summary: Summary | undefined;
  /** Time of the last change between valid and invalid. */
  #sinceWallMs = 0;
  #hasWrittenSettings = false;
  #refusedServices: readonly object[] = [];

  constructor(options: ConfigurationStateOptions) {
    this.#options = options;
    const { client, clock, random, log, namespace, name } = options;
    this.#queue = new WorkQueue({ name: "configurationState", clock, random, log });
    this.#corrections = new CorrectionBackoff(clock, REWRITE_MS);
    this.informer = new Informer({
      client,
      clock,
      random,
      log,
      namespace,
      type: configurationStates,
      fieldSelector: `metadata.name=${name}`,
      // The default would drop the owner.
      transform: (object) => object,
      onChange: () => {
        if (this.#isWritten() && this.#areRefusalsWritten()) return;
        this.#queue.addAfter(KEY, this.#corrections.waitMs(KEY));
      },
    });
  }

  /**
   * Starts to watch the object, and to write it whenever it differs from what was reported. Call it
   * only once.
   */
  start(): void {
    this.informer.start();
    // A restart writes nothing when the object is right already.
    void this.informer.whenSynced().then(() =>
      this.#queue.run(async () => {
        this.#corrections.made(KEY);
        if (!this.#isWritten() || (await this.#lacksOwner())) await this.#write();
        await this.#writeSettings();
        if (!this.#areRefusalsWritten()) {
          await this.#merge({ refusedServices: this.#refusedServices });
        }
        return "done";
      }),
    );
  }

  async stop(): Promise<void> {
    await Promise.all([this.informer.stop(), this.#queue.stop()]);
  }

  /**
   * Sets the errors of one part of the newest configuration, one sentence each. The errors of other
   * parts stay. Returns the result for the whole configuration.
   */
  report(ofPart: readonly string[], part = ""): Summary["result"] {
    this.#errors.set(part, ofPart);
    const errors = [...this.#errors.values()].flat();
    const result = errors.length === 0 ? "Valid" : "Invalid";
    const errorSummary = shorten(
      errors.map((error) => `configuration error: ${error}`).join("\n"),
      MAX_SUMMARY,
    );
    // Don't queue an unchanged result, or else each resync would end the backoff of a failing
    // write.
    if (errorSummary === this.#summary?.errorSummary) return result;
    if (this.#summary?.result !== result) this.#sinceWallMs = this.#options.clock.wallMs();
    this.#summary = { result, errorSummary };
    this.#queue.add(KEY);
    return result;
  }

  /** Sets `status.refusedServices`, which only the controller has. It starts empty. */
  reportRefusedServices(refused: readonly object[]): void {
    if (isDeepStrictEqual(refused, this.#refusedServices)) return;
    this.#refusedServices = refused;
    this.#queue.addAfter(KEY, GATHER_MS);
  }

  #areRefusalsWritten(): boolean {
    const stored = this.informer.list()[0]?.status as { refusedServices?: unknown } | undefined;
    return isDeepStrictEqual(stored?.refusedServices ?? [], this.#refusedServices);
  }

  /** Writes the object again if it has no owner. */
  ownerChanged(): void {
    this.#queue.add(KEY);
  }

  /** Whether the object exists without an owner, although one is known. */
  async #lacksOwner(): Promise<boolean> {
    const hasNone = this.informer
      .list()
      .some(({ metadata }) => metadata.ownerReferences === undefined);
    return hasNone && (await this.#options.owner()) !== undefined;
  }

  #isWritten(): boolean {
    const { namespace, name } = this.#options;
    const stored = this.informer.get(`${namespace}/${name}`)?.status as
      | Partial<Summary>
      | undefined;
    return (
      this.#summary === undefined ||
      (stored?.result === this.#summary.result &&
        stored.errorSummary === this.#summary.errorSummary)
    );
  }

  /**
   * Applies the object, and then its status.
   *
   * @throws KubeError
   */
  async #write(): Promise<void> {
    if (this.#summary === undefined) return;
    const { client, namespace, name, labels, fieldManager } = this.#options;
    const { result, errorSummary } = this.#summary;
    const isValid = result === "Valid";
    const condition = {
      type: `${fieldManager}Valid`,
      status: isValid ? "True" : "False",
      reason: isValid ? "Reconciled" : "ConfigurationError",
      message: errorSummary,
      lastTransitionTime: rfc3339Seconds(this.#sinceWallMs),
    };
    const owner = await this.#options.owner();
    const kind = { apiVersion: "metallb.io/v1beta1", kind: "ConfigurationState" };
    const apply = { type: "apply", fieldManager, force: true } as const;
    const metadata = {
      namespace,
      name,
      labels,
      ...(owner === undefined ? {} : { ownerReferences: [owner] }),
    };
    try {
      await client.patch(configurationStates, { namespace, name }, { ...kind, metadata }, apply);
    } catch (error) {
      // With the admission plugin OwnerReferencesPermissionEnforcement, only those who may delete
      // an object may change its owners. If Kubernetes deletes it with the former one, it's
      // created again.
      if (!isForbidden(error) || this.informer.list().length === 0) throw error;
    }
    await client.patch(
      configurationStates,
      { namespace, name },
      {
        ...kind,
        metadata: { namespace, name },
        status: { result, errorSummary, conditions: [condition] },
      },
      { ...apply, subresource: "status" },
    );
    // The apply may have created the object anew, without the settings.
    this.#hasWrittenSettings = false;
  }

  /**
   * Writes `status.settings` once, with a merge patch of its own. MetalLB's CRD lacks this field:
   * the API server would reject an apply, but only drops the field from a merge patch. That's also
   * why the patch isn't repeated while the field is missing.
   *
   * @throws KubeError
   */
  async #writeSettings(): Promise<void> {
    if (this.#summary === undefined || this.#hasWrittenSettings) return;
    const { namespace, name, settings = {} } = this.#options;
    const stored = this.informer.get(`${namespace}/${name}`)?.status as
      | Pick<ConfigurationStateOptions, "settings">
      | undefined;
    const entries = Object.entries(settings);

    if (entries.some(([key, value]) => stored?.settings?.[key] !== value)) {
      const fields = Object.fromEntries(entries.map(([key, value]) => [key, value ?? null]));
      await this.#merge({ settings: fields });
    }
    this.#hasWrittenSettings = true;
  }

  async #merge(status: object): Promise<void> {
    const { client, namespace, name } = this.#options;
    await client.patch(
      configurationStates,
      { namespace, name },
      { status },
      { type: "merge", subresource: "status" },
    );
  }
}
