/**
 * An index of the objects of one kind by their Service. The objects are those of the informer's
 * cache, not copies.
 */
import { type Change } from "./informer.ts";
import { keyOf, type KubeObject } from "./objects.ts";

export class ObjectsByService<T extends KubeObject> {
  readonly #serviceOf: (object: T) => string | undefined;
  readonly #objects = new Map<string, Map<string, T>>();

  /** @param serviceOf "namespace/name" of the Service that an object belongs to */
  constructor(serviceOf: (object: T) => string | undefined) {
    this.#serviceOf = serviceOf;
  }

  /** Number of Services with an object. */
  get size(): number {
    return this.#objects.size;
  }

  services(): Iterable<string> {
    return this.#objects.keys();
  }

  of(service: string): readonly T[] {
    return [...(this.#objects.get(service)?.values() ?? [])];
  }

  /** Takes a change of the informer. Returns the Services that it concerns. */
  apply({ kind, object, previous }: Change<T>): string[] {
    const before = previous === undefined ? undefined : this.#serviceOf(previous);
    const after = kind === "deleted" ? undefined : this.#serviceOf(object);
    const key = keyOf(object);
    if (before !== undefined && before !== after) this.#drop(before, key);
    if (after !== undefined) {
      const own = this.#objects.get(after) ?? new Map<string, T>();
      this.#objects.set(after, own.set(key, object));
    }
    return [...new Set([before, after])].filter((service) => service !== undefined);
  }

  #drop(service: string, key: string): void {
    const own = this.#objects.get(service);
    own?.delete(key);
    if (own?.size === 0) this.#objects.delete(service);
  }
}
