/**
 * Causes one event after another, and waits for the controller each time. Each of its actions must
 * follow from the last event.
 */
import fc from "fast-check";
import { expect, test } from "vitest";
import { type CoreEvent, events, type Service, services } from "../../lib/kube/objects.ts";
import { entitled, findViolations, overtaken } from "../../test/controller/end-state-checker.ts";
import { SequenceCluster } from "../../test/controller/sequence-scene.ts";
import { calmStep, type Step } from "../../test/controller/sequence-steps.ts";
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
  };
}

/** Records the changes in the controller's patches, to compare them with its events. */
class Chronicle {
  readonly #scene: SequenceCluster;
  #views = new Map<string, View>();
  readonly expected = { assigned: 0, problems: 0 };
  readonly patched = new Map<string, number>();
  /** Addresses that a Service got while another one showed them. */
  readonly doubled: string[] = [];

  constructor(scene: SequenceCluster) {
    this.#scene = scene;
    scene.onPatched = () => this.#compare();
  }

  /** Starts from the Services' current state, which the controller didn't cause. */
  refresh(): ReadonlyMap<string, View> {
    this.#views = new Map(
      this.#scene.world.client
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
      if (gained.length > 0) this.expected.assigned += 1;
      for (const [other, { shown }] of this.#views) {
        if (
          other !== name &&
          shown.some((address) => gained.includes(address)) &&
          !this.#scene.mayShare(name, other)
        ) {
          this.doubled.push(`${name} got ${gained.join()} beside ${other}`);
        }
      }
    }
  }
}

function counted(scene: SequenceCluster, reasons: readonly string[]): number {
  return scene.world.client
    .peekAll<CoreEvent>(events)
    .filter(({ reason }) => reason !== undefined && reasons.includes(reason))
    .reduce((sum, { count }) => sum + (count ?? 1), 0);
}

/** The Services that moved without a reason. */
function movedWithoutCause(
  scene: SequenceCluster,
  before: ReadonlyMap<string, readonly string[]>,
  { stay, stayOrGetMore }: ReturnType<typeof entitled>,
): string[] {
  return stayOrGetMore.flatMap((name) => {
    const now = viewOf(scene.world.get(name));
    const shown = before.get(name) ?? [];
    if (shown.every((address, index) => now.shown[index] === address)) return [];
    return stay.includes(name) || now.isProblem
      ? [`${name} had ${shown.join()} and has ${now.shown.join()}, ${now.reason}`]
      : [];
  });
}

async function follow(steps: readonly Step[]): Promise<void> {
  const scene = await SequenceCluster.begin();
  const chronicle = new Chronicle(scene);
  for (const [index, each] of steps.entries()) {
    const before = new Map([...chronicle.refresh()].map(([name, { shown }]) => [name, shown]));
    const uids = new Map([...chronicle.refresh()].map(([name, { uid }]) => [name, uid]));
    chronicle.patched.clear();
    const done = scene.perform(each);
    const changes = scene.mendPools() + (each.kind === "rename" || each.kind === "split" ? 2 : 1);
    for (const [name, { uid }] of chronicle.refresh()) {
      if (uids.get(name) !== uid) before.delete(name);
    }
    const kept = entitled(scene.world, before, "name" in each ? each.name : undefined);
    await done;
    await scene.world.settle(60_000);
    const at = `after step ${index}, ${JSON.stringify(each)}: ${scene.state().join("; ")}`;
    expect(findViolations(scene.world), at).toStrictEqual([]);
    expect(chronicle.doubled, at).toStrictEqual([]);
    expect(movedWithoutCause(scene, before, kept), at).toStrictEqual([]);
    expect(
      overtaken(scene.world, before, "name" in each ? each.name : undefined),
      at,
    ).toStrictEqual([]);
    expect(
      { assigned: counted(scene, ["IPAllocated"]), problems: counted(scene, PROBLEMS) },
      `events, ${at}`,
    ).toStrictEqual(chronicle.expected);
    // For each changed object, a Service can start a grace period, lose its IP, and get another.
    const busy = [...chronicle.patched].filter(([, patches]) => patches > 3 * changes);
    expect(busy, `patches, ${at}`).toStrictEqual([]);
  }
}

test("every step has a correct result, no needless move, and one event per change", async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(calmStep, { minLength: 10, maxLength: 40 }), follow),
    histories(40),
  );
});
