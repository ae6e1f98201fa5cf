/**
 * Causes one event after another, and waits for the controller each time. Each of its actions must
 * follow from the last event.
 */
import fc from "fast-check";
import { expect, test } from "vitest";
import { type CoreEvent, events, type Service, services } from "../../lib/kube/objects.ts";
import {
  mustKeepAddresses,
  findViolations,
  findOrderViolations,
} from "../../test/controller/end-state-checker.ts";
import { FormerAddressChecker } from "../../test/controller/former-address-checker.ts";
import { RecreationChecker } from "../../test/controller/recreation-checker.ts";
import { SequenceCluster } from "../../test/controller/sequence-cluster.ts";
import {
  mistakeHistory,
  recreationHistory,
  stepWithoutFaults,
  type Step,
} from "../../test/controller/sequence-steps.ts";
import { histories } from "../../test/seed.ts";
import { CONDITION } from "./world-fake.ts";

const PROBLEMS: readonly string[] = [
  "AllocationFailed",
  "LoadBalancerFailed",
  "not enough clusterips",
];

interface View {
  readonly uid: string;
  readonly shown: readonly string[];
  readonly reason: string;
  readonly isProblem: boolean;
  /** The addresses that the Service is to get back, according to its condition. */
  readonly former: readonly string[];
}

function viewOf({ metadata, status }: Service): View {
  const condition = status?.conditions?.find(({ type }) => type === CONDITION);
  const shown = (status?.loadBalancer?.ingress ?? []).map(
    ({ ip, hostname }) => ip ?? hostname ?? "",
  );
  return {
    uid: metadata.uid ?? "",
    shown,
    reason: `${condition?.reason}: ${condition?.message}`,
    isProblem: condition !== undefined && condition.reason !== "Assigned",
    former: [
      ...(condition?.message ?? "").matchAll(/(?:The Service|It later) had (.+?) from/g),
    ].flatMap(([, list = ""]) => list.split(" and ")),
  };
}

/** Records the changes in the controller's patches, to compare them with its events. */
class PatchRecorder {
  readonly #fixture: SequenceCluster;
  #views = new Map<string, View>();
  readonly expected = { assigned: 0, problems: 0 };
  readonly patched = new Map<string, number>();
  /** The addresses that Services have gained in this step, even if only for a moment. */
  readonly gains: { readonly name: string; readonly address: string }[] = [];
  /** Addresses that a Service got while another one had them, without valid sharing. */
  readonly duplicates: string[] = [];

  constructor(fixture: SequenceCluster) {
    this.#fixture = fixture;
    fixture.onPatched = () => this.#compare();
  }

  /** Starts from the Services' current state, which the controller didn't cause. */
  refresh(): ReadonlyMap<string, View> {
    this.#views = new Map(
      this.#fixture.world.client
        .peekAll<Service>(services)
        .map((service) => [service.metadata.name, viewOf(service)]),
    );
    return this.#views;
  }

  #compare(): void {
    const before = this.#views;
    for (const [name, view] of this.refresh()) {
      const old = before.get(name);
      if (old === undefined || JSON.stringify(old) === JSON.stringify(view)) continue;
      this.patched.set(name, (this.patched.get(name) ?? 0) + 1);
      if (view.isProblem && view.reason !== old.reason) this.expected.problems += 1;
      const gained = view.shown.filter((address) => !old.shown.includes(address));
      this.gains.push(...gained.map((address) => ({ name, address })));
      if (gained.length > 0) this.expected.assigned += 1;
      for (const [other, { shown }] of this.#views) {
        if (
          other !== name &&
          shown.some((address) => gained.includes(address)) &&
          !this.#fixture.mayShare(name, other)
        ) {
          this.duplicates.push(`${name} got ${gained.join()} beside ${other}`);
        }
      }
    }
  }
}

function counted(fixture: SequenceCluster, reasons: readonly string[]): number {
  return fixture.world.client
    .peekAll<CoreEvent>(events)
    .filter(({ reason }) => reason !== undefined && reasons.includes(reason))
    .reduce((sum, { count }) => sum + (count ?? 1), 0);
}

/** The Services that moved without a reason. */
function movedWithoutCause(
  fixture: SequenceCluster,
  before: ReadonlyMap<string, readonly string[]>,
  { stay, stayOrGetMore }: ReturnType<typeof mustKeepAddresses>,
): string[] {
  return stayOrGetMore.flatMap((name) => {
    const now = viewOf(fixture.world.get(name));
    const shown = before.get(name) ?? [];
    if (shown.every((address, index) => now.shown[index] === address)) return [];
    return stay.includes(name) || now.isProblem
      ? [`${name} had ${shown.join()} and has ${now.shown.join()}, ${now.reason}`]
      : [];
  });
}

/** The Services that have got a former address back. They may move, and needn't wait in line. */
function returned(before: ReadonlyMap<string, View>, { gains }: PatchRecorder): string[] {
  return gains.flatMap(({ name, address }) => {
    const { former = [], shown = [] } = before.get(name) ?? {};
    return former.includes(address) && !shown.includes(address) ? name : [];
  });
}

/** Checks each step. Returns how often a Service has got back what it had lost, or left. */
async function follow(steps: readonly Step[]): Promise<{ lost: number; left: number }> {
  const fixture = await SequenceCluster.begin();
  const recorder = new PatchRecorder(fixture);
  const formerAddresses = new FormerAddressChecker(fixture.world);
  const recreations = new RecreationChecker(fixture.world);
  for (const [index, each] of steps.entries()) {
    const views = recorder.refresh();
    const before = new Map([...views].map(([name, { shown }]) => [name, shown]));
    recorder.patched.clear();
    recorder.gains.length = 0;
    const done = fixture.perform(each);
    const changes =
      fixture.dropOverlappingPools() + (each.kind === "rename" || each.kind === "split" ? 2 : 1);
    for (const [name, { uid }] of recorder.refresh()) {
      if (views.get(name)?.uid !== uid) before.delete(name);
    }
    const kept = mustKeepAddresses(fixture.world, before, "name" in each ? each.name : undefined);
    await done;
    await fixture.world.settle(60_000);
    const at = `after step ${index}, ${JSON.stringify(each)}: ${fixture.state().join("; ")}`;
    expect(findViolations(fixture.world), at).toStrictEqual([]);
    expect(recorder.duplicates, at).toStrictEqual([]);
    expect(formerAddresses.check(each, changes), at).toStrictEqual([]);
    expect(recreations.check(each), at).toStrictEqual([]);
    for (const name of returned(views, recorder)) before.delete(name);
    expect(movedWithoutCause(fixture, before, kept), at).toStrictEqual([]);
    expect(
      findOrderViolations(fixture.world, before, "name" in each ? each.name : undefined),
      at,
    ).toStrictEqual([]);
    expect(
      { assigned: counted(fixture, ["IPAllocated"]), problems: counted(fixture, PROBLEMS) },
      `events, ${at}`,
    ).toStrictEqual(recorder.expected);
    // For each changed object, a Service can start a grace period, lose its IP, and get another.
    // It may also have to wait for an IP that is reserved for another Service that is losing one.
    const losers = [...recorder.refresh()].filter(([name, { shown }]) =>
      views.get(name)?.shown.some((address) => !shown.includes(address)),
    );
    const maxPatches = 3 * changes + Number(losers.length > 1);
    const busy = [...recorder.patched].filter(([, patches]) => patches > maxPatches);
    expect(busy, `patches, ${at}`).toStrictEqual([]);
  }
  return { lost: formerAddresses.returns, left: recreations.returns };
}

test("Services get their IPs back after any mistakes in pools, and across restarts", async () => {
  let returns = 0;
  await fc.assert(
    fc.asyncProperty(mistakeHistory(stepWithoutFaults), async (steps) => {
      returns += (await follow(steps)).lost;
    }),
    histories(30),
  );
  expect(returns).toBeGreaterThan(0);
});

test("recreated Services get their IPs back, gain no right, and keep nobody waiting", async () => {
  let returns = 0;
  await fc.assert(
    fc.asyncProperty(recreationHistory(stepWithoutFaults), async (steps) => {
      returns += (await follow(steps)).left;
    }),
    histories(25),
  );
  expect(returns).toBeGreaterThan(0);
});

test("every step has a correct result, no needless move, and one event per change", async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(stepWithoutFaults, { minLength: 10, maxLength: 40 }),
      async (steps) => void (await follow(steps)),
    ),
    histories(40),
  );
});
