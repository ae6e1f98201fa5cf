/**
 * Measures the cost of the messages, the time until a dead node is noticed, and the number of wrong
 * takeovers. The same seeds give the same numbers, except for CPU time and memory.
 */

import { strict as assert } from "node:assert";
import type { Profile } from "../../speaker/election/timing.ts";
import { PROFILES } from "../../speaker/election/timing.ts";
import { Cluster } from "./cluster.ts";
import { electors } from "./electors.ts";
import { type NodeId, nodeIdOf } from "./events.ts";
import * as faults from "./faults.ts";
import { groupRows, pick } from "./random-values.ts";

/** The size of a datagram's Ethernet, IPv4, and UDP headers. */
const HEADER_BYTES = 42;
/** Time from the end of a failure to the next one. */
const REST_MS = 3000;
/** How long a node has no power. Longer than the time that any profile needs to notice this. */
const DOWN_MS = 10_000;
const PROFILE_NAMES = ["fast", "default", "calm"] as const;

interface Setting {
  readonly nodes: number;
  readonly profile?: Profile["name"];
  readonly groups?: number;
  readonly seed?: number;
}

/** What the election costs one node in one second. */
interface Traffic {
  readonly packets: number;
  readonly kbit: number;
  readonly processorMs: number;
}

/** Creates a cluster with VIPs and without checkers, and runs it until it has settled. */
function cluster({ nodes, profile = "default", groups = 2 * nodes, seed = 1 }: Setting): Cluster {
  const elector = electors["election"];
  assert.ok(elector !== undefined);
  const made = new Cluster({ seed, nodes, profile: PROFILES[profile], elector, checkers: [] });
  const candidates = made.nodes.map(({ name }) => ({ node: name, score: 0 }));
  for (let index = 0; index < groups; index++) {
    for (const row of groupRows(index, candidates)) made.api.upsert(row, 0);
  }
  made.run(12_000);
  return made;
}

/**
 * Packets and bits that one node sends without failures, and the CPU time of its simulation, on
 * average.
 */
function traffic(sim: Cluster, seconds: number): Traffic {
  const nodes = sim.nodes.length;
  const count = (): { datagrams: number; bytes: number } =>
    sim.nodes.reduce(
      (sum, { sent }) => ({
        datagrams: sum.datagrams + sent.datagrams,
        bytes: sum.bytes + sent.bytes + HEADER_BYTES * sent.datagrams,
      }),
      { datagrams: 0, bytes: 0 },
    );
  const before = count();
  const begun = process.cpuUsage();
  sim.run(seconds * 1000);
  const { user, system } = process.cpuUsage(begun);
  const after = count();
  const kbit = ((after.bytes - before.bytes) * 8) / 1000 / nodes / seconds;
  return {
    packets: (after.datagrams - before.datagrams) / nodes / seconds,
    kbit,
    processorMs: (user + system) / 1000 / nodes / seconds,
  };
}

/**
 * Turns a random node off `count` times. Returns how long it took each time until all other nodes
 * knew that the node was down.
 */
function deaths(sim: Cluster, count: number): number[] {
  const times: number[] = [];
  for (let index = 0; index < count; index++) {
    sim.run(1000 * sim.random.next());
    const running = sim.nodes.filter(({ state }) => state === "running");
    const victim = pick(sim.random, running);
    const begin = sim.now;
    const deadFor = new Set<NodeId>();
    sim.onEvent = (event) => {
      if (event.kind !== "member" || event.state !== "down") return;
      if (nodeIdOf(event.about) === victim.id) deadFor.add(event.node);
    };
    faults.restart(sim, victim.id, DOWN_MS, "powerOff");
    while (sim.now - begin < DOWN_MS && deadFor.size < running.length - 1) sim.run(1);
    if (deadFor.size === running.length - 1) times.push(sim.now - begin);
    sim.onEvent = () => {};
    sim.runUntil(begin + DOWN_MS + REST_MS);
  }
  return times;
}

/** Pauses a leader's machine `count` times for `ms`. Returns the share that moved a VIP. */
function pauses(profile: Profile["name"], ms: number, count: number): number {
  const sim = cluster({ nodes: 5, profile });
  let moved = 0;
  for (let index = 0; index < count; index++) {
    sim.run(500 * sim.random.next());
    const leader = pick(
      sim.random,
      sim.nodes.filter(({ ledVips }) => ledVips.size > 0),
    );
    const before = sim.counters.moves;
    faults.pauseMachine(sim, leader.id, ms);
    sim.run(ms + REST_MS);
    if (sim.counters.moves > before) moved += 1;
  }
  return moved / count;
}

/** Counts the moves of VIPs in ten minutes in which five healthy nodes lose packets. */
function losses(profile: Profile["name"], loss: number): number {
  const sim = cluster({ nodes: 5, profile });
  const before = sim.counters.moves;
  faults.degradeLinks(sim, { loss, jitterMs: 2 });
  sim.run(600_000);
  return sim.counters.moves - before;
}

function quantile(values: readonly number[], part: number): string {
  const sorted = values.toSorted((a, b) => a - b);
  const value = sorted[Math.min(sorted.length - 1, Math.floor(part * sorted.length))];
  return value === undefined ? "-" : String(Math.round(value));
}

function row(...cells: readonly (string | number)[]): void {
  process.stdout.write(`| ${cells.join(" | ")} |\n`);
}

function head(...cells: readonly string[]): void {
  process.stdout.write("\n");
  row(...cells);
  row(...cells.map(() => "---"));
}

/**
 * Runs the measurements, and prints their results as Markdown tables. `only` selects one table, and
 * `nodes` lists the cluster sizes for the table "size".
 */
export function printFigures({
  nodes: sizes,
  only,
}: {
  readonly nodes: readonly number[];
  readonly only: string;
}): void {
  const wanted = (part: string): boolean => only === "" || only === part;
  if (wanted("size")) {
    head("nodes", "packets/s a node", "kbit/s a node", "processor ms/s a node", "heap MB a node");
    for (const nodes of sizes) {
      const sim = cluster({ nodes, groups: Math.min(50, 2 * nodes) });
      const { packets, kbit, processorMs } = traffic(sim, 30);
      row(
        nodes,
        packets.toFixed(1),
        kbit.toFixed(1),
        processorMs.toFixed(1),
        (process.memoryUsage().heapUsed / 1e6 / nodes).toFixed(1),
      );
    }
  }
  if (wanted("profiles")) {
    head("profile", "power off p50 / p99 ms");
    for (const profile of PROFILE_NAMES) {
      const times = deaths(cluster({ nodes: 5, profile }), 100);
      row(profile, `${quantile(times, 0.5)} / ${quantile(times, 0.99)}`);
    }
  }
  if (wanted("pauses")) {
    head("pause of the machine, ms", ...PROFILE_NAMES);
    for (const ms of [300, 500, 900, 1500, 3000, 6000]) {
      row(ms, ...PROFILE_NAMES.map((profile) => `${Math.round(100 * pauses(profile, ms, 100))} %`));
    }
  }
  if (wanted("loss")) {
    head("packets lost", ...PROFILE_NAMES);
    for (const loss of [0.01, 0.02, 0.05, 0.1, 0.2, 0.3]) {
      row(`${Math.round(100 * loss)} %`, ...PROFILE_NAMES.map((profile) => losses(profile, loss)));
    }
  }
}
