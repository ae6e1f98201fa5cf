/**
 * What all scenarios share. A scenario starts a simulated cluster, injects faults, and checks where
 * the VIPs are.
 */

import { strict as assert } from "node:assert";
import type { AddressRow } from "../../../lib/placement/address-table.ts";
import type { LeadReason } from "../../../speaker/election/election-protocol.ts";
import { type Profile, PROFILES } from "../../../speaker/election/timing.ts";
import type { Instant } from "../../../speaker/state-machine/machine.ts";
import { allCheckers } from "../checkers/all.ts";
import { whyUnreachable } from "../checkers/no-needless-outage.ts";
import { STATED_MS } from "../checkers/stated-times.ts";
import { Cluster, type ClusterOptions, type ElectorFactory } from "../cluster.ts";
import { electors } from "../electors.ts";
import { type NodeId, nodeName, type SimEvent } from "../events.ts";
import { groupRows } from "../random-values.ts";
import { START_UP_MS } from "../schedule.ts";

/** How long the start of a cluster counts as a fault. Speakers can wait 3 s for missing nodes. */
const STARTED_MS = 4500;

/** The move of a VIP to another node. `from` is undefined for the VIP's first leader. */
export interface Move {
  readonly at: Instant;
  readonly address: string;
  readonly from: NodeId | undefined;
  readonly to: NodeId;
  readonly reason: LeadReason;
}

/** The settings of a scenario's cluster. */
export interface FixtureOptions extends Partial<
  Pick<
    ClusterOptions,
    "checkers" | "failback" | "offAtStart" | "isSilent" | "keys" | "startWithinMs"
  >
> {
  readonly seed: number;
  readonly nodes: number;
  /** The number of Services, 12 by default. Each has one VIP, with every node as a candidate. */
  readonly groups?: number;
  readonly profile?: Profile["name"];
  readonly elector?: ElectorFactory | undefined;
  /** Changes the network before the cluster starts. */
  readonly prepare?: (cluster: Cluster) => void;
  /**
   * How long the constructor runs the cluster. By default, that's long enough for every VIP to have
   * a leader. Scenarios about the start itself set it to 0.
   */
  readonly startUpMs?: number;
}

/** A started cluster for one scenario, with a record of its events, and common steps and checks. */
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

  /** Returns all nodes as candidates for a VIP, with equal preference. */
  everyone(): AddressRow["candidates"] {
    return this.cluster.nodes.map(({ name }) => ({ node: name, score: 0 }));
  }

  /** Runs the cluster for `ms` milliseconds of virtual time. */
  run(ms: number): void {
    this.cluster.run(ms);
  }

  /** Returns all VIPs. */
  addresses(): string[] {
    return this.cluster.rows().map(({ address }) => address);
  }

  /** The nodes that clients get for the address, if they forward traffic. */
  leaders(address: string): NodeId[] {
    return [...this.cluster.answers(address)].filter((node) => this.cluster.node(node).forwards);
  }

  /** Returns the node that clients get for the VIP. Fails unless there is exactly one. */
  leader(address: string): NodeId {
    const leaders = this.leaders(address);
    const [leader] = leaders;
    assert.ok(
      leader !== undefined && leaders.length === 1,
      `${address} has leaders [${leaders.join(", ")}] at ${this.cluster.now.toFixed(0)} ms`,
    );
    return leader;
  }

  /** Returns the VIPs that the node leads. */
  led(node: NodeId): string[] {
    return [...this.cluster.node(node).ledVips.keys()];
  }

  /** Returns a node that leads at least one VIP: the leader of the first VIP. */
  anyLeader(): NodeId {
    const [address] = this.addresses();
    assert.ok(address !== undefined);
    return this.leader(address);
  }

  /** Returns the leader of each VIP. Fails unless each has exactly one. */
  leaderByVip(): ReadonlyMap<string, NodeId> {
    return new Map(this.addresses().map((address) => [address, this.leader(address)]));
  }

  movesSince(at: Instant): Move[] {
    return this.moves.filter((move) => move.at >= at);
  }

  /** Fails if any VIP has moved since the virtual time `since`. */
  expectNoMoves(since: Instant): void {
    assert.deepEqual(this.movesSince(since).map(describeMove), [], "nothing moves");
  }

  /**
   * Runs the cluster until each VIP has exactly one leader that answers, and returns the time that
   * it took. Fails after `mostMs`.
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

  /** Runs the cluster for `withinMs`, and then fails unless clients reach every VIP for `forMs`. */
  expectServed(withinMs: number = STATED_MS.service, forMs = 4_000): void {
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

  /** Runs the cluster for `withinMs`, and returns for how many ms any VIP was unreachable. */
  outageMs(withinMs: number): number {
    const { cluster } = this;
    let outageMs = 0;
    for (let passed = 0; passed < withinMs; passed++) {
      this.run(1);
      if (cluster.rows().some((row) => whyUnreachable(cluster, row) !== undefined)) outageMs += 1;
    }
    return outageMs;
  }

  /** Makes these Nodes NotReady, and all others Ready. */
  setNotReady(...nodes: NodeId[]): void {
    this.cluster.api.setNotReady(nodes, this.cluster.now);
  }

  /** Stops kube-proxy on these nodes. Its rules stay, so the nodes still forward traffic. */
  stopKubeProxy(...nodes: NodeId[]): void {
    for (const node of nodes) this.cluster.api.loseKubeProxy(node, this.cluster.now);
  }

  /** Makes this node the user's preferred node for all VIPs. */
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

  /** Returns all nodes except these as candidates for a VIP. */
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
    // A node that receives no frames may take a VIP that another node still leads. It hears no ARP
    // requests, so clients stay with the other leader, and this isn't recorded as a move.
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

/** Formats a move for the message of a failed assertion. */
export function describeMove({ at, address, from, to, reason }: Move): string {
  const source = from === undefined ? "nobody" : nodeName(from);
  return `${at.toFixed(0)} ms: ${address} ${source} -> ${nodeName(to)} (${reason})`;
}

/** A test of the election in a simulated cluster. */
export interface Scenario {
  /** The expected behavior, as a sentence. */
  readonly name: string;
  /** The seeds to run it with, instead of the usual ones. Most slow scenarios name only one. */
  readonly seeds?: readonly number[];
  /**
   * Runs the scenario, by default with the real election.
   *
   * @throws Violation or AssertionError if it fails
   */
  run(seed: number, elector?: ElectorFactory): void;
}
