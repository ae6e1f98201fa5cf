/** Finds the objects that belong to a Service, such as its EndpointSlices, without a search. */
import { type Change } from "./informer.ts";
import type { KubeObject } from "./objects.ts";

/**
 * An index of the objects of one kind by their Service. The objects are those of the informer's
 * cache, not copies.
 */
export class ObjectsByService<T extends KubeObject> {
  readonly #serviceOf: (object: T) => string | undefined;
  readonly #objects = new Map<string, T[]>();

  /**
   * Creates an empty index. `serviceOf` gives "namespace/name" of the Service that an object
   * belongs to.
   */
  constructor(serviceOf: (object: T) => string | undefined) {
    this.#serviceOf = serviceOf;
  }

  /** Number of Services with an object. */
  get size(): number {
    return this.#objects.size;
  }

  /** The objects of the Service with the key "namespace/name". */
  objectsOf(service: string): readonly T[] {
    return this.#objects.get(service) ?? [];
  }

  /** Applies an informer's change to the index. Returns the Services that the change affects. */
  apply({ kind, object, previous }: Change<T>): string[] {
    const before = previous === undefined ? undefined : this.#serviceOf(previous);
    const after = kind === "deleted" ? undefined : this.#serviceOf(object);
    if (before !== undefined) this.#drop(before, object);
    if (after !== undefined) this.#add(after, object);
    const services = before === after ? [after] : [before, after];
    return services.filter((service) => service !== undefined);
  }

  #add(service: string, object: T): void {
    const objects = this.#objects.get(service);
    if (objects === undefined) this.#objects.set(service, [object]);
    else objects.push(object);
  }

  /**
   * Removes an object. Its name is enough to find it, because the objects of one Service are in one
   * namespace.
   */
  #drop(service: string, { metadata: { name } }: T): void {
    const others = this.objectsOf(service).filter(({ metadata }) => metadata.name !== name);
    if (others.length === 0) this.#objects.delete(service);
    else this.#objects.set(service, others);
  }
}
