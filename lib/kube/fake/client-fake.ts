/**
 * An API server in memory, for tests: resource versions, conflicts, the status subresource,
 * patches, and watches with history. It has no admission, defaults, validation, garbage collection,
 * or field ownership. It passes the tests in `test/apiserver/client-compliance.ts`.
 */
import { isDeepStrictEqual } from "node:util";
import {
  type KubeClient,
  KubeError,
  type ListOptions,
  type ObjectName,
  type PatchOptions,
  type WatchEvent,
  type WatchOptions,
} from "../client.ts";
import type { KubeObject, ResourceType } from "../objects.ts";
import { mergePatch, strategicMergePatch } from "./patch-fake.ts";
import { matchesList } from "./selectors-fake.ts";
import { FakeWatches } from "./watches-fake.ts";

/** The kind of a call to the API server. */
export type Verb = "get" | "list" | "watch" | "create" | "patch" | "delete";

/** The calls that `failNext` lets fail. A missing field matches every call. */
export interface Failure {
  readonly verb?: Verb;
  readonly plural?: string;
  /** How many matching calls fail; 1 by default. */
  readonly times?: number;
  readonly error: KubeError;
}

/** A recorded call. */
export interface Call {
  readonly verb: Verb;
  readonly plural: string;
  readonly name?: ObjectName;
  readonly body?: object;
  readonly options?: PatchOptions;
}

/** Kinds with a status subresource: their main endpoint ignores `status`. */
const withStatus = new Set([
  "services",
  "nodes",
  "pods",
  "namespaces",
  "deployments",
  "ipaddresspools",
  "servicel2statuses",
  "configurationstates",
  "servicebgpstatuses",
  "bgpsessionstates",
]);

/**
 * A `KubeClient` that keeps its objects in memory, and can inject faults. All objects are copied on
 * their way in and out.
 */
export class FakeKubeClient implements KubeClient {
  /** All calls so far, with those that failed. */
  readonly calls: Call[] = [];
  readonly #objects = new Map<string, Map<string, KubeObject>>();
  readonly #watches = new FakeWatches();
  readonly #failures: { readonly failure: Failure; left: number }[] = [];
  readonly #reviewers = new Map<string, (object: KubeObject) => KubeObject>();
  #version = 1;
  #serial = 0;
  #down = false;
  #hanging = false;

  /**
   * Creates or replaces an object with its status, without the rules of the API. Watches report it.
   * Returns the stored object.
   */
  put<T extends KubeObject>(type: ResourceType<T>, object: T): T {
    const existing = this.#table(type).get(keyOf(object.metadata));
    const stored = structuredClone(object);
    stored.metadata.uid ??= existing?.metadata.uid ?? this.#newUid();
    stored.metadata.creationTimestamp ??=
      existing?.metadata.creationTimestamp ?? "2026-01-01T00:00:00Z";
    return this.#store(type, stored);
  }

  /** The stored object, synchronously; undefined when there is none. */
  peek<T extends KubeObject>(type: ResourceType<T>, name: ObjectName): T | undefined {
    return structuredClone(this.#table(type).get(keyOf(name)));
  }

  /** The stored objects, synchronously, in the order of creation. */
  peekAll<T extends KubeObject>(type: ResourceType<T>): T[] {
    return structuredClone([...this.#table(type).values()]);
  }

  /** Removes an object, without the rules of the API. Watches report it. */
  remove<T extends KubeObject>(type: ResourceType<T>, name: ObjectName): void {
    const table = this.#table(type);
    const existing = table.get(keyOf(name));
    if (existing === undefined) return;
    table.delete(keyOf(name));
    this.#version += 1;
    const object = structuredClone(existing);
    object.metadata.resourceVersion = String(this.#version);
    this.#watches.record({
      version: this.#version,
      typeKey: typeKey(type),
      object,
      previous: existing,
      deleted: true,
    });
  }

  /** Makes the next calls that match `failure` reject with its error. */
  failNext(failure: Failure): void {
    this.#failures.push({ failure, left: failure.times ?? 1 });
  }

  /** Handles the creation of a review, such as a TokenReview. Nothing is stored. */
  onReview<T extends KubeObject>(type: ResourceType<T>, onReview: (review: T) => T): void {
    // Only objects of this type are created under its key.
    this.#reviewers.set(typeKey(type), (object) => onReview(object as T));
  }

  /**
   * Starts or ends an outage of the API server. During it, every call rejects with code 0. Open
   * watches end with that error.
   */
  outage(down: boolean): void {
    this.#down = down;
    if (down) this.#watches.end(unreachable());
  }

  /**
   * Starts or ends a time without responses, as after a cable is pulled. Calls reject with code 0,
   * and open watches stay silent. Afterwards those watches end, as when the client replaces its
   * connection.
   */
  hang(hanging: boolean): void {
    if (hanging) this.#watches.mute();
    else if (this.#hanging) this.#watches.endMuted(unreachable("Replaced"));
    this.#hanging = hanging;
  }

  /** Ends every open watch, without an error as at its timeout, or with one. */
  endWatches(error?: KubeError): void {
    this.#watches.end(error);
  }

  /** Deletes the history: a watch from an older version gets code 410. */
  compact(): void {
    this.#watches.compact(this.#version);
  }

  /** Sends a bookmark to every watch. */
  bookmark(): void {
    this.#watches.bookmark(String(this.#version));
  }

  /** Number of open watches. */
  get openWatches(): number {
    return this.#watches.open;
  }

  async get<T extends KubeObject>(type: ResourceType<T>, name: ObjectName): Promise<T> {
    await this.#enter({ verb: "get", plural: type.plural, name });
    return structuredClone(this.#find(type, name));
  }

  async list<T extends KubeObject>(
    type: ResourceType<T>,
    options: ListOptions = {},
  ): Promise<{ items: T[]; resourceVersion: string }> {
    await this.#enter({ verb: "list", plural: type.plural });
    const items = [...this.#table(type).values()]
      .filter((object) => matchesList(object, options))
      .map((object) => structuredClone(object));
    const { transform } = options;
    // `transform` keeps the type, as ListOptions promises.
    return {
      items: transform === undefined ? items : items.map((object) => transform(object) as T),
      resourceVersion: String(this.#version),
    };
  }

  async *watch<T extends KubeObject>(
    type: ResourceType<T>,
    options: WatchOptions,
  ): AsyncGenerator<WatchEvent<T>> {
    await this.#enter({ verb: "watch", plural: type.plural });
    const { transform } = options;
    for await (const event of this.#watches.events(typeKey(type), options)) {
      if (event.type === "BOOKMARK") {
        yield event;
      } else {
        const copy = structuredClone(event.object);
        // The cast is safe: this type's table has only objects of its shape, and `transform` keeps
        // that shape.
        yield { type: event.type, object: (transform === undefined ? copy : transform(copy)) as T };
      }
    }
  }

  async create<T extends KubeObject>(type: ResourceType<T>, object: T): Promise<T> {
    await this.#enter({
      verb: "create",
      plural: type.plural,
      name: nameOf(object),
      body: asJson(object),
    });
    const onReview = this.#reviewers.get(typeKey(type));
    // A reviewer returns an object of the type that it was registered for.
    if (onReview !== undefined) return structuredClone(onReview(asJson(object))) as T;
    return structuredClone(this.#create(type, asJson(object)));
  }

  async patch<T extends KubeObject>(
    type: ResourceType<T>,
    name: ObjectName,
    patch: object,
    options: PatchOptions = {},
  ): Promise<T> {
    await this.#enter({ verb: "patch", plural: type.plural, name, body: asJson(patch), options });
    if (options.type === "json" || options.dryRun === true) {
      throw new Error("the fake has no JSON patches and no dry runs: test with an API server");
    }
    const copy = asJson(patch);
    const existing = this.#table(type).get(keyOf(name));
    const mayCreate = options.type === "apply" && options.subresource === undefined;
    if (existing === undefined && mayCreate) {
      const fresh = copy as T;
      return structuredClone(
        this.#create(type, { ...fresh, metadata: { ...fresh.metadata, ...name } }),
      );
    }
    const found = this.#find(type, name);
    const isCustomResource = type.group.includes(".") && !type.group.endsWith("k8s.io");
    if (options.type === "strategic" && isCustomResource) {
      throw new KubeError({
        code: 415,
        reason: "UnsupportedMediaType",
        message: "custom resources take no strategic merge patch",
      });
    }
    const patched = (
      options.type === "strategic" ? strategicMergePatch(found, copy) : mergePatch(found, copy)
    ) as T;
    return structuredClone(
      this.#update(type, {
        existing: found,
        next: patched,
        status: options.subresource === "status",
      }),
    );
  }

  async delete<T extends KubeObject>(type: ResourceType<T>, name: ObjectName): Promise<void> {
    await this.#enter({ verb: "delete", plural: type.plural, name });
    this.#find(type, name);
    this.remove(type, name);
  }

  checkConnection(): void {}

  async probe(_timeoutMs: number): Promise<void> {
    await this.#reach();
  }

  async #reach(): Promise<void> {
    // No call is synchronous, as with a real server.
    await Promise.resolve();
    if (this.#down || this.#hanging) throw unreachable();
  }

  async #enter(call: Call): Promise<void> {
    this.calls.push(call);
    await this.#reach();
    const index = this.#failures.findIndex(
      ({ failure }) =>
        (failure.verb ?? call.verb) === call.verb &&
        (failure.plural ?? call.plural) === call.plural,
    );
    const hit = this.#failures[index];
    if (hit === undefined) return;
    hit.left -= 1;
    if (hit.left <= 0) this.#failures.splice(index, 1);
    throw hit.failure.error;
  }

  #table<T extends KubeObject>(type: ResourceType<T>): Map<string, T> {
    const key = typeKey(type);
    const table = this.#objects.get(key) ?? new Map<string, KubeObject>();
    this.#objects.set(key, table);
    // A table is only ever filled through its own type.
    return table as Map<string, T>;
  }

  #find<T extends KubeObject>(type: ResourceType<T>, name: ObjectName): T {
    const existing = this.#table(type).get(keyOf(name));
    if (existing === undefined) {
      throw new KubeError({
        code: 404,
        reason: "NotFound",
        message: `${type.plural} "${name.name}" not found`,
      });
    }
    return existing;
  }

  #newUid(): string {
    this.#serial += 1;
    return `00000000-0000-4000-8000-${String(this.#serial).padStart(12, "0")}`;
  }

  #create<T extends KubeObject>(type: ResourceType<T>, object: T): T {
    const stored = structuredClone(object);
    const { metadata } = stored;
    if (metadata.resourceVersion !== undefined) {
      throw new KubeError({
        code: 500,
        reason: "InternalError",
        message: "resourceVersion should not be set on objects to be created",
      });
    }
    const uid = this.#newUid();
    if (metadata.name === undefined || metadata.name === "") {
      if (metadata.generateName === undefined) {
        throw new KubeError({
          code: 422,
          reason: "Invalid",
          message: "name or generateName is required",
        });
      }
      metadata.name = `${metadata.generateName}${uid.slice(-5)}`;
    }
    if (this.#table(type).has(keyOf(metadata))) {
      throw new KubeError({
        code: 409,
        reason: "AlreadyExists",
        message: `${type.plural} "${metadata.name}" already exists`,
      });
    }
    Object.assign(metadata, { uid, creationTimestamp: "2026-01-01T00:00:00Z" });
    if (countsGenerations(type)) metadata.generation = 1;
    if (withStatus.has(type.plural)) delete (stored as { status?: unknown }).status;
    return this.#store(type, stored);
  }

  #update<T extends KubeObject>(
    type: ResourceType<T>,
    options: { existing: T; next: T; status: boolean },
  ): T {
    const { existing, next, status } = options;
    const expectedVersion = next.metadata.resourceVersion;
    if (expectedVersion !== undefined && expectedVersion !== existing.metadata.resourceVersion) {
      throw conflict(
        type,
        "the object has been modified; " +
          "please apply your changes to the latest version and try again",
      );
    }
    const before = existing as T & { spec?: unknown; status?: unknown };
    let merged = next as T & { spec?: unknown; status?: unknown };
    if (status) {
      // A custom resource's status endpoint changes nothing but the status; a built-in kind's takes
      // metadata as well.
      const kept =
        type.group === "metallb.io" ? { ...before } : { ...before, metadata: merged.metadata };
      merged = withField(kept, "status", merged.status);
    } else if (withStatus.has(type.plural)) {
      merged = withField(merged, "status", before.status);
    }
    const { uid, creationTimestamp, generation, resourceVersion } = existing.metadata;
    merged.metadata = {
      ...merged.metadata,
      ...(uid === undefined ? {} : { uid }),
      ...(creationTimestamp === undefined ? {} : { creationTimestamp }),
    };
    if (resourceVersion !== undefined) merged.metadata.resourceVersion = resourceVersion;
    if (countsGenerations(type)) {
      merged.metadata.generation =
        (generation ?? 1) + (isDeepStrictEqual(before.spec, merged.spec) ? 0 : 1);
    }
    // An update without a difference gets no new version, and no event.
    if (isDeepStrictEqual(existing, merged)) return existing;
    return this.#store(type, merged);
  }

  #store<T extends KubeObject>(type: ResourceType<T>, object: T): T {
    const table = this.#table(type);
    const previous = table.get(keyOf(object.metadata));
    this.#version += 1;
    object.metadata.resourceVersion = String(this.#version);
    table.set(keyOf(object.metadata), object);
    this.#watches.record({
      version: this.#version,
      typeKey: typeKey(type),
      object,
      previous,
      deleted: false,
    });
    return object;
  }
}

/** The object after a round trip through JSON, as the API server reads it. */
function asJson<T extends object>(object: T): T {
  return JSON.parse(JSON.stringify(object)) as T;
}

function withField<T extends object>(
  object: T & { status?: unknown },
  field: "status",
  value: unknown,
): T & { status?: unknown } {
  const copy = { ...object };
  if (value === undefined) delete copy[field];
  else copy[field] = value;
  return copy;
}

function countsGenerations(type: { group: string }): boolean {
  return type.group === "metallb.io" || type.group === "apps";
}

function typeKey(type: { group: string; plural: string }): string {
  return `${type.group}/${type.plural}`;
}

function keyOf(name: ObjectName): string {
  return name.namespace === undefined ? name.name : `${name.namespace}/${name.name}`;
}

function nameOf(object: KubeObject): ObjectName {
  const { namespace, name } = object.metadata;
  return namespace === undefined ? { name } : { namespace, name };
}

function conflict(type: { plural: string }, message: string): KubeError {
  return new KubeError({
    code: 409,
    reason: "Conflict",
    message: `Operation cannot be fulfilled on ${type.plural}: ${message}`,
  });
}

function unreachable(reason = "Unreachable"): KubeError {
  return new KubeError({ code: 0, reason, message: "the API server is down" });
}
