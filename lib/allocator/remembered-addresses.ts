/** The addresses that Services had when they were deleted, or stopped being load balancers. */
import type { IpAddress } from "../net/ip-address.ts";
import { AddressIndex } from "./address-index.ts";

/**
 * How many Services are remembered. Each speaker watches the pools, whose statuses store the
 * records, and 1,000 records make a pool about 100 kB.
 */
const MAX_RECORDS = 100;

/** What a Service has left. It prefers these addresses if it comes back with the same request. */
export interface LeftAllocation {
  /** `namespace/name` of the Service. */
  readonly service: string;
  readonly addresses: readonly IpAddress[];
  /** The digest of what the Service requested. */
  readonly request: string | undefined;
  /** When the record expires, in milliseconds since 1970. */
  readonly until: number;
}

/** Called for each address of a record that is added, or forgotten. */
type RecordListeners = Readonly<Record<"onAdd" | "onForget", (address: IpAddress) => void>>;

/** The newest records of what Services have left, with an index by address. */
export class RememberedAddresses {
  /** By Service, the oldest first. */
  readonly #records = new Map<string, LeftAllocation>();
  readonly #index = new AddressIndex();
  readonly #listeners: RecordListeners;

  constructor(listeners: RecordListeners) {
    this.#listeners = listeners;
  }

  /** Adds the newest record. If there are too many, the oldest is forgotten. */
  add(record: LeftAllocation): void {
    this.forget(record.service);
    this.#records.set(record.service, record);
    this.#index.replace(record.service, record.addresses);
    for (const address of record.addresses) this.#listeners.onAdd(address);
    const [oldest] = this.#records.keys();
    if (this.#records.size > MAX_RECORDS && oldest !== undefined) this.forget(oldest);
  }

  forget(service: string): void {
    if (!this.#records.delete(service)) return;
    for (const address of this.#index.replace(service, [])) this.#listeners.onForget(address);
  }

  /** Removes an address from all records. They keep their other address, and their position. */
  forgetAddress({ family, value }: IpAddress): void {
    for (const service of this.#index.usersOf({ family, value }).toArray()) {
      const record = this.#records.get(service);
      const addresses = record?.addresses.filter((each) => each.family !== family) ?? [];
      if (record === undefined || addresses.length === 0) {
        this.forget(service);
        continue;
      }
      this.#records.set(service, { ...record, addresses });
      this.#index.replace(service, addresses);
    }
  }

  /** Forgets the records that have expired at this time (milliseconds since 1970). */
  expire(wallMs: number): void {
    for (const { service, until } of this.#records.values()) {
      if (until <= wallMs) this.forget(service);
    }
  }

  of(service: string): LeftAllocation | undefined {
    return this.#records.get(service);
  }

  /** All records, the oldest first. */
  list(): LeftAllocation[] {
    return [...this.#records.values()];
  }

  has(address: IpAddress): boolean {
    return this.#index.has(address);
  }

  /** Whether a Service other than this one has left the address. */
  isLeftByOther(address: IpAddress, service: string): boolean {
    return this.#index.usersOf(address).some((user) => user !== service);
  }
}
