/**
 * IP address sharing (allow-shared-ip). Services can share an address if they have the same sharing
 * key, and if no port is used twice. Services that don't request an address must also have the same
 * backend, which means that the same nodes take their traffic. The reason is that many users give
 * all of their Services one key.
 */
import { isSameExcept } from "../same-fields.ts";

/** What decides whom a Service can share its addresses with. Only Services with a key have one. */
export interface SharingConfig {
  /** Value of the annotation allow-shared-ip, never empty. */
  readonly key: string;
  /**
   * MetalLB's backend key: the pod selector as text if the externalTrafficPolicy is Local, because
   * only the nodes of those pods take the traffic. Empty if any node may take it.
   */
  readonly backend: string;
  /** The Service's ports, each with its protocol, for example "TCP/80". */
  readonly ports: ReadonlySet<string>;
  /** Whether the Service requests a specific IP. If so, it can share it with other backends. */
  readonly isRequested: boolean;
}

/** Why a Service can't share an address. "exclusive": one side has no sharing key. */
export type SharingConflict =
  | { readonly kind: "exclusive" | "key" | "backend" }
  | { readonly kind: "port"; readonly port: string; readonly user: string };

/** Adds to a counter, and deletes it at zero. */
function count(counters: Map<string, number>, name: string, change: 1 | -1): void {
  const sum = (counters.get(name) ?? 0) + change;
  if (sum > 0) counters.set(name, sum);
  else counters.delete(name);
}

/**
 * The sharing key or backend that a Service must have to be on an address, or undefined if any will
 * do. The first Service in the map sets the value for all others. If that Service changes its own
 * value, it must match the second one. So the Service that changes is the one with a conflict.
 */
function valueToMatch<T>(
  services: ReadonlyMap<string, T>,
  service: string,
  isUnchanged: (own: T) => boolean,
): { readonly theirs: T } | undefined {
  const [first, second] = services;
  if (first?.[0] !== service) return first && { theirs: first[1] };
  return second === undefined || isUnchanged(first[1]) ? undefined : { theirs: second[1] };
}

function namespaceOf(service: string): string {
  return service.slice(0, service.indexOf("/"));
}

/**
 * The Services on one address: the *owners*, which the address is allocated to, and former owners
 * that are still releasing it. Thousands may share an address, so no check iterates over all of
 * them. In a conflict, the Service that took a port, key, or backend last loses.
 */
export class ServicesOnAddress {
  /** The sharing config of each owner, ordered by when the owners set their key. */
  readonly #owners = new Map<string, SharingConfig | undefined>();
  /** The backend of each owner that requests no specific IP, ordered by when they set it. */
  readonly #automatic = new Map<string, string>();
  /** The number of owners with each backend. */
  readonly #backends = new Map<string, number>();
  /** The Services that have lost the address, but may still have it in their status. */
  readonly #releasing = new Set<string>();
  /** By port: the owner that uses it. */
  readonly #ports = new Map<string, string>();
  /** The owners that want a port that another owner uses. */
  readonly #portConflicts = new Set<string>();
  /** The number of owners in each namespace. */
  readonly #namespaces = new Map<string, number>();

  /** How many Services own the address, or are still releasing it. */
  get size(): number {
    return this.#owners.size + this.#releasing.size;
  }

  /** The sharing key of the first owner, or undefined if it has none. */
  get key(): string | undefined {
    return this.#owners.values().next().value?.key;
  }

  /** The owner, if it's the only Service on the address, and has no sharing key. */
  get soleOwner(): string | undefined {
    if (this.size !== 1) return undefined;
    const [service, sharing] = this.#owners.entries().next().value ?? [];
    return sharing === undefined ? service : undefined;
  }

  /** The names of at most `limit` Services on the address, sorted. Owners are picked first. */
  names(limit = Infinity): string[] {
    const names: string[] = [];
    for (const services of [this.#owners.keys(), this.#releasing]) {
      for (const service of services) {
        if (names.length >= limit) break;
        names.push(service);
      }
    }
    return names.sort();
  }

  /** Makes the Service an owner of the address, or updates its sharing config if it is one. */
  assign(service: string, sharing: SharingConfig | undefined): void {
    this.#freePorts(service);
    this.#releasing.delete(service);
    const before = this.#owners.get(service);
    this.#countOwner(service, -1);
    if (before?.key !== sharing?.key) this.#owners.delete(service);
    if (!isSameExcept(before, sharing, "ports")) this.#automatic.delete(service);
    this.#owners.set(service, sharing);
    if (sharing?.isRequested === false) this.#automatic.set(service, sharing.backend);
    this.#countOwner(service, 1);
    // This Service reserves its ports first. Owners with a port conflict get what is left.
    this.#reservePorts(service);
    for (const other of this.#portConflicts) this.#reservePorts(other);
  }

  /** Takes the address from the Service, but remembers that its status may still have it. */
  startRelease(service: string): void {
    this.remove(service);
    this.#releasing.add(service);
  }

  /** Forgets the Service. Its ports go to the owners that want them. */
  remove(service: string): void {
    this.#freePorts(service);
    this.#countOwner(service, -1);
    this.#owners.delete(service);
    this.#automatic.delete(service);
    this.#releasing.delete(service);
    this.#portConflicts.delete(service);
    for (const other of this.#portConflicts) this.#reservePorts(other);
  }

  #countOwner(service: string, change: 1 | -1): void {
    if (!this.#owners.has(service)) return;
    count(this.#namespaces, namespaceOf(service), change);
    count(this.#backends, this.#owners.get(service)?.backend ?? "", change);
  }

  #freePorts(service: string): void {
    for (const port of this.#owners.get(service)?.ports ?? []) {
      if (this.#ports.get(port) === service) this.#ports.delete(port);
    }
  }

  #reservePorts(service: string): void {
    const ports = [...(this.#owners.get(service)?.ports ?? [])];
    for (const port of ports) if (!this.#ports.has(port)) this.#ports.set(port, service);
    if (ports.some((port) => this.#ports.get(port) !== service)) this.#portConflicts.add(service);
    else this.#portConflicts.delete(service);
  }

  /** Whether the Service owns the address, or is still releasing it. */
  has(service: string): boolean {
    return this.#owners.has(service) || this.#releasing.has(service);
  }

  isAllocatedTo(service: string): boolean {
    return this.#owners.has(service);
  }

  /** Whether an owner is in another namespace than this Service. */
  isAllocatedInOtherNamespace(service: string): boolean {
    return this.#namespaces.size > Number(this.#namespaces.has(namespaceOf(service)));
  }

  /** Whether any owner has a backend other than this one. */
  hasOtherBackend(backend: string): boolean {
    return this.#backends.size > Number(this.#backends.has(backend));
  }

  /** Whether a Service other than this one is still releasing the address. */
  hasOtherReleasing(service: string): boolean {
    return this.#releasing.size > Number(this.#releasing.has(service));
  }

  /** Why the Service, with this config, can't share the address with its owners, if it can't. */
  conflict(service: string, sharing: SharingConfig | undefined): SharingConflict | undefined {
    const key = valueToMatch(this.#owners, service, (own) => own?.key === sharing?.key);
    if (key !== undefined) {
      if (sharing === undefined || key.theirs === undefined) return { kind: "exclusive" };
      if (sharing.key !== key.theirs.key) return { kind: "key" };
    }
    if (sharing?.isRequested === false) {
      const backend = valueToMatch(this.#automatic, service, (own) => own === sharing.backend);
      if (backend !== undefined && backend.theirs !== sharing.backend) return { kind: "backend" };
    }
    for (const port of sharing?.ports ?? []) {
      const user = this.#ports.get(port);
      if (user !== undefined && user !== service) return { kind: "port", port, user };
    }
    return undefined;
  }
}
