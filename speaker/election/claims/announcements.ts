/**
 * What this node announces. Compares the addresses and interfaces of a group with what it announced
 * before, and reports only the difference. So an address that moves from one group of this node to
 * another continues without a gap.
 */
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import type { AddressRow, ClaimsOutput, LostReason, LeadReason } from "./claims-protocol.ts";
import { type Group, type GroupTable, sameInterfaces } from "./group-table.ts";

/** `blocked`: this node would announce the address, but has no suitable interface. */
type Announcement =
  | { readonly state: "leads" | "handingOver"; readonly interfaces: readonly NetworkInterface[] }
  | { readonly state: "blocked"; readonly wanted: AddressRow["interfaces"] };

export class Announcements {
  readonly #table: GroupTable;
  readonly #emit: (output: ClaimsOutput) => void;
  readonly #current = new Map<string, Announcement>();

  constructor(table: GroupTable, emit: (output: ClaimsOutput) => void) {
    this.#table = table;
    this.#emit = emit;
  }

  /** Announces the addresses of a group that this node leads. */
  announce(group: Group, reason: LeadReason): void {
    for (const row of group.rows.values()) {
      const { address } = row;
      const interfaces = this.#table.usableFor(row);
      if (interfaces.length === 0) {
        this.#block(row);
        continue;
      }
      const before = this.#current.get(address);
      const isLed = before?.state === "leads";
      if (isLed && sameInterfaces(before.interfaces, interfaces)) continue;
      this.#current.set(address, { state: "leads", interfaces });
      this.#emit({
        kind: "leads",
        address,
        reason: isLed ? "InterfacesChanged" : reason,
        interfaces,
        taken: !isLed,
      });
    }
  }

  /** Announces the addresses again, because another node announced them although its claim lost. */
  repeat(group: Group): void {
    for (const address of group.rows.keys()) {
      if (this.#current.get(address)?.state === "leads") {
        this.#emit({ kind: "reannounce", address });
      }
    }
  }

  /** Continues to answer for the group until `to` takes it. */
  handOver(group: Group, to: string): void {
    for (const address of group.rows.keys()) {
      const before = this.#current.get(address);
      if (before === undefined || before.state === "blocked") continue;
      this.#current.set(address, { ...before, state: "handingOver" });
      this.#emit({ kind: "handingOver", address, to });
    }
  }

  /** Reports that this node would lead the group if it had a suitable interface. */
  block(group: Group): void {
    for (const row of group.rows.values()) this.#block(row);
  }

  /** Stops answering for the group. */
  end(group: Group, reason: LostReason): void {
    for (const address of group.rows.keys()) this.remove(address, reason);
  }

  remove(address: string, reason: LostReason): void {
    if (this.#current.delete(address)) this.#emit({ kind: "lost", address, reason });
  }

  #block({ address, interfaces: wanted }: AddressRow): void {
    const before = this.#current.get(address);
    if (before?.state === "blocked" && String(before.wanted) === String(wanted)) return;
    if (before !== undefined && before.state !== "blocked") {
      this.remove(address, "NoUsableInterface");
    }
    this.#current.set(address, { state: "blocked", wanted });
    this.#emit({ kind: "blocked", address, wanted });
  }
}
