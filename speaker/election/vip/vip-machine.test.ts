/** The numbers are the rows of the transition table. Times are literal, to guard timing.ts too. */
import { describe, expect, test } from "vitest";
import { macOf } from "../context-fake.ts";
import {
  BACKUP,
  deadlineOf,
  transition,
  type Transition,
  type VipEvent,
  type VipState,
} from "./vip-machine.ts";
import type { VipView } from "./vip-view.ts";

type View = Pick<VipView, keyof VipView>;

/** A healthy node that is first in rank for a VIP whose leader is gone. */
const HEALTHY: View = {
  otherLeader: undefined,
  hasQuorum: true,
  isEligible: true,
  isAllowed: true,
  isTerminating: false,
  isDetached: false,
  isRecovering: false,
  wasWithdrawn: false,
  whyIneligible: "NotEligible",
  isIsolated: false,
  isInMinority: false,
  inheritedTerm: undefined,
  isSuccessor: false,
  isOtherLeaderPending: false,
  isReportedOwner: false,
  hasConflictAhead: false,
  isInitial: false,
  isReplaceable: false,
  vacancyReason: "LeaderDead",
  needsProbe: true,
  isBlocked: false,
  random: () => 0,
  mayLoseTo: () => false,
  isBeaten: () => false,
  newTerm: () => 99,
  termAbovePreempted: (term) => term,
  isCandidate: () => true,
  takeoverDelayMs: 0,
  successor: () => undefined,
};
const otherLeader = { node: "b", hasQuorum: true, state: "leader", term: 10 } as const;
const host = { address: "10.0.0.81", mac: "host", interfaceIndex: 2, isGateway: false };

const probing = { kind: "probing", sent: 1, deadline: 1_035 } as const;
const conflict = { kind: "conflict", mac: "host", deadline: 4_000 } as const;
const releasing = { kind: "releasing", term: 7, successor: "b", deadline: 4_000 } as const;
const leader = {
  kind: "leader",
  term: 7,
  reason: "LeaderDead",
  waitsForDataPlane: false,
  refreshAt: 61_000,
} as const;

function evaluate(state: VipState, view: Partial<View> = {}, now = 1_000): Transition {
  return react(state, { kind: "evaluate" }, view, now);
}

function react(
  state: VipState,
  event: VipEvent,
  view: Partial<View> = {},
  now = 1_000,
): Transition {
  return transition(state, event, { ...HEALTHY, ...view } as VipView, now);
}

/** Evaluates at each deadline from 1,000 ms on, until the node leads. */
function runUntilLeader(first: VipState): { probesAt: number[]; leadsAt: number } {
  const probesAt: number[] = [];
  let state = first;
  let now = 1_000;
  for (let steps = 0; steps < 20 && state.kind !== "leader"; steps++) {
    now = deadlineOf(state) ?? now;
    const next = evaluate(state, {}, now);
    if (next.action === "probe") probesAt.push(now);
    state = next.state;
  }
  return { probesAt, leadsAt: state.kind === "leader" ? now : Infinity };
}

describe.each([BACKUP, probing, conflict])("in the state $kind, a node", (state) => {
  test("1. resumes its own claim with the same term, and without waiting", () => {
    expect(evaluate(state, { inheritedTerm: 7, otherLeader })).toEqual({
      state: { ...leader, reason: "Resumed" },
    });
  });

  test("1. doesn't resume a claim that another one beats", () => {
    const view = { inheritedTerm: 7, otherLeader, isBeaten: () => true };
    expect(evaluate(state, view)).toEqual({ state: BACKUP });
  });

  test("2. takes a VIP that is handed over with a new term, and waits for the data plane", () => {
    expect(evaluate(state, { otherLeader, isSuccessor: true })).toEqual({
      state: {
        ...leader,
        term: 99,
        reason: "HandedOver",
        waitsForDataPlane: true,
        staysUntil: 4_000,
      },
    });
  });

  test.each<[string, Partial<View>]>([
    ["another node leads", { otherLeader }],
    ["it can't take the VIP", { isEligible: false }],
    ["it can't accept a handover", { otherLeader, isSuccessor: true, isEligible: false }],
    ["it owns the address, but can't take it", { isReportedOwner: true, isEligible: false }],
    ["a better candidate is in conflict", { hasConflictAhead: true }],
  ])("3. is a backup without a deadline if %s", (_, view) => {
    expect(evaluate(state, view)).toEqual({ state: { kind: "backup" } });
  });

  test("4. leads a VIP that another candidate has found on this node", () => {
    expect(evaluate(state, { isReportedOwner: true, hasConflictAhead: true })).toEqual({
      state: { ...leader, term: 99, reason: "Resumed" },
    });
  });
});

describe("a backup", () => {
  test("5. takes over at once if no probe is needed", () => {
    expect(evaluate(BACKUP, { needsProbe: false })).toEqual({ state: { ...leader, term: 99 } });
  });

  test("6. probes at once if it's the first candidate", () => {
    expect(evaluate(BACKUP)).toEqual({ state: { kind: "probing", sent: 0, deadline: 1_000 } });
  });

  test("6. counts its delay from the start of the vacancy", () => {
    const view = { takeoverDelayMs: 1_500 };
    const { state } = evaluate(BACKUP, view);
    expect(deadlineOf(state)).toBe(2_500);
    expect(evaluate(state, view, 2_499)).toEqual({ state });
    expect(evaluate(state, view, 2_500).state.kind).toBe("probing");
  });
});

describe("a probing node", () => {
  test.each<VipEvent>([
    { kind: "liveLeader", mac: "host", yields: false },
    { kind: "owner", mac: "host" },
  ])("7. is in conflict after the event $kind", (event) => {
    expect(react(probing, event)).toEqual({ state: conflict });
  });

  test("7. is in conflict if the host that it checks is alive", () => {
    const alive = { kind: "hostAlive", mac: "host" } as const;
    expect(react({ ...probing, hosts: [host] }, alive)).toEqual({ state: conflict });
  });

  test("8. starts again when an unknown host replies, and checks it", () => {
    expect(react(probing, { kind: "unknownHost", host })).toEqual({
      state: { kind: "probing", sent: 0, deadline: 1_000, hosts: [host], unicastProbeMac: "host" },
    });
  });

  test("8. starts again only once, so that a cache can't block the VIP", () => {
    const state = { ...probing, hosts: [host] };
    expect(react(state, { kind: "unknownHost", host })).toEqual({ state });
    const second = { ...host, mac: "second" };
    expect(react(state, { kind: "unknownHost", host: second })).toEqual({
      state: { ...state, hosts: [host, second] },
    });
  });

  test("8. checks four hosts at most, and one host for each of its addresses", () => {
    const hosts = [1, 2, 3, 4, 5].map((last) => ({ ...host, address: `10.0.0.${last}` }));
    let state: VipState = probing;
    for (const each of hosts) state = react(state, { kind: "unknownHost", host: each }).state;
    expect(state).toMatchObject({ hosts: hosts.slice(0, 4) });
  });

  test("8. keeps its deadline when a cache replies, and remembers the MAC address", () => {
    expect(react(probing, { kind: "cached", mac: macOf("a") })).toEqual({
      state: { ...probing, unicastProbeMac: macOf("a") },
    });
  });

  test("9. sends three ARP probes 35 ms apart, and leads after 105 ms", () => {
    expect(runUntilLeader(BACKUP)).toEqual({ probesAt: [1_000, 1_035, 1_070], leadsAt: 1_105 });
    expect(evaluate(probing, {}, 1_034)).toEqual({ state: probing });
  });

  test("9. sends them 250 ms apart after a host has replied", () => {
    const { state } = react(probing, { kind: "unknownHost", host });
    expect(runUntilLeader(state)).toEqual({ probesAt: [1_000, 1_250, 1_500], leadsAt: 1_750 });
  });

  test.each([
    { isReplaceable: true, hosts: [host], waitMs: 4_000 },
    { isReplaceable: true, hosts: [{ ...host, isGateway: true }], waitMs: 250 },
    { isReplaceable: true, hosts: [{ ...host, isGateway: true }, host], waitMs: 4_000 },
    { isReplaceable: true, hosts: undefined, waitMs: 35 },
    { isReplaceable: false, hosts: [host], waitMs: 250 },
  ])("9. gives the controller time to replace a new VIP that a host may use: %o", (each) => {
    const { isReplaceable, hosts, waitMs } = each;
    const state = { ...probing, sent: 2, hosts };
    expect(deadlineOf(evaluate(state, { isReplaceable }, 1_035).state)).toBe(1_035 + waitMs);
  });

  test.each([
    { isInitial: true, vacancyReason: "FirstInRank", waits: true },
    { isInitial: false, vacancyReason: "FirstInRank", waits: false },
    { isInitial: true, vacancyReason: "LeaderNotFresh", waits: false },
  ] as const)("9. waits for the data plane only at the initial election: %o", (view) => {
    expect(evaluate({ ...probing, sent: 3 }, view, 1_035).state).toMatchObject({
      reason: view.vacancyReason,
      waitsForDataPlane: view.waits,
    });
  });
});

describe("a node in conflict", () => {
  test("10. probes again after 2 to 3 s", () => {
    const owner = { kind: "owner", mac: "host" } as const;
    expect(deadlineOf(react(probing, owner, { random: () => 0 }).state)).toBe(4_000);
    expect(deadlineOf(react(probing, owner, { random: () => 1 }).state)).toBeCloseTo(3_000);
    expect(evaluate(conflict, {}, 3_999)).toEqual({ state: conflict });
    expect(evaluate(conflict, {}, 4_000)).toEqual({
      state: { kind: "probing", sent: 0, deadline: 4_000, mac: "host" },
    });
  });

  test("10. gives the host 750 ms to reply again", () => {
    expect(runUntilLeader(conflict)).toEqual({ probesAt: [4_000, 4_250, 4_500], leadsAt: 4_750 });
  });
});

describe("a leader", () => {
  const successor = (): string => "b";

  test("11. steps down if another claim wins", () => {
    const isBeaten = (state: string, term: number): boolean => state === "leader" && term === 7;
    expect(evaluate(leader, { isBeaten, successor })).toEqual({
      state: { kind: "backup", lost: "BetterClaim" },
    });
  });

  test("11. raises its term above that of a preempted leader", () => {
    expect(evaluate(leader, { termAbovePreempted: (term) => term + 5 })).toEqual({
      state: { ...leader, term: 12 },
    });
  });

  test.each([true, false])("12. hands over within 3 s (eligible: %s)", (isEligible) => {
    expect(evaluate(leader, { successor, isEligible })).toEqual({ state: releasing });
  });

  test("12. lets a better candidate preempt it for 60 s after the initial election", () => {
    const view: Partial<View> = {
      needsProbe: false,
      vacancyReason: "FirstInRank",
      successor: (isNew) => (isNew ? "a" : undefined),
    };
    const initial = evaluate(BACKUP, { ...view, isInitial: true }).state;
    expect(evaluate(initial, view, 60_999).state).toMatchObject({ successor: "a" });
    expect(evaluate(initial, view, 61_000).state.kind).toBe("leader");
    const later = evaluate(BACKUP, view).state;
    expect(evaluate(later, view).state.kind).toBe("leader");
  });

  test("12. keeps a VIP that was just handed over, unless it can't serve it", () => {
    const state = { ...leader, staysUntil: 2_500 };
    expect(deadlineOf(evaluate(state, { successor }).state)).toBe(2_500);
    expect(evaluate(state, { successor, isEligible: false }).state.kind).toBe("releasing");
    expect(evaluate(state, { successor, isTerminating: true }).state.kind).toBe("releasing");
    expect(evaluate(state, { successor }, 2_500).state.kind).toBe("releasing");
  });

  test("12. passes on a VIP that it got while terminating, but not back at once", () => {
    const view = { isTerminating: true, isSuccessor: true, otherLeader };
    const { state } = evaluate(BACKUP, view);
    const to = (node: string): Partial<View> => ({ isTerminating: true, successor: () => node });
    expect(evaluate(state, to("c")).state.kind).toBe("releasing");
    expect(evaluate(state, to(otherLeader.node)).state.kind).toBe("leader");
    expect(evaluate(state, to(otherLeader.node), 4_000).state.kind).toBe("releasing");
  });

  test("13. steps down if no node is eligible", () => {
    const view = { isEligible: false, isAllowed: false, whyIneligible: "Stopping" } as const;
    expect(evaluate(leader, view)).toEqual({ state: { kind: "backup", lost: "Stopping" } });
  });

  test("isn't elected while it recovers, with or without probes", () => {
    const view = { isRecovering: true, needsProbe: false };
    expect(evaluate(BACKUP, view).state.kind).toBe("probing");
    expect(evaluate({ ...probing, sent: 3 }, view, 2_000).state.kind).toBe("probing");
  });

  test("13. stays if it only lacks an interface, and no node is eligible", () => {
    expect(evaluate(leader, { isEligible: false })).toEqual({ state: leader });
  });

  test("14. confirms a provisional claim when it's no longer isolated", () => {
    const { state } = evaluate(BACKUP, { needsProbe: false, isIsolated: true });
    expect(state).toMatchObject({ kind: "leader", term: 0 });
    expect(
      react(state, { kind: "otherAnnouncerSeen" }, { isIsolated: true }).action,
    ).toBeUndefined();
    expect(evaluate(state, { isIsolated: true })).toEqual({ state });
    expect(evaluate(state)).toEqual({ state: { ...leader, term: 99 }, action: "announce" });
  });

  test("14. sends its first refresh after 30 to 60 s", () => {
    const refreshAt = (random: number): number | undefined =>
      deadlineOf(evaluate(BACKUP, { needsProbe: false, random: () => random }).state);
    expect(refreshAt(0)).toBe(61_000);
    expect(refreshAt(1)).toBe(31_000);
  });

  test("14. sends a gratuitous ARP every 60 s", () => {
    const state = { ...leader, refreshAt: 121_000 };
    expect(evaluate(leader, {}, 60_999)).toEqual({ state: leader });
    expect(evaluate(leader, {}, 61_000)).toEqual({ state, action: "refresh" });
  });

  test("15. probes at most every 250 ms, however often another leader announces", () => {
    const state = { ...leader, probeAt: 3_900, probedAt: 900 };
    const next = react(state, { kind: "otherAnnouncerSeen" }, { hasQuorum: false });
    expect(deadlineOf(next.state)).toBe(1_150);
  });

  test("15. probes for another leader every 3 s while it has no quorum", () => {
    const view = { hasQuorum: false };
    const state = { ...leader, probeAt: 4_000 };
    expect(evaluate(leader, view)).toEqual({ state });
    expect(deadlineOf(state)).toBe(4_000);
    expect(evaluate(state, view, 3_999)).toEqual({ state });
    expect(evaluate(state, view, 4_000)).toEqual({
      state: { ...leader, probeAt: 7_000, probedAt: 4_000 },
      action: "probe",
    });
    expect(evaluate(state, { hasQuorum: true }, 4_000).state).toEqual({
      ...leader,
      probedAt: 4_000,
    });
  });

  test("15. with a quorum, probes only when it defends the VIP against a MAC address", () => {
    const event = { kind: "otherAnnouncerSeen", mac: macOf("b") } as const;
    const probed = evaluate(react(leader, event).state, {});
    expect(probed.action).toBe("probe");
    expect(react(probed.state, event, {}, 1_001).state).toMatchObject({ probeAt: undefined });
  });

  test("15. probes at once when another leader announces, and remembers its MAC address", () => {
    const view = { hasQuorum: false };
    const { state } = react(leader, { kind: "otherAnnouncerSeen", mac: macOf("b") }, view);
    expect(state).toMatchObject({ probeAt: 1_000, unicastProbeMac: macOf("b") });
    expect(react(state, { kind: "otherAnnouncerSeen" }, view).state).toMatchObject({
      unicastProbeMac: macOf("b"),
    });
  });

  test("15. leaves 250 ms between its probes, however often another leader announces", () => {
    const view = { hasQuorum: false };
    const probed = evaluate({ ...leader, probeAt: 1_000 }, view).state;
    expect(deadlineOf(react(probed, { kind: "otherAnnouncerSeen" }, view, 1_001).state)).toBe(
      1_250,
    );
  });

  test("16. yields to a live leader only if it loses the tie-break", () => {
    const event = { kind: "liveLeader", mac: "host" } as const;
    expect(react(leader, { ...event, yields: true })).toEqual({ state: conflict });
    expect(react(leader, { ...event, yields: false })).toEqual({ state: leader });
  });

  test("17. defends the VIP at most every 3 s", () => {
    const event = { kind: "otherAnnouncerSeen" } as const;
    const state = { ...leader, defendedAt: 1_000 };
    expect(react(leader, event)).toEqual({ state, action: "announce" });
    expect(react(state, event, {}, 3_999)).toEqual({ state: { ...state, refreshAt: 4_000 } });
    expect(react(state, event, {}, 4_000).action).toBe("announce");
  });

  test.each([
    [1_500, 4_000],
    [3_900, 4_900],
    [4_000, 4_000],
  ])("17. a member that may win announces at %d ms, and is answered at %d ms", (now, at) => {
    const event = { kind: "otherAnnouncerSeen", mac: macOf("b") } as const;
    const deferred = { ...leader, defendedAt: 1_000, refreshAt: 4_000 };
    const next = react(deferred, event, { mayLoseTo: () => true }, now);
    expect(next.action).toBeUndefined();
    expect(next.state).toMatchObject({ refreshAt: at });
  });

  test("17. a host that keeps announcing causes one defense and one refresh in 3 s", () => {
    let state: VipState = leader;
    const sent: string[] = [];
    for (let now = 1_000; now < 10_000; now += 100) {
      for (const kind of ["evaluate", "otherAnnouncerSeen"] as const) {
        const next = react(state, { kind }, {}, now);
        state = next.state;
        if (next.action !== undefined) sent.push(`${next.action} ${now}`);
      }
    }
    expect(sent).toEqual([
      "announce 1000",
      "refresh 4000",
      "announce 4000",
      "refresh 7000",
      "announce 7000",
    ]);
  });
});

describe("a releasing node", () => {
  const isBeaten = (state: string, term: number): boolean => state === "releasing" && term === 7;
  const handedOver = { state: { kind: "backup", lost: "HandedOver" } };

  test("18. stops answering when the successor answers", () => {
    expect(evaluate(releasing, { isBeaten })).toEqual(handedOver);
  });

  test("18. answers until its deadline while the successor waits for the data plane", () => {
    const view = { isBeaten, isOtherLeaderPending: true };
    expect(deadlineOf(releasing)).toBe(4_000);
    expect(evaluate(releasing, view, 3_999)).toEqual({ state: releasing });
    expect(evaluate(releasing, view, 4_000)).toEqual(handedOver);
  });

  test.each([true, false])(
    "19. leads again if the successor fails (eligible: %s)",
    (isEligible) => {
      expect(evaluate(releasing, { isCandidate: (node) => node !== "b", isEligible })).toEqual({
        state: { ...leader, reason: "Resumed" },
      });
    },
  );

  test("19. leads again if the successor doesn't claim the VIP in time", () => {
    expect(evaluate(releasing, {}, 3_999)).toEqual({ state: releasing });
    expect(evaluate(releasing, {}, 4_000).state).toMatchObject({ kind: "leader", term: 7 });
  });

  test("19. tries the next successor", () => {
    const successor = (_: boolean, after?: string): string => (after === "b" ? "d" : "b");
    expect(evaluate(releasing, { successor }, 4_000)).toEqual({
      state: { ...releasing, successor: "d", deadline: 7_000 },
    });
  });

  test("19. gives up at its deadline if it isn't eligible", () => {
    expect(evaluate(releasing, { isEligible: false }, 4_000)).toEqual({
      state: { kind: "backup", lost: "NotEligible" },
    });
  });
});
