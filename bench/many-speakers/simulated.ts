/** The simulation's prediction for the steps of `real.ts`. */
import assert from "node:assert/strict";
import { Election } from "../../speaker/election/election.ts";
import { PROFILES } from "../../speaker/election/timing.ts";
import { Cluster } from "../../test/sim/cluster.ts";
import { groupRows } from "../../test/sim/draw.ts";
import type { NodeId } from "../../test/sim/events.ts";
import { powerOffForGood, restart } from "../../test/sim/faults.ts";
import { HEADER_BYTES } from "../../test/sim/figures.ts";
import { METRICS, type Plan, type Report, type Step, deathsOf } from "./plan.ts";

/** Long enough for every election of a step to end. */
const STEP_MS = 8000;
const IDLE_MS = 5000;
/** In a rolling update, a speaker is away for a second, and ready two seconds later. */
const UPDATE = { downMs: 1000, everyMs: 3000 } as const;

export function simulate(plan: Plan, report: Report): void {
  const simulation = new Simulation(plan, report);
  const { cluster } = simulation;
  simulation.settle("Cold start");
  simulation.step("Idle", () => reportTraffic(cluster, report));
  simulation.step("Rolling update", () => {
    for (const { id } of cluster.nodes.slice(0, plan.updates)) {
      restart(cluster, id, UPDATE.downMs, "update");
      cluster.run(UPDATE.everyMs);
    }
  });
  for (const [step, count] of deathsOf(plan)) {
    const running = cluster.nodes.filter(({ state }) => state === "running");
    for (const { id } of running.slice(-count)) powerOffForGood(cluster, id);
    simulation.settle(step);
  }
}

class Simulation {
  readonly cluster: Cluster;
  readonly #report: Report;
  readonly #leaders = new Map<string, NodeId>();
  #lastMoveAt = 0;
  #falseFailovers = 0;

  constructor({ nodes, vips }: Plan, report: Report) {
    this.#report = report;
    this.cluster = new Cluster({
      seed: 1,
      nodes,
      profile: PROFILES.default,
      machine: (options, random, wallMs) => new Election(options, random, wallMs),
      keys: [new Uint8Array(32)],
      checkers: [],
    });
    this.cluster.onEvent = (event) => {
      if (event.kind === "leads") this.#noteLeader(event.address, event.node);
    };
    const candidates = this.cluster.nodes.map(({ name }) => ({ node: name, score: 0 }));
    for (let index = 0; index < vips; index++) {
      for (const row of groupRows(index, candidates)) this.cluster.api.upsert(row, 0);
    }
  }

  step(step: Step, run: () => void): void {
    this.#falseFailovers = 0;
    run();
    this.#report(step, METRICS.falseFailovers, this.#falseFailovers);
  }

  /** A step in which only time passes, until the elections have ended. */
  settle(step: Step): void {
    const { cluster } = this;
    const begin = cluster.now;
    this.step(step, () => cluster.run(STEP_MS));
    for (const { address } of cluster.rows()) assert.equal(cluster.leaders(address).size, 1);
    this.#report(step, METRICS.settled, (this.#lastMoveAt - begin) / 1000);
  }

  #noteLeader(vip: string, node: NodeId): void {
    const before = this.#leaders.get(vip);
    if (before === node) return;
    this.#leaders.set(vip, node);
    this.#lastMoveAt = this.cluster.now;
    if (before !== undefined && this.cluster.node(before).forwards) this.#falseFailovers += 1;
  }
}

function reportTraffic(cluster: Cluster, report: Report): void {
  const sum = (key: "datagrams" | "bytes"): number =>
    cluster.nodes.reduce((total, { sent }) => total + sent[key], 0);
  const before = { datagrams: sum("datagrams"), bytes: sum("bytes") };
  cluster.run(IDLE_MS);
  const nodeSeconds = (cluster.nodes.length * IDLE_MS) / 1000;
  const datagrams = sum("datagrams") - before.datagrams;
  const bytes = sum("bytes") - before.bytes + datagrams * HEADER_BYTES;
  report("Idle", METRICS.datagrams, datagrams / nodeSeconds);
  report("Idle", METRICS.traffic, bytes / 1000 / nodeSeconds);
}
