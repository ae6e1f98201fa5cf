/** An election that is wrong on purpose, to show that the checkers detect its mistakes. */

import type { AddressRow } from "../../lib/placement/address-table.ts";
import type {
  ElectionInput,
  ElectionOptions,
  ElectionOutput,
} from "../../speaker/election/election-protocol.ts";
import type { NetworkInterface } from "../../speaker/layer2/network-interface.ts";
import { FakeElector } from "../../speaker/packet-thread/election-fake.ts";
import type { Instant } from "../../speaker/state-machine/machine.ts";

/** A node counts as dead after it has sent no heartbeat for this time. */
const SILENCE_MS = 800;

/**
 * An election without claims or probes: each node sends its name as a heartbeat, and the first
 * candidate with a recent heartbeat leads a VIP.
 */
export class NaiveElection extends FakeElector {
  readonly #options: ElectionOptions;
  readonly #lastSeenAt = new Map<string, Instant>();
  readonly #rows = new Map<string, AddressRow>();
  readonly #led = new Set<string>();
  #peers: readonly { readonly node: string; readonly address: string }[] = [];
  #interfaces: readonly NetworkInterface[] = [];
  #next: Instant | undefined;
  #readyAt: Instant | undefined;

  constructor(options: ElectionOptions) {
    super();
    this.#options = options;
  }

  nextTimeout(): Instant | undefined {
    return this.#next;
  }

  decide(input: ElectionInput, now: Instant): ElectionOutput[] {
    const outputs: ElectionOutput[] = [];
    this.#next ??= now;
    if (input.kind === "datagram") {
      this.#lastSeenAt.set(new TextDecoder().decode(input.bytes.subarray(2)), now);
    }
    if (input.kind === "peers") this.#peers = input.peers;
    if (input.kind === "row") this.#rows.set(input.row.address, input.row);
    if (input.kind === "removeRow") this.#rows.delete(input.address);
    if (input.kind === "ready") this.#readyAt = now;
    if (input.kind === "interfaces") this.#interfaces = input.interfaces;
    if (input.kind === "stop") {
      for (const address of this.#led) outputs.push({ kind: "lost", address, reason: "Stopping" });
      return [...outputs, { kind: "stopped" }];
    }
    if (input.kind !== "timeout" || now < this.#next) return outputs;
    this.#next = now + 100;
    const bytes = new Uint8Array([2, 0, ...new TextEncoder().encode(this.#options.node)]);
    for (const { address } of this.#peers) outputs.push({ kind: "datagram", to: address, bytes });
    if (this.#readyAt !== undefined && now - this.#readyAt > 300) this.#elect(now, outputs);
    return outputs;
  }

  #elect(now: Instant, outputs: ElectionOutput[]): void {
    const isAlive = (node: string): boolean =>
      node === this.#options.node || now - (this.#lastSeenAt.get(node) ?? -1e9) < SILENCE_MS;
    for (const address of new Set([...this.#rows.keys(), ...this.#led])) {
      const candidates = this.#rows.get(address)?.candidates ?? [];
      // Each VIP starts its search at another candidate, which spreads the VIPs over the nodes.
      const offset = address.charCodeAt(address.length - 1) % Math.max(1, candidates.length);
      const first = [...candidates.slice(offset), ...candidates.slice(0, offset)].find(({ node }) =>
        isAlive(node),
      );
      const mine = first?.node === this.#options.node;
      if (mine && !this.#led.has(address)) {
        this.#led.add(address);
        outputs.push({
          kind: "leads",
          address,
          reason: "LeaderDead",
          interfaces: this.#interfaces,
          taken: true,
          waitsForDataPlane: false,
        });
      } else if (!mine && this.#led.delete(address)) {
        outputs.push({ kind: "lost", address, reason: "BetterClaim" });
      }
    }
  }
}
