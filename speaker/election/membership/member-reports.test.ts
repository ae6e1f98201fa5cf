import { expect, test } from "vitest";
import { addressOf, type Condition, membershipOf } from "../context-fake.ts";
import type { MemberOutput } from "../election-protocol.ts";
import type { MemberState } from "../messages/message.ts";
import { MemberReports } from "./member-reports.ts";
import { isRunning, type Membership } from "./membership.ts";

/** The reports about the member "a". Each method returns the outputs that it causes. */
class Reporter {
  readonly #outputs: MemberOutput[] = [];
  readonly #membership: Membership;
  readonly #reports: MemberReports;

  constructor(a: Condition) {
    this.#membership = membershipOf("c", { a });
    this.#reports = new MemberReports(this.#membership, (output) => this.#outputs.push(output));
  }

  declare(state: MemberState, isDown = false): MemberOutput[] {
    for (const member of this.#membership.all()) {
      const wasRunning = isRunning(member);
      this.#membership.declare(member, state, isDown);
      this.#reports.changed(member, wasRunning, 1_000);
    }
    return this.#outputs.splice(0);
  }

  returnsAs(incarnation: number): MemberOutput[] {
    this.declare("dead", true);
    for (const member of this.#membership.all()) {
      this.#reports.changed(
        { ...member, incarnation, state: "alive", isDown: false },
        false,
        1_000,
      );
    }
    return this.#outputs.splice(0);
  }

  kernelAnswers(now: number, node = "a"): MemberOutput[] {
    this.#reports.kernelAnswered(addressOf(node), now);
    return this.#outputs.splice(0);
  }

  down(): MemberOutput[] {
    for (const member of this.#membership.all()) this.#reports.down(member, 900, true);
    return this.#outputs.splice(0);
  }

  forget(): MemberOutput[] {
    this.#reports.forget("a");
    return this.#outputs.splice(0);
  }
}

const member = { kind: "member", node: "a" };
const unreachable = { kind: "unreachable", node: "a", isUnreachable: true };

test("a member is reported as alive, away, or down, when that changes", () => {
  const reporter = new Reporter("unseen");
  expect(reporter.declare("alive")).toEqual([{ ...member, state: "alive", before: undefined }]);
  expect(reporter.declare("suspect")).toEqual([]);
  expect(reporter.declare("left")).toEqual([{ ...member, state: "away", before: "alive" }]);
  expect(reporter.declare("dead")).toEqual([]);
  expect(reporter.declare("dead", true)).toEqual([{ ...member, state: "down", before: "away" }]);
  reporter.forget();
  expect(reporter.declare("alive")).toEqual([{ ...member, state: "alive", before: undefined }]);
});

test("a member that returns counts as restarted if its incarnation has jumped", () => {
  const reporter = new Reporter("alive");
  const isBack = { ...member, state: "alive", before: "down" };
  expect(reporter.returnsAs(1e12)).toEqual([isBack]);
  expect(reporter.returnsAs(1e12 + 3)).toEqual([isBack]);
  expect(reporter.returnsAs(1e12 + 20_000)).toEqual([{ ...isBack, isRestarted: true }]);
});

test("a silent node was heard before if its speaker or its kernel has ever answered", () => {
  const down = { kind: "nodeDown", node: "a", silentForMs: 900, isObserved: true };
  expect(new Reporter("alive").down()).toEqual([down]);
  const reporter = new Reporter("unseen");
  expect(reporter.down()).toEqual([{ ...down, neverHeard: true }]);
  reporter.kernelAnswers(1_000);
  expect(reporter.down()).toEqual([down]);
});

test.each<[Condition, boolean, number]>([
  ["alive", false, 5_000],
  ["alive", true, 90_000],
  ["left", false, 90_000],
])("a speaker that was %s (node down: %s) is unreachable after %i ms", (before, isDown, ms) => {
  const reporter = new Reporter(before);
  reporter.declare("dead", isDown);
  expect(reporter.kernelAnswers(1_000)).toEqual([]);
  expect(reporter.kernelAnswers(999 + ms)).toEqual([]);
  expect(reporter.kernelAnswers(1_000 + ms, "b")).toEqual([]);
  expect(reporter.kernelAnswers(1_000 + ms)).toEqual([unreachable]);
  expect(reporter.kernelAnswers(1e9)).toEqual([]);
});

test("a speaker that isn't dead is never unreachable", () => {
  const reporter = new Reporter("left");
  expect([...reporter.kernelAnswers(0), ...reporter.kernelAnswers(1e9)]).toEqual([]);
});

test.each<[string, (reporter: Reporter) => MemberOutput[]]>([
  ["returns", (reporter) => reporter.declare("alive")],
  ["is forgotten", (reporter) => reporter.forget()],
])("the report ends when the member %s", (_, end) => {
  const reporter = new Reporter("alive");
  reporter.declare("dead");
  reporter.kernelAnswers(6_000);
  expect(end(reporter)).toContainEqual({ ...unreachable, isUnreachable: false });
  expect(reporter.forget()).toEqual([]);
});
