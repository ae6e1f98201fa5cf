/**
 * Lets `simulate apply` and `simulate delete` judge random changes, makes them, and compares what
 * the commands state with what the real controller and speakers then do. Also checks the
 * rule that a pipeline relies on, with commits that have typing mistakes.
 */

import { isDeepStrictEqual } from "node:util";
import fc from "fast-check";
import { expect, test, vi } from "vitest";
import type { Effect } from "../../cli/diagnosis/change/effect.ts";
import { Allocator } from "../../lib/allocator/allocator.ts";
import { keyOf } from "../../lib/kube/objects.ts";
import { familyOf } from "../../lib/net/ip-address.ts";
import { histories } from "../seed.ts";
import { makeAndCheckRule } from "./gate-rule.ts";
import {
  type ActualService,
  type ActualState,
  type Judgment,
  PredictedCluster,
} from "./predicted-cluster.ts";
import { history, type TestChange } from "./random-changes.ts";
import { historyWithTypos, withTypo } from "./typos.ts";

type ValueOf<A> = A extends fc.Arbitrary<infer T> ? T : never;
type History = ValueOf<typeof history>;
type Predict = (cluster: PredictedCluster, change: TestChange) => Promise<Judgment>;

/** A change, what the command has stated about it, and what has happened. */
interface Trial {
  readonly change: TestChange;
  readonly effects: readonly Effect[];
  /** Whether the command has said that it can't check the order in which the objects arrive. */
  readonly isOrderOpen: boolean;
  readonly before: ActualState;
  readonly after: ActualState;
}

const NOTHING: ActualService = {
  addresses: [],
  pool: undefined,
  layer2: [],
  bgp: [],
  reached: [],
  isGranted: true,
};
const IP = /10\.0\.0\.\d+|fd00::\w+/g;

/** The facts that the effects state, in the words of `factsOf`. */
function statementsOf(effects: readonly Effect[]): string[] {
  return effects.flatMap(({ subject: { kind, namespace, name }, reason, message }) => {
    if (reason === "Invalid" || reason === "Conflict") return [`${kind} ${name} is invalid`];
    if (kind !== "Service") return [];
    const lost = /^Would (?:lose|release) (.*?),/.exec(message)?.[1]?.match(IP) ?? [];
    const facts = [
      ...lost.map((ip) => `loses ${ip}`),
      ...(/stay pending|have no IP/.test(message) ? ["is pending"] : []),
      ...(reason === "NoLongerAnnounced" ? ["is no longer announced"] : []),
      ...(message.startsWith("Wouldn't be announced at its new IP")
        ? ["gets an unannounced IP"]
        : []),
      ...(reason === "LosesMode" ? ["loses a mode"] : []),
    ];
    return facts.map((fact) => `${namespace}/${name} ${fact}`);
  });
}

/** What has happened between two states. */
function factsOf(before: ActualState, after: ActualState): string[] {
  const keys = new Set([...before.services.keys(), ...after.services.keys()]);
  const ofServices = [...keys].flatMap((key) => {
    const [old = NOTHING, now] = [before.services.get(key), after.services.get(key)];
    const lost = old.addresses.filter((ip) => now?.addresses.includes(ip) !== true);
    const facts = [
      ...lost.map((ip) => `loses ${ip}`),
      ...(now?.addresses.length === 0 ? ["is pending"] : []),
      ...trafficFactsOf(old, now ?? NOTHING),
    ];
    return facts.map((fact) => `${key} ${fact}`);
  });
  return [...ofServices, ...[...after.invalid].map((resource) => `${resource} is invalid`)];
}

function trafficFactsOf(old: ActualService, now: ActualService): string[] {
  const inFamily = (ips: readonly string[], ip: string): boolean =>
    ips.map(familyOf).includes(familyOf(ip));
  const served = [...now.layer2, ...now.bgp];
  const unserved = now.addresses.filter((ip) => !served.includes(ip));
  if (unserved.some((ip) => inFamily([...old.layer2, ...old.bgp], ip))) {
    return ["is no longer announced"];
  }
  if (unserved.some((ip) => !inFamily(old.addresses, ip))) return ["gets an unannounced IP"];
  const losesMode = (["layer2", "bgp"] as const).some((mode) =>
    served.some((ip) => inFamily(old[mode], ip) && !inFamily(now[mode], ip)),
  );
  return losesMode ? ["loses a mode"] : [];
}

/** The IPs and the pool that an effect promises a Service. Undefined if it promises none. */
function promiseIn({
  subject,
  message,
}: Effect): { key: string; names: string; pool: string } | undefined {
  const [, names = "", pool] =
    /^Would (?:lose [^,]*, and )?have ([^,]*?) from pool "(.*?)"/.exec(message) ?? [];
  return pool === undefined
    ? undefined
    : { key: `${subject.namespace}/${subject.name}`, names, pool };
}

/**
 * The Services whose free IP the order of events has decided: those that have traded places in the
 * wait for an IP, those that took one early, and one more waiting Service for each of those.
 */
function decidedByOrder(trial: Trial): Set<string> {
  const { effects, after, isOrderOpen } = trial;
  if (!isOrderOpen) return new Set();
  const stated = new Set(
    statementsOf(effects)
      .filter((each) => each.endsWith("is pending"))
      .map(serviceIn),
  );
  const actual = new Set(
    [...after.services].filter(([, { addresses }]) => addresses.length === 0).map(([key]) => key),
  );
  const early = new Set(tookEarly(trial, stated)).difference(actual);
  const others = stated.symmetricDifference(actual).difference(early);
  return stated.size === actual.size || others.size <= early.size ? early.union(others) : early;
}

/** The Services that may have taken a free IP while only a part of the change had arrived. */
function tookEarly({ change, effects, before, after }: Trial, pending: Set<string>): string[] {
  const changesPools = change.manifests.some(({ kind }) => /IPAddressPool|Namespace/.test(kind));
  const movers = [...before.services.keys(), ...after.services.keys()].filter(
    (key) =>
      !isDeepStrictEqual(before.services.get(key)?.addresses, after.services.get(key)?.addresses),
  );
  const fromOtherPool = effects
    .flatMap((effect) => promiseIn(effect) ?? [])
    .filter(({ key, names, pool }) => {
      const { addresses, pool: actualPool } = after.services.get(key) ?? NOTHING;
      const hasWaited = before.services.get(key)?.addresses.length === 0;
      const hasOtherIp = !addresses.some((ip) => names.match(IP)?.includes(ip));
      const hasRival = changesPools || movers.some((each) => each !== key);
      return (
        hasRival && actualPool !== pool && (names.includes("a free") || (hasWaited && hasOtherIp))
      );
    });
  const precedesItsPool = (key: string): boolean => {
    const index = change.manifests.findIndex((each) => keyOf(each) === key);
    const pool = after.services.get(key)?.pool;
    const later = index === -1 ? [] : change.manifests.slice(index);
    return later.some(({ kind, metadata }) => kind === "IPAddressPool" && metadata.name === pool);
  };
  return [...fromOtherPool.map(({ key }) => key), ...[...pending].filter(precedesItsPool)];
}

/**
 * The changed Services that have shared an IP, if the command doesn't pass the loss of one of them,
 * but another one has left instead.
 */
function swappedSharers({ change, effects, before, after, isOrderOpen }: Trial): string[] {
  const changed = isOrderOpen ? change.manifests.map(keyOf) : [];
  const holders = ({ services }: ActualState, ip: string): string[] =>
    changed.filter((key) => services.get(key)?.addresses.includes(ip));
  return statementsOf(effects.filter(({ severity }) => severity !== "note")).flatMap((fact) => {
    const ip = / loses (\S+)$/.exec(fact)?.[1] ?? "";
    const [former, present] = [holders(before, ip), holders(after, ip)];
    return present.includes(serviceIn(fact)) && present.length < former.length ? former : [];
  });
}

function serviceIn(fact: string): string {
  return fact.split(" ", 1).join();
}

/** Expects that the effects state all facts and no others, and that their promises are kept. */
function expectSame(trial: Trial): void {
  const { change, effects, before, after } = trial;
  const isRace = ({ reason, subject, message }: Effect): boolean =>
    reason === "Conflict" &&
    change.manifests.some(
      ({ kind, metadata: { name } }) =>
        kind === subject.kind && name !== subject.name && message.includes(`"${name}"`),
    );
  if (effects.some(isRace)) {
    // Of two changed resources, the one that arrives first wins their conflict.
    expect(after.invalid.size).toBeGreaterThan(0);
    return;
  }
  const decided = decidedByOrder(trial);
  // An IP that one of those hasn't taken can fulfill the request of another Service.
  const requesters = effects
    .filter(({ reason }) => reason === "RequestRefused" && decided.size > 0)
    .map(({ subject }) => `${subject.namespace}/${subject.name}`)
    .filter((key) => after.services.get(key)?.isGranted === true);
  const mayLose = new Set([...requesters, ...swappedSharers(trial)]);
  const uncertain = decided.union(mayLose);
  const isCertain = (fact: string): boolean =>
    !uncertain.has(serviceIn(fact)) || (/ loses [\df]/.test(fact) && !mayLose.has(serviceIn(fact)));
  expect(new Set(statementsOf(effects).filter(isCertain))).toEqual(
    new Set(factsOf(before, after).filter(isCertain)),
  );
  for (const effect of effects) {
    const promise = promiseIn(effect);
    if (promise === undefined || uncertain.has(promise.key)) continue;
    const { key, names, pool } = promise;
    const actual = after.services.get(key);
    const addresses = expect.arrayContaining(names.match(IP) ?? []);
    expect(actual, effect.message).toMatchObject({ pool, addresses });
    expect(actual?.addresses, effect.message).toHaveLength(names.split(" and ").length);
    if (effect.reason === "RequestRefused") expect(actual?.isGranted, effect.message).toBe(false);
  }
}

/** Runs a history, and returns the reasons of all effects. */
async function check(
  { configuration, services, podNodes, changes }: History,
  predict: Predict,
): Promise<string[]> {
  const cluster = new PredictedCluster();
  const reasons: string[] = [];
  await cluster.start(configuration);
  try {
    await cluster.make({ verb: "apply", manifests: services }, podNodes);
    for (const change of changes) {
      await cluster.deleteInvalid();
      const before = cluster.actual();
      const judgment = await predict(cluster, change);
      const { effects, notChecked } = judgment;
      const isOrderOpen = notChecked.some((each) => each.includes("the order"));
      await makeAndCheckRule(cluster, change, judgment);
      expectSame({ change, effects, isOrderOpen, before, after: cluster.actual() });
      reasons.push(...effects.map(({ reason }) => reason));
    }
  } finally {
    await cluster.stop();
  }
  return reasons;
}

test("the controller and the speakers do what the commands state", async () => {
  const reasons = new Set<string>();
  const property = fc.asyncProperty(history, async (each) => {
    const found = await check(each, (cluster, change) => cluster.predict(change));
    for (const reason of found) reasons.add(reason);
  });
  await fc.assert(property, histories(40));
  const usual = ["ChangesAddress", "LosesAddress", "StaysPending", "NoLongerAnnounced", "Conflict"];
  expect([...reasons]).toEqual(expect.arrayContaining(usual));
});

test("it catches a prediction that doesn't free the IP of a deleted Service", async () => {
  const withBug: Predict = async (cluster, change) => {
    const bug = vi.spyOn(Allocator.prototype, "release").mockReturnValue([]);
    return cluster.predict(change).finally(() => bug.mockRestore());
  };
  const property = fc.asyncProperty(history, async (each) => void (await check(each, withBug)));
  const { errorInstance } = await fc.check(property, { seed: 1, numRuns: 200, endOnFailure: true });
  expect(errorInstance).toMatchObject({ name: "AssertionError" });
});

/** Acts as a pipeline, which applies only the commits that pass. Returns all exit codes. */
async function runPipeline(
  { configuration, services, podNodes, commits }: ValueOf<typeof historyWithTypos>,
  flags = "",
): Promise<unknown[]> {
  const cluster = new PredictedCluster();
  const codes: unknown[] = [];
  await cluster.start(configuration);
  try {
    await cluster.make({ verb: "apply", manifests: services }, podNodes);
    for (const commit of commits) {
      const change = "verb" in commit ? commit : withTypo(cluster.manifests(), commit);
      const judgment = await cluster.predict(change, flags);
      if (judgment.code === 0) await makeAndCheckRule(cluster, change, judgment);
      codes.push(judgment.code);
    }
  } finally {
    await cluster.stop();
  }
  return codes;
}

test("a commit that passes does no harm, even with a typing mistake", async () => {
  const codes = new Set<unknown>();
  const property = fc.asyncProperty(historyWithTypos, async (each) => {
    for (const code of await runPipeline(each)) codes.add(code);
  });
  await fc.assert(property, histories(20));
  expect(codes).toEqual(new Set([0, 1, 2]));
});

test("it catches a command that passes what it only assumes", async () => {
  const property = fc.asyncProperty(
    historyWithTypos,
    async (each) => void (await runPipeline(each, " --accept-assumptions")),
  );
  const { errorInstance } = await fc.check(property, { seed: 1, numRuns: 200, endOnFailure: true });
  expect(errorInstance).toMatchObject({ name: "AssertionError" });
});
