/**
 * A few elections on a network without delay, for tests. Each node is a letter. ARP isn't part of
 * it, so a test passes replies in itself. test/sim/ has a realistic network.
 */

import type { AddressRow } from "../../lib/placement/address-table.ts";
import { addressOf, linkOf, rowOf } from "./context-fake.ts";
import type { ElectionInput, ElectionOptions, ElectionOutput } from "./election-protocol.ts";
import { Election } from "./election.ts";
import { PROFILES } from "./timing.ts";

type Kind = ElectionOutput["kind"];
type Recorded<K extends Kind = Kind> = Extract<ElectionOutput, { kind: K }> & {
  readonly at: number;
  /** The node whose election has returned the output. */
  readonly on: string;
};

export class FakeCluster {
  /** The table that a speaker gets at its start. */
  rows: readonly AddressRow[];
  /** Pairs such as "ab": packets from "a" don't reach "b". */
  readonly blocked = new Set<string>();
  /** Nodes whose processes don't run now. They miss all inputs. */
  readonly paused = new Set<string>();
  /** The gateway answers when a node probes a kernel. */
  hasGateway = true;
  now = 0;
  readonly #nodes: readonly string[];
  readonly #elections = new Map<string, Election>();
  readonly #poweredOff = new Set<string>();
  readonly #inFlight: [node: string, input: ElectionInput][] = [];
  #outputs: Recorded[] = [];

  /** @param nodes those that the API server lists. No speaker runs yet. */
  constructor(nodes: string) {
    this.#nodes = nodes.split("");
    this.rows = [rowOf(nodes)];
  }

  /** All speakers run and have a quorum, "a" leads the VIP, and the time is 3,000 ms. */
  static settled(nodes: string, options: Partial<ElectionOptions> = {}): FakeCluster {
    const cluster = new FakeCluster(nodes);
    for (const node of nodes) cluster.start(node, options);
    return cluster.runUntil(3_000).forgetOutputs();
  }

  election(node: string): Election {
    const election = this.#elections.get(node);
    if (election === undefined) throw new Error(`No speaker runs on ${node}.`);
    return election;
  }

  start(node: string, options: Partial<ElectionOptions> = {}): this {
    return this.load(node, options).tell(node, { kind: "ready" });
  }

  /** Starts a speaker whose address table isn't complete yet. */
  load(node: string, options: Partial<ElectionOptions> = {}): this {
    const wallMs = (): number => 1e6 + this.now;
    const usual = { keys: [], profile: PROFILES.default, failback: "sticky" } as const;
    const all = { ...usual, node, bootUnixMs: wallMs(), ...options };
    this.#poweredOff.delete(node);
    this.#elections.set(node, new Election(all, { next: () => 0 }, wallMs));
    const peers = this.#nodes.map((each) => ({ node: each, address: addressOf(each) }));
    this.tell(node, { kind: "interfaces", interfaces: [linkOf(node)] });
    this.tell(node, { kind: "peers", peers });
    for (const row of this.rows) this.tell(node, { kind: "row", row });
    return this.tell(node, { kind: "synced", isSynced: true });
  }

  /** Ends the speaker. Its kernel still answers. */
  crash(node: string): this {
    this.#elections.delete(node);
    return this;
  }

  powerOff(node: string): this {
    this.#poweredOff.add(node);
    return this.crash(node);
  }

  /** Blocks all packets from and to the node. */
  isolate(node: string): this {
    for (const other of this.#nodes) this.blocked.add(node + other).add(other + node);
    return this;
  }

  /** Passes the input to each of the nodes. */
  tell(nodes: string, input: ElectionInput): this {
    for (const node of nodes) {
      if (this.paused.has(node)) continue;
      const outputs = this.#elections.get(node)?.handle(input, this.now) ?? [];
      for (const output of outputs) this.#perform(node, output);
    }
    return this;
  }

  runUntil(end: number): this {
    for (let steps = 0; steps < 20_000; steps++) {
      const packet = this.#inFlight.shift();
      if (packet !== undefined) {
        this.tell(...packet);
        continue;
      }
      const [node, at] = this.#nextTimeout();
      this.now = Math.max(this.now, Math.min(at, end));
      if (at > end) return this;
      this.tell(node, { kind: "timeout" });
    }
    throw new Error(`The elections are still busy at ${this.now} ms.`);
  }

  outputs<K extends Kind>(...kinds: K[]): Recorded<K>[] {
    const wanted = new Set<Kind>(kinds);
    return this.#outputs.filter((output): output is Recorded<K> => wanted.has(output.kind));
  }

  /** Who got and lost a VIP, such as "1105 a leads FirstInRank". */
  moves(): string[] {
    return this.outputs("leads", "lost").map(({ at, on, kind, reason }) => {
      return `${at} ${on} ${kind} ${reason}`;
    });
  }

  forgetOutputs(): this {
    this.#outputs = [];
    return this;
  }

  #nextTimeout(): [node: string, at: number] {
    let next: [string, number] = ["", Infinity];
    for (const [node, election] of this.#elections) {
      const at = election.nextTimeout() ?? Infinity;
      if (at < next[1] && !this.paused.has(node)) next = [node, at];
    }
    return next;
  }

  #perform(node: string, output: ElectionOutput): void {
    this.#outputs.push({ ...output, at: this.now, on: node });
    if (output.kind === "datagram") {
      const to = this.#reached(node, output.to);
      this.#inFlight.push([to, { kind: "datagram", from: addressOf(node), bytes: output.bytes }]);
    } else if (output.kind === "probeKernel") {
      const { address } = output;
      const answers = this.#reached(node, address) !== "";
      if (answers) this.#inFlight.push([node, { kind: "kernelAlive", address }]);
      if (this.hasGateway) this.#inFlight.push([node, { kind: "frame" }]);
    } else if (output.kind === "leads" && output.waitsForDataPlane) {
      this.#inFlight.push([node, { kind: "forwarding", address: output.address }]);
    }
  }

  /** The node that gets a packet to this address, or "". */
  #reached(from: string, address: string): string {
    const to = this.#nodes.find((node) => addressOf(node) === address) ?? "";
    return this.blocked.has(from + to) || this.#poweredOff.has(to) ? "" : to;
  }
}
