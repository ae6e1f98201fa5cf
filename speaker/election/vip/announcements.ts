/**
 * Turns the state of a VIP into outputs for the ARP responder, and into this node's claims. Only
 * differences are reported, so the node keeps answering for an address that moves from one of its
 * groups to another.
 */
import type { AddressRow } from "../../../lib/placement/address-table.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import type { OwnClaims } from "../claims/own-claims.ts";
import { PROVISIONAL_TERM } from "../claims/tie-break.ts";
import type { Answer, LostReason, VipOutput } from "../election-protocol.ts";
import { type Claim, isLeading } from "../messages/message.ts";
import { isInSubnet, selectInterfaces } from "./interfaces.ts";
import type { VipState } from "./vip-machine.ts";
import type { Vip } from "./vip-table.ts";
import type { VipView } from "./vip-view.ts";

/** An address that this node answers for. */
interface Answered extends Answer {
  isPending: boolean;
  successor: string | undefined;
}

/** The addresses that this node answers ARP and NDP for, and on which interfaces. */
export class Announcements {
  /** The usable interfaces of this node. */
  interfaces: readonly NetworkInterface[] = [];
  readonly #node: string;
  readonly #own: OwnClaims;
  readonly #emit: (output: VipOutput) => void;
  readonly #answered = new Map<string, Answered>();
  /** The addresses that were reported to lack a usable interface, with the interfaces wanted. */
  readonly #blocked = new Map<string, string>();

  constructor(node: string, own: OwnClaims, emit: (output: VipOutput) => void) {
    this.#node = node;
    this.#own = own;
    this.#emit = emit;
  }

  get answers(): ReadonlyMap<string, Answer> {
    return this.#answered;
  }

  /** The interfaces on which this node can announce an address of the VIP. */
  interfacesFor(vip: Vip, address: string): NetworkInterface[] {
    const named = vip.interfacesOf(this.#node);
    const selected = selectInterfaces(this.#own.info.interfaces, address, named).interfaces;
    return this.interfaces.filter(({ name }) => selected.some((each) => each.name === name));
  }

  /**
   * The interfaces on which this node sends ARP probes for an address, and believes what other
   * hosts say about it. These are the interfaces that announce it, with one exception. A bridge
   * without an uplink, such as that of a pod network, counts only if the user names it, or if the
   * VIP is in the bridge's own subnet.
   */
  conflictDetectionInterfaces(vip: Vip, address: string): NetworkInterface[] {
    const interfaces = this.interfacesFor(vip, address);
    if (vip.interfacesOf(this.#node) !== "all") return interfaces;
    return interfaces.filter((each) => each.isHostOnly !== true || isInSubnet(each, address));
  }

  /**
   * Makes this node's answers and claims match the state of the VIP.
   *
   * @param previous the other node that led the VIP before this state
   */
  apply(
    vip: Vip,
    state: VipState,
    view: Pick<VipView, "isBlocked" | "otherLeader">,
    previous?: string,
  ): void {
    const isBlocked = state.kind === "backup" && view.isBlocked;
    const wasLed = [...vip.rows.keys()].some((address) => this.#answered.has(address));
    for (const row of vip.rows.values()) {
      const { address } = row;
      if (state.kind === "leader") {
        const joins = { reason: "GroupMerged", waitsForDataPlane: true } as const;
        this.#answer(vip, row, wasLed ? { ...state, ...joins } : state, previous);
      } else if (state.kind === "releasing") {
        this.#handOver(address, state.successor);
      } else if (isBlocked) {
        this.#block(vip, address);
      } else {
        this.#end(address, lostReasonOf(state));
      }
      const claim = this.#claimOf(address, state);
      if (claim !== undefined) this.#own.set(claim);
      else if (view.otherLeader === undefined) this.#own.retire(address);
      else this.#own.remove(address);
    }
  }

  /** Records that kube-proxy now forwards the address's traffic, and announces the address. */
  forwarding(address: string): void {
    const answered = this.#answered.get(address);
    if (answered?.isPending !== true) return;
    answered.isPending = false;
    this.send("announce", address);
  }

  /** Sends gratuitous ARP, unless the address waits for the data plane or is being handed over. */
  send(kind: "announce" | "refresh", address: string, except?: readonly number[]): void {
    const answered = this.#answered.get(address);
    if (answered === undefined || answered.isPending || answered.successor !== undefined) return;
    this.#emit(kind === "announce" ? { kind, address, except } : { kind, address });
  }

  /** Stops answering for an address that is no longer a VIP. */
  remove(address: string): void {
    this.#end(address, "Removed");
  }

  #answer(
    vip: Vip,
    { address, sample }: AddressRow,
    { reason, waitsForDataPlane, term }: Extract<VipState, { kind: "leader" }>,
    previous: string | undefined,
  ): void {
    const interfaces = this.interfacesFor(vip, address);
    if (interfaces.length === 0) {
      this.#block(vip, address);
      return;
    }
    // A leader that briefly had no interface for the address has kept its claim, so nothing moved.
    const hasKeptClaim = this.#blocked.delete(address) && isLeading(this.#own.get(address));
    const before = this.#answered.get(address);
    const isPending = before?.isPending ?? waitsForDataPlane;
    const wasHandedOver = before?.wasHandedOver ?? reason === "HandedOver";
    const allowsAll = vip.interfacesOf(this.#node) === "all";
    const answer = { interfaces, allowsAll, isPending, isProvisional: term === PROVISIONAL_TERM };
    this.#answered.set(address, { ...answer, wasHandedOver, successor: undefined });
    const leads = { kind: "leads", address, interfaces, waitsForDataPlane: isPending } as const;
    if (before === undefined) {
      const why = hasKeptClaim ? "InterfacesChanged" : reason;
      this.#emit({ ...leads, reason: why, taken: true, previous, sample });
      return this.send("announce", address);
    }
    const kept = interfaces.filter((each) => before.interfaces.some((old) => isSame(old, each)));
    const hasChanged = kept.length < Math.max(interfaces.length, before.interfaces.length);
    if (hasChanged) this.#emit({ ...leads, reason: "InterfacesChanged", taken: false });
    if (before.successor !== undefined) return this.send("announce", address);
    // Announce only on new interfaces, because the interfaces of pods come and go all the time.
    const except = kept.map(({ index }) => index);
    if (hasChanged) this.send("announce", address, except);
  }

  #handOver(address: string, to: string): void {
    const answered = this.#answered.get(address);
    if (answered === undefined || answered.successor === to) return;
    answered.successor = to;
    this.#emit({ kind: "handingOver", address, to });
  }

  #block(vip: Vip, address: string): void {
    const wanted = vip.interfacesOf(this.#node);
    if (this.#blocked.get(address) === String(wanted)) return;
    if (this.#answered.has(address)) this.#end(address, "NoUsableInterface");
    this.#blocked.set(address, String(wanted));
    this.#emit({ kind: "blocked", address, wanted });
  }

  #end(address: string, reason: LostReason): void {
    const wasReported = this.#answered.delete(address) || this.#blocked.delete(address);
    if (wasReported) this.#emit({ kind: "lost", address, reason });
  }

  #claimOf(address: string, state: VipState): Claim | undefined {
    switch (state.kind) {
      case "leader": {
        const isPending = this.#answered.get(address)?.isPending === true;
        return { address, state: isPending ? "pending" : "leader", term: state.term };
      }
      case "releasing":
        return { address, state: "releasing", term: state.term, successor: state.successor };
      case "probing":
      case "conflict":
        if (state.mac === undefined) return undefined;
        return { address, state: "conflict", term: 0, mac: state.mac };
      case "backup":
        return undefined;
    }
  }
}

function lostReasonOf(state: VipState): LostReason {
  if (state.kind === "conflict") return "InUse";
  return (state.kind === "backup" ? state.lost : undefined) ?? "NotFirstInRank";
}

function isSame(a: NetworkInterface, b: NetworkInterface): boolean {
  return a.index === b.index && a.name === b.name && a.mac === b.mac;
}
