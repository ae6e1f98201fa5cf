/**
 * A cluster for one scenario. It starts, the scenario causes failures, and then checks the
 * addresses.
 */

import { strict as assert } from "node:assert";
import type { AddressRow } from "../../../lib/placement/address-table.ts";
import type { LeadReason } from "../../../speaker/election/election-protocol.ts";
import { type Profile, PROFILES } from "../../../speaker/election/timing.ts";
import type { Instant } from "../../../speaker/state-machine/machine.ts";
import { allCheckers } from "../checkers/all.ts";
import { SERVED_WITHIN_MS, whyUnreachable } from "../checkers/reachability.ts";
import { Cluster, type ClusterOptions, type ElectorFactory } from "../cluster.ts";
import { electors } from "../electors.ts";
import { type NodeId, nodeName, type SimEvent } from "../events.ts";
import { groupRows } from "../random-values.ts";
import { START_UP_MS } from "../schedule.ts";

/** A starting cluster can wait three seconds for missing nodes. */
const STARTED_MS = 4500;

/** An address moved to another node. */
export interface Move {
  readonly at: Instant;
  readonly address: string;
  readonly from: NodeId | undefined;
  readonly to: NodeId;
  readonly reason: LeadReason;
}

export interface FixtureOptions extends Partial<
  Pick<
    ClusterOptions,
    "checkers" | "failback" | "offAtStart" | "isSilent" | "keys" | "startWithinMs"
  >
> {
  readonly seed: number;
  readonly nodes: number;
  /** Groups with one address each. Every node is a candidate for all of them. */
  readonly groups?: number;
  readonly profile?: Profile["name"];
  readonly elector?: ElectorFactory | undefined;
  /** Changes the network before the cluster starts. */
  readonly prepare?: (cluster: Cluster) => void;
  /** By default, the cluster starts by itself. Scenarios about starting set this to false. */
  readonly startUpMs?: number;
}

export class Fixture {
  readonly cluster: Cluster;
  readonly moves: Move[] = [];
  readonly events: SimEvent[] = [];
  readonly #lastLeader = new Map<string, NodeId>();

  constructor({
    seed,
    nodes,
    groups = 12,
    profile = "default",
    elector = electors["election"],
    startUpMs = START_UP_MS,
    prepare,
    ...others
  }: FixtureOptions) {
    assert.ok(elector !== undefined);
    this.cluster = new Cluster({
      seed,
      nodes,
      profile: PROFILES[profile],
      elector,
      checkers: Object.values(allCheckers(others.keys)),
      ...others,
    });
    prepare?.(this.cluster);
    this.cluster.onEvent = (event) => this.#note(event);
    for (let index = 0; index < groups; index++) {
      for (const row of groupRows(index, this.everyone())) this.cluster.api.upsert(row, 0);
    }
    const begun = this.cluster.fault("rows", "the cluster starts");
    this.cluster.at(STARTED_MS, begun);
    this.cluster.run(startUpMs);
  }

  everyone(): AddressRow["candidates"] {
    return this.cluster.nodes.map(({ name }) => ({ node: name, score: 0 }));
  }

  /** Lets time pass. */
  run(ms: number): void {
    this.cluster.run(ms);
  }

  addresses(): string[] {
    return this.cluster.rows().map(({ address }) => address);
  }

  /** The nodes that clients get for the address, if they forward traffic. */
  leaders(address: string): NodeId[] {
    return [...this.cluster.answers(address)].filter((node) => this.cluster.node(node).forwards);
  }

  /** The only node that clients get. */
  leader(address: string): NodeId {
    const leaders = this.leaders(address);
    const [leader] = leaders;
    assert.ok(
      leader !== undefined && leaders.length === 1,
      `${address} has leaders [${leaders.join(", ")}] at ${this.cluster.now.toFixed(0)} ms`,
    );
    return leader;
  }

  led(node: NodeId): string[] {
    return [...this.cluster.node(node).ledVips.keys()];
  }

  /** A node with at least one address. */
  anyLeader(): NodeId {
    const [address] = this.addresses();
    assert.ok(address !== undefined);
    return this.leader(address);
  }

  /** The current leaders. */
  leaderByVip(): ReadonlyMap<string, NodeId> {
    return new Map(this.addresses().map((address) => [address, this.leader(address)]));
  }

  movesSince(at: Instant): Move[] {
    return this.moves.filter((move) => move.at >= at);
  }

  /** No address has moved since then. */
  expectNoMoves(since: Instant): void {
    assert.deepEqual(this.movesSince(since).map(describeMove), [], "nothing moves");
  }

  /**
   * Waits until each address has one leader that answers. Returns the time that it took. The time
   * is limited.
   */
  untilLed(mostMs: number): number {
    const begin = this.cluster.now;
    const unsettled = (): string[] =>
      this.addresses().filter((address) => this.leaders(address).length !== 1);
    while (unsettled().length > 0) {
      assert.ok(
        this.cluster.now - begin < mostMs,
        `not every VIP has one leader after ${mostMs} ms: ${unsettled().join(", ")}`,
      );
      this.cluster.run(5);
    }
    return this.cluster.now - begin;
  }

  /** Clients reach every VIP within this time, and continue to. */
  expectServed(withinMs = SERVED_WITHIN_MS, forMs = 4_000): void {
    this.run(withinMs);
    for (let passed = 0; passed <= forMs; passed += 50) {
      for (const row of this.cluster.rows()) {
        const problem = whyUnreachable(this.cluster, row);
        assert.equal(
          problem,
          undefined,
          `${row.address} after ${withinMs + passed} ms: ${problem}`,
        );
      }
      this.run(50);
    }
  }

  /** Lets time pass, and returns for how long some VIP wasn't served, to the millisecond. */
  outageMs(withinMs: number): number {
    const { cluster } = this;
    let outageMs = 0;
    for (let passed = 0; passed < withinMs; passed++) {
      this.run(1);
      if (cluster.rows().some((row) => whyUnreachable(cluster, row) !== undefined)) outageMs += 1;
    }
    return outageMs;
  }

  /** Exactly these Nodes are NotReady from now on. */
  setNotReady(...nodes: NodeId[]): void {
    this.cluster.api.broadcast({ kind: "notReady", nodes: nodes.map(nodeName) }, this.cluster.now);
  }

  /** These nodes lose kube-proxy. Their rules stay. */
  stopKubeProxy(...nodes: NodeId[]): void {
    for (const node of nodes) this.cluster.api.loseKubeProxy(node, this.cluster.now);
  }

  /** The user prefers this node for all VIPs. */
  prefer(node: NodeId): void {
    this.setCandidates(
      this.everyone().map((each, id) => ({ ...each, score: Number(id === node) })),
    );
  }

  /** Gives all VIPs these candidates. */
  setCandidates(candidates: AddressRow["candidates"]): void {
    const { api, now } = this.cluster;
    for (const row of api.rows()) api.upsert({ ...row, candidates }, now);
  }

  /** Adds a VIP, and returns its address. */
  addVip(index: number, candidates = this.everyone()): string {
    const [row] = groupRows(index, candidates);
    assert.ok(row !== undefined);
    this.cluster.api.upsert(row, this.cluster.now);
    return row.address;
  }

  /** The candidates without these nodes. */
  everyoneBut(...nodes: NodeId[]): AddressRow["candidates"] {
    return this.everyone().filter((_, id) => !nodes.includes(id));
  }

  #note(event: SimEvent): void {
    this.events.push(event);
    if (event.kind === "lost" && event.node === this.#lastLeader.get(event.address)) {
      // If two nodes announced the address, it stays with the other one, even if that one began
      // first.
      const [other] = this.cluster.leaders(event.address);
      if (other !== undefined) this.#lastLeader.set(event.address, other);
    }
    if (event.kind !== "leads" || !event.taken) return;
    // No client sees what a node takes while it receives nothing.
    const isLed = this.cluster.leaders(event.address).size > 1;
    if (isLed && this.cluster.receivesNothing(event.node)) return;
    const from = this.#lastLeader.get(event.address);
    this.#lastLeader.set(event.address, event.node);
    if (from !== event.node) {
      this.moves.push({
        at: event.at,
        address: event.address,
        from,
        to: event.node,
        reason: event.reason,
      });
    }
  }
}

export function describeMove({ at, address, from, to, reason }: Move): string {
  const source = from === undefined ? "nobody" : nodeName(from);
  return `${at.toFixed(0)} ms: ${address} ${source} -> ${nodeName(to)} (${reason})`;
}

/**
 * A test: a sentence, and the function that runs with each of a few seeds.
 *
 * @throws Violation, AssertionError when it fails
 */
export interface Scenario {
  /** The expected behavior, as a sentence. */
  readonly name: string;
  readonly seeds?: readonly number[];
  run(seed: number, elector?: ElectorFactory): void;
}
