import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import type { Random } from "../../lib/runtime/random.ts";
import {
  LEASE_TIMINGS as timings,
  LeaseMachine,
  type LeaseInput,
  type LeaseOutput,
  type LeaseTimings,
  type ObservedLease,
} from "./lease-machine.ts";

interface NetworkFaults {
  /** Probability that a request or its answer is lost. */
  readonly loss: number;
  readonly maxLatencyMs: number;
  /** Clock rates differ from true time by at most this fraction. */
  readonly drift: number;
}

interface Candidate {
  readonly machine: LeaseMachine;
  readonly rate: number;
  readonly offset: number;
  alive: boolean;
}

interface ScheduledEvent {
  readonly at: number;
  readonly order: number;
  readonly run: () => void;
}

/** A cluster of candidates around one Lease, in true time; every candidate has its own clock. */
class Simulation {
  now = 0;
  lease: ObservedLease | undefined;
  /** The highest number of leaders that existed at the same moment. */
  worst = 0;
  /** True time without any leader, summed. */
  leaderless = 0;
  requests = 0;
  faults: NetworkFaults;
  readonly candidates: Candidate[] = [];
  readonly #random: Random;
  #happenings: ScheduledEvent[] = [];
  #order = 0;

  constructor(options: {
    seed: number;
    count: number;
    faults: NetworkFaults;
    timings?: LeaseTimings;
  }) {
    this.#random = seededRandom(options.seed);
    this.faults = options.faults;
    for (let index = 0; index < options.count; index += 1) {
      const candidate: Candidate = {
        machine: new LeaseMachine({
          identity: `c${index}`,
          timings: options.timings ?? timings,
          random: this.#random,
        }),
        rate: 1 + (this.#random.next() * 2 - 1) * options.faults.drift,
        offset: this.#random.next() * 1e6,
        alive: true,
      };
      this.candidates.push(candidate);
      this.#at(this.#random.next() * 3_000, () => this.input(candidate, { kind: "start" }));
    }
  }

  input(candidate: Candidate, input: LeaseInput): void {
    if (!candidate.alive) return;
    for (const output of candidate.machine.handle(input, this.#local(candidate))) {
      this.#perform(candidate, output);
    }
    this.worst = Math.max(this.worst, this.leaders.length);
  }

  get leaders(): Candidate[] {
    return this.candidates.filter(({ alive, machine }) => alive && machine.isLeader);
  }

  runFor(ms: number): void {
    const end = this.now + ms;
    for (;;) {
      const happening = this.#happenings.toSorted((a, b) => a.at - b.at || a.order - b.order)[0];
      const timeouts = this.candidates
        .filter(({ alive }) => alive)
        .map((candidate) => ({
          candidate,
          at: this.#trueTime(candidate, candidate.machine.nextTimeout()),
        }))
        .toSorted((a, b) => a.at - b.at)[0];
      const at = Math.min(happening?.at ?? Infinity, timeouts?.at ?? Infinity);
      if (at > end) break;
      this.#moveTo(at);
      if (happening !== undefined && happening.at <= at) {
        this.#happenings = this.#happenings.filter((other) => other !== happening);
        happening.run();
      } else if (timeouts !== undefined) {
        this.input(timeouts.candidate, { kind: "timeout" });
      }
    }
    this.#moveTo(end);
  }

  #moveTo(at: number): void {
    const to = Math.max(at, this.now);
    if (this.leaders.length === 0) this.leaderless += to - this.now;
    this.now = to;
  }

  #local({ rate, offset }: Candidate): number {
    // Add a tiny amount, so that rounding never makes a timeout fire early on the candidate's
    // clock.
    return offset + this.now * rate + 1e-6;
  }

  #trueTime({ rate, offset }: Candidate, local: number | undefined): number {
    return local === undefined ? Infinity : (local - offset) / rate;
  }

  #at(delay: number, run: () => void): void {
    this.#order += 1;
    this.#happenings.push({ at: this.now + delay, order: this.#order, run });
  }

  #perform(candidate: Candidate, output: LeaseOutput): void {
    if (output.kind !== "read" && output.kind !== "write") return;
    const { loss, maxLatencyMs } = this.faults;
    const { request } = output;
    this.requests += 1;
    if (this.#random.next() < loss) return;
    this.#at(this.#random.next() * maxLatencyMs, () => {
      const answer: LeaseInput =
        output.kind === "write"
          ? this.#serve(output)
          : { kind: "answered", request, lease: this.lease };
      if (this.#random.next() >= loss) {
        this.#at(this.#random.next() * maxLatencyMs, () => this.input(candidate, answer));
      }
    });
  }

  #serve(output: LeaseOutput & { kind: "write" }): LeaseInput {
    const { request, write, resourceVersion } = output;
    if (resourceVersion !== this.lease?.resourceVersion) {
      return { kind: "failed", request, conflict: true };
    }
    const version = String(Number(resourceVersion ?? 0) + 1);
    this.lease = {
      holder: write.holder,
      durationMs: write.durationMs,
      transitions: write.transitions,
      resourceVersion: version,
      fingerprint: version,
    };
    this.#notifyAll(this.lease);
    return { kind: "answered", request, lease: this.lease };
  }

  /** The watches are worse than real ones: they lose and reorder events. */
  #notifyAll(lease: ObservedLease): void {
    const { loss, maxLatencyMs } = this.faults;
    for (const candidate of this.candidates.filter(() => this.#random.next() >= loss)) {
      const deliver = (): void => this.input(candidate, { kind: "changed", lease });
      this.#at(this.#random.next() * maxLatencyMs, deliver);
    }
  }
}

describe("LeaseMachine", () => {
  test("never two leaders, whatever is lost, late or drifts by 10 %", () => {
    fc.assert(
      fc.property(
        fc.integer(),
        fc.integer({ min: 2, max: 4 }),
        fc.double({ min: 0, max: 0.9, noNaN: true }),
        fc.integer({ min: 1, max: 20_000 }),
        (seed, count, loss, maxLatencyMs) => {
          const simulation = new Simulation({
            seed,
            count,
            faults: { loss, maxLatencyMs, drift: 0.1 },
          });
          simulation.runFor(300_000);
          expect(simulation.worst).toBeLessThanOrEqual(1);
          // Liveness: once the faults end, a candidate leads within one lease duration and one more
          // read.
          simulation.faults = { loss: 0, maxLatencyMs: 10, drift: 0.1 };
          simulation.runFor(120_000);
          expect(simulation.leaders).toHaveLength(1);
          expect(simulation.worst).toBe(1);
        },
      ),
      { numRuns: 150 },
    );
  });

  test("the checker can fail: a leader that clings to a Lease for longer than it lasts", () => {
    const worst = Array.from({ length: 40 }, (_, seed) => {
      const clinging = { ...timings, renewDeadlineMs: 160_000 };
      const simulation = new Simulation({
        seed,
        count: 3,
        timings: clinging,
        faults: { loss: 0.3, maxLatencyMs: 1_000, drift: 0.1 },
      });
      simulation.runFor(300_000);
      return simulation.worst;
    });
    expect(Math.max(...worst)).toBeGreaterThan(1);
  });

  test("without faults, leadership stays where it is, and only the renewals are sent", () => {
    const simulation = new Simulation({
      seed: 1,
      count: 3,
      faults: { loss: 0, maxLatencyMs: 20, drift: 0.01 },
    });
    simulation.runFor(10_000);
    const first = simulation.leaders[0];
    simulation.requests = 0;
    simulation.runFor(3_600_000);
    expect(simulation.requests).toBeLessThanOrEqual(364);
    expect(simulation.leaders).toEqual([first]);
    expect(simulation.lease?.transitions).toBe(0);
  });

  test("a killed leader is followed within 41 s, a cleanly stopped one at once", () => {
    for (let seed = 0; seed < 50; seed += 1) {
      const simulation = new Simulation({
        seed,
        count: 3,
        faults: { loss: 0, maxLatencyMs: 50, drift: 0.01 },
      });
      simulation.runFor(20_000);
      const first = simulation.leaders[0];
      if (first === undefined) throw new Error("there is no leader");
      first.alive = false;
      simulation.leaderless = 0;
      simulation.runFor(50_000);
      expect(simulation.leaders).toHaveLength(1);
      expect(simulation.leaderless).toBeLessThan(41_000);
      const second = simulation.leaders[0];
      if (second === undefined) throw new Error("there is no leader");
      simulation.leaderless = 0;
      simulation.input(second, { kind: "stop" });
      expect(second.machine.isLeader).toBe(false);
      simulation.runFor(5_000);
      expect(simulation.leaders).toHaveLength(1);
      expect(simulation.leaderless).toBeLessThan(500);
      expect(simulation.worst).toBe(1);
    }
  });

  test("a leader that can't renew steps down 30 s after it sent its last renewal", () => {
    const machine = new LeaseMachine({ identity: "me", timings, random: seededRandom(1) });
    const lease: ObservedLease = {
      holder: "me",
      durationMs: 40_000,
      transitions: 0,
      resourceVersion: "1",
      fingerprint: "1",
    };
    expect(machine.handle({ kind: "start" }, 0)).toEqual([{ kind: "read", request: 1 }]);
    expect(machine.handle({ kind: "answered", request: 1, lease: undefined }, 0)).toMatchObject([
      { kind: "write", request: 2, resourceVersion: undefined },
    ]);
    expect(machine.handle({ kind: "answered", request: 2, lease }, 900)).toEqual([
      { kind: "newLeader", identity: "me" },
      { kind: "startedLeading" },
    ]);
    // The write was sent at 0 and answered at 900. The deadline counts from sending, so it's
    // 30,000.
    for (
      let now = machine.nextTimeout();
      now !== undefined && now < 30_000;
      now = machine.nextTimeout()
    ) {
      for (const output of machine.handle({ kind: "timeout" }, now)) {
        expect(output.kind).not.toBe("stoppedLeading");
      }
    }
    expect(machine.nextTimeout()).toBe(30_000);
    expect(machine.handle({ kind: "timeout" }, 30_000)).toContainEqual({
      kind: "stoppedLeading",
      reason: "lost",
    });
  });

  test("an answer to a forgotten request changes nothing", () => {
    const machine = new LeaseMachine({ identity: "me", timings, random: seededRandom(1) });
    machine.handle({ kind: "start" }, 0);
    expect(machine.handle({ kind: "answered", request: 99, lease: undefined }, 1)).toEqual([]);
  });
});
