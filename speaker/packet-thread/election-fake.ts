/** Fakes for tests of the packet loop: two electors, and in-memory election sockets. */

import { isDeepStrictEqual } from "node:util";
import type { AddressRow } from "../../lib/placement/address-table.ts";
import type {
  Answer,
  ElectionInput,
  ElectionOutput,
  Elector,
  LostReason,
} from "../election/election-protocol.ts";
import type { NetworkInterface } from "../layer2/network-interface.ts";
import { type MacAddress, parseMacAddress } from "../wire/mac-address.ts";
import type { ElectionIo } from "./packet-loop-system.ts";

/**
 * The base of fake leader elections. A subclass only decides which VIPs this node takes and loses.
 * This class derives from that for which VIPs the node answers ARP, and when it announces them.
 */
export abstract class FakeElector implements Elector {
  readonly answers = new Map<string, Answer>();
  readonly isIsolated = false;
  readonly isRecovering = false;
  readonly isKernelSilent = false;
  isElecting = false;
  identity = { isSynced: true, hasQuorum: true, mac: "02:00:00:00:00:01" };

  /** The outputs for one input, without the announcements that follow from them. */
  abstract decide(input: ElectionInput, now: number): readonly ElectionOutput[];
  abstract nextTimeout(): number | undefined;

  handle(input: ElectionInput, now: number): ElectionOutput[] {
    const outputs = this.decide(input, now).flatMap((output): ElectionOutput[] => {
      if (output.kind === "lost") this.answers.delete(output.address);
      if (output.kind !== "leads") return [output];
      return [output, ...this.#answer(output.address, output.interfaces, output.waitsForDataPlane)];
    });
    if (input.kind !== "forwarding") return outputs;
    const interfaces = this.answers.get(input.address)?.interfaces;
    if (interfaces !== undefined) outputs.push(...this.#answer(input.address, interfaces, false));
    return outputs;
  }

  proxyMac(_address: string): MacAddress | undefined {
    return undefined;
  }

  #answer(address: string, interfaces: Answer["interfaces"], isPending: boolean): ElectionOutput[] {
    this.answers.set(address, { interfaces, allowsAll: false, isPending, isProvisional: false });
    return isPending ? [] : [{ kind: "announce", address }];
  }
}

/**
 * A fake leader election that records its inputs, and returns the outputs that the test has put
 * into `script`.
 */
export class ScriptedElector extends FakeElector {
  /** The outputs to return for the next input of each kind. An entry is deleted once it's used. */
  readonly script = new Map<ElectionInput["kind"], readonly ElectionOutput[]>();
  readonly inputs: ElectionInput[] = [];
  /** The leaders' MAC addresses, by the address for which this node is the proxy responder. */
  readonly proxied = new Map<string, string>();
  deadline: number | undefined;
  lastInputAt = 0;
  readonly #onInput: (kind: ElectionInput["kind"]) => void;

  /** @param onInput is called with the kind of each input, so that a test can record their order */
  constructor(onInput: (kind: ElectionInput["kind"]) => void) {
    super();
    this.#onInput = onInput;
  }

  decide(input: ElectionInput, now: number): ElectionOutput[] {
    this.inputs.push(input);
    this.lastInputAt = now;
    this.#onInput(input.kind);
    if (input.kind === "timeout") this.deadline = undefined;
    const outputs = this.script.get(input.kind) ?? [];
    this.script.delete(input.kind);
    return [...outputs];
  }

  nextTimeout(): number | undefined {
    return this.deadline;
  }

  override proxyMac(address: string): MacAddress | undefined {
    const mac = this.proxied.get(address);
    return mac === undefined ? undefined : parseMacAddress(mac);
  }
}

/** A fake leader election in which this node at once leads each VIP whose first candidate it is. */
export class EagerElector extends FakeElector {
  override identity = { isSynced: true, hasQuorum: false, mac: "02:00:00:00:00:01" };
  readonly #node: string;
  readonly #rows = new Map<string, AddressRow>();
  #usable: readonly NetworkInterface[] = [];

  constructor(node: string) {
    super();
    this.#node = node;
  }

  decide(input: ElectionInput): ElectionOutput[] {
    switch (input.kind) {
      case "row":
        if (input.row.candidates[0]?.node !== this.#node) return [];
        this.#rows.set(input.row.address, input.row);
        return this.#lead(input.row);
      case "removeRow":
        this.#rows.delete(input.address);
        return this.#lose(input.address, "Removed");
      case "interfaces":
        this.#usable = input.interfaces.filter(({ usable }) => usable);
        return [...this.#rows.values()].flatMap((row) => this.#lead(row));
      case "stop": {
        const lost = [...this.answers.keys()].flatMap((address) => this.#lose(address, "Stopping"));
        return [...lost, { kind: "stopped" }];
      }
      default:
        return [];
    }
  }

  nextTimeout(): undefined {
    return undefined;
  }

  #lead({ address, candidates }: AddressRow): ElectionOutput[] {
    const wanted = candidates[0]?.interfaces ?? "all";
    const interfaces = this.#usable.filter(({ name }) => wanted === "all" || wanted.includes(name));
    if (interfaces.length === 0) {
      return [...this.#lose(address, "NoUsableInterface"), { kind: "blocked", address, wanted }];
    }
    const before = this.answers.get(address)?.interfaces;
    if (isDeepStrictEqual(before, interfaces)) return [];
    const taken = before === undefined;
    const reason = taken ? "FirstInRank" : "InterfacesChanged";
    return [{ kind: "leads", address, reason, interfaces, taken, waitsForDataPlane: false }];
  }

  #lose(address: string, reason: LostReason): ElectionOutput[] {
    return this.answers.has(address) ? [{ kind: "lost", address, reason }] : [];
  }
}

/** In-memory election sockets: the queued inputs, and the outputs that were performed. */
export class FakeElectionIo implements ElectionIo {
  readonly waiting: ElectionInput[] = [];
  readonly performed: string[] = [];
  /** The inputs that `perform` returns at once, by the kind of the output. */
  readonly replies = new Map<string, readonly ElectionInput[]>();
  /** If set, `drain` returns this datagram on every call, as if the socket were flooded. */
  flood: ElectionInput | undefined;
  isOpen = true;
  readonly #fd: number | undefined;

  /** @param options `fd` is needed only if a test sends datagrams to the loop */
  constructor(options: { readonly fd?: number } = {}) {
    this.#fd = options.fd;
  }

  uses(fd: number): boolean {
    return fd === this.#fd;
  }

  ready(): ElectionInput[] {
    if (!this.isOpen) throw new Error("closed");
    return this.waiting.splice(0);
  }

  drain(): ElectionInput[] {
    return this.flood === undefined ? this.ready() : [this.flood];
  }

  perform(output: { readonly kind: string }): ElectionInput[] {
    if (!this.isOpen) throw new Error("closed");
    this.performed.push(output.kind);
    return [...(this.replies.get(output.kind) ?? [])];
  }

  timeout(): never {
    throw new Error("nothing is due");
  }

  nextTimeout(): undefined {
    return undefined;
  }

  close(): void {
    this.isOpen = false;
  }
}
